"""Sorts that exceed the work memory spill to disk and return what Python's sorted() returns; other memory of a query is bounded too."""
import json
import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.node import metric, tool_ok
from rig.waiting import wait_until

# With this `memory`, a sort spills at 40 MiB.
NODE_OPTIONS = ("--memory", "256MiB", "--durability", "os", "--request-timeout", "600s")
COUNT, PAD = 6_000, "p" * 8_000
MISSING = object()


def make(number, rng):
    value = rng.choice([MISSING, None, [], rng.randrange(50), rng.randrange(50) + 0.5, f"s{rng.randrange(50)}", [rng.randrange(50), rng.randrange(50)]])
    return {"_id": f"{rng.getrandbits(40):010x}{number}", "g": rng.randrange(7), "pad": PAD, **({} if value is MISSING else {"v": value})}


def rank(document, descending=False):
    value = document.get("v")
    if isinstance(value, list):
        if not value:
            return 0, 0
        value = max(value) if descending else min(value)
    return (1, 0) if value is None else (3, value) if isinstance(value, str) else (2, value)


RNG = random.Random(31)
DOCUMENTS = [make(number, RNG) for number in range(COUNT)]
BY_ID = sorted(DOCUMENTS, key=lambda each: each["_id"])
ASCENDING = [each["_id"] for each in sorted(BY_ID, key=rank)]
MIXED = [each["_id"] for each in sorted(sorted(BY_ID, key=lambda each: rank(each, True), reverse=True), key=lambda each: each["g"])]


def ids(documents):
    return [each["_id"] for each in documents]


def temporary_files(node):
    found = []
    for number in os.listdir(f"/proc/{node.pid}/fd"):
        try:
            found.append(os.readlink(f"/proc/{node.pid}/fd/{number}"))
        except FileNotFoundError:
            pass
    return [each for each in found + os.listdir(node.data) if "spill" in each]


def wait_until_released(node):
    wait_until(lambda: not metric(node, "nexadb_temporary_bytes") and not temporary_files(node), lambda: f"the removal of {temporary_files(node)}")


@pytest.fixture(scope="module")
def node(node):
    with node.wire(timeout=120) as link:
        link.insert("big", DOCUMENTS, batch=500)
    return node


@pytest.fixture
def link(node):
    with node.wire(timeout=300) as one:
        yield one
    wait_until_released(node)


@pytest.fixture
def spills(node):
    before = metric(node, "nexadb_spilled_bytes_total")
    yield
    assert metric(node, "nexadb_spilled_bytes_total") - before > 30 << 20


@pytest.mark.parametrize("query, expected", [
    ({"sort": "v"}, ASCENDING),
    ({"sort": {"g": 1, "v": -1}, "skip": 1_234}, MIXED[1_234:]),
    ({"sort": "v", "skip": 5_500, "limit": 20}, ASCENDING[5_500:5_520]),
], ids=["all", "skip", "top-k with skip"])
def test_a_query_spills(link, spills, query, expected):
    assert ids(link.ok(wire.QUERY, collection="big", projection=["g"], **query)) == expected


def test_a_small_limit_does_not_spill(node, link):
    before = metric(node, "nexadb_spilled_bytes_total")
    for limit in (1, 70, 600):
        assert ids(link.ok(wire.QUERY, collection="big", projection=["g"], sort="v", limit=limit)) == ASCENDING[:limit]
    assert metric(node, "nexadb_spilled_bytes_total") == before


def test_pages_of_a_spilled_sort(link, spills):
    query = {"collection": "big", "projection": ["g"], "sort": {"g": 1, "v": -1}}
    first = link.ok(wire.QUERY, **query, page=True, limit=5_600)
    last = link.ok(wire.QUERY, **query, page=first["next"], limit=COUNT - 5_600)
    assert (ids(first["documents"] + last["documents"]), last["next"]) == (MIXED, None)


def test_a_spilled_sort_by_revision(link, spills):
    found = link.ok(wire.QUERY, collection="big", projection=["g"], sort="-_rev", rev=True)
    assert [(-each["_rev"], each["_id"]) for each in found] == sorted((-each["_rev"], each["_id"]) for each in found)
    assert len({each["_rev"] for each in found}) == COUNT // 500 and len(found) == COUNT


def test_explain_toon_and_the_sort_stage(link, spills):
    query = {"collection": "big", "projection": ["g"], "sort": "v"}
    assert link.ok(wire.EXPLAIN, **query)["documents_returned"] == COUNT
    lines = link.ok(wire.QUERY_TOON, **query)["data"].splitlines()
    assert lines[1] == f"documents[{COUNT}]{{_id,g}}:" and [line.strip().split(",")[0].strip('"') for line in lines[2:-1]] == ASCENDING
    rows = link.ok(wire.AGGREGATE, collection="big", pipeline=[{"$sort": {"v": 1}}, {"$project": {"n": {"$strLenCP": "$pad"}}}])
    assert rows == [{"_id": each, "n": len(PAD)} for each in ASCENDING]


def test_export_sorts_any_size(node, spills, tmp_path):
    file = tmp_path / "sorted.jsonl"
    tool_ok("export", "big", str(file), "--sort", "v", "--fields", "g", "--port", str(node.port), timeout=300)
    assert ids(json.loads(line) for line in file.read_text().splitlines()) == ASCENDING


def test_many_sorts_spill_at_once(node, link, spills):
    def run(_):
        with node.wire(timeout=600) as own:
            return ids(own.ok(wire.QUERY, collection="big", projection=["g"], sort="v", filters={"g": {"$lt": 2}}))

    wanted = {each["_id"] for each in DOCUMENTS if each["g"] < 2}
    with ThreadPoolExecutor(24) as pool:
        assert list(pool.map(run, range(24))) == [[each for each in ASCENDING if each in wanted]] * 24


def test_large_documents_are_merged_in_several_passes(node, link, name):
    values = [4, 8, 0, 6, 2, 7, 1, 5, 3]
    link.insert(name, [{"v": value, "pad": "p" * (15 << 20)} for value in values], batch=1)
    before = metric(node, "nexadb_spilled_bytes_total")
    assert [each["v"] for each in link.ok(wire.QUERY, collection=name, projection=["v"], sort="v")] == sorted(values)
    assert metric(node, "nexadb_spilled_bytes_total") - before > (len(values) + 1) * (15 << 20)


def test_the_limit_of_temporary_space(make_node):
    node = make_node("small", *NODE_OPTIONS, "--max-temp-space", "8MiB").start()
    with node.wire(timeout=120) as link:
        link.insert("big", DOCUMENTS, batch=500)
        answer = link.ask(wire.QUERY, {"collection": "big", "projection": ["g"], "sort": "v"})
        assert (answer.code, answer.value["setting"]) == ("RESULT_TOO_LARGE", "max-temp-space"), answer
        wait_until_released(node)
        assert ids(link.ok(wire.QUERY, collection="big", projection=["g"], sort="v", limit=5)) == ASCENDING[:5]


@pytest.mark.parametrize("last, header", [({"a": 0, "b": "é"}, "documents[3000]{_id,a,b}:"), ({"a": [0], "b": "é"}, "documents[3000]:")])
def test_toon_is_a_table_only_if_the_last_document_fits_too(link, name, last, header):
    documents = [{"_id": f"k{n:04}", "a": n, "b": "é"} for n in range(2_999)] + [{"_id": "last", **last}]
    link.insert(name, documents, batch=500)
    answer = link.ok(wire.QUERY_TOON, collection=name, projection=["a", "b"])
    if "{" in header:
        lines = [f"  {each['_id']},{each['a']},é" for each in documents]
    else:
        lines = [f"  - _id: {each['_id']}\n    {'a[1]: 0' if each['a'] == [0] else 'a: ' + str(each['a'])}\n    b: é" for each in documents]
    assert answer["data"] == "\n".join([f"collection: {name}", header, *lines, "count: 3000"])
    assert (answer["token_stats"]["toon_size"], answer["token_stats"]["json_size"]) == (len(answer["data"]), len(json.dumps({"documents": documents})))


def test_distinct_values_over_many_merges(link, name, rng):
    documents = [{"v": [rng.randrange(40_000) for _ in range(1_000)]} for _ in range(60)]
    link.insert(name, documents, batch=500)
    expected = sorted({value for each in documents for value in each["v"]})
    assert link.ok(wire.DISTINCT, collection=name, field="v")["values"] == expected
    assert link.ok(wire.DISTINCT, collection=name, field="v", limit=3_000)["values"] == expected[:3_000]


def test_documents_with_many_index_entries_are_returned_once(link, name):
    """Computing a document's entries once for each of them would take minutes."""
    link.ok(wire.CREATE_INDEX, collection=name, keys="v", name="by_v")
    link.insert(name, [{"_id": "a", "v": list(range(5, 40_000))}, {"_id": "b", "v": list(range(0, 40_000, 2))}, {"_id": "c", "v": [7, 9]}], batch=500)
    found = link.ok(wire.QUERY, collection=name, filters={"v": {"$gte": 3}}, hint="by_v", projection=["_id"], timeout_ms=120_000)
    assert ids(found) == ["b", "a", "c"]


def test_the_deadline_ends_one_condition_on_a_very_large_array(link, name):
    """It is the only condition and the only document, and takes seconds."""
    link.insert(name, [{"v": [1] * (15 << 20)}], batch=500)
    assert link.ask(wire.COUNT, {"collection": name, "filters": {"v": {"$in": list(range(2, 20_000))}}, "timeout_ms": 200}).code == "TIMEOUT"
