"""`nexadb import` of JSON as people and other programs save it: the same documents as from a clean file, or a reason and what helps."""
import csv
import json
import math

import msgpack
import pytest

from rig.node import tool
from rig.plain import PlainClient
from rig.transfer import Running, dump, load, numbers, summary
from rig.typed import decimal, object_id, uuid

ANN, BOB = {"_id": "a", "name": "Ann", "n": 1}, {"_id": "b", "name": "Bob Ü", "n": 2.5}
LINES = '{"_id": "a", "name": "Ann", "n": 1}\n{"_id": "b", "name": "Bob Ü", "n": 2.5}\n'
ONE, TWO = LINES.splitlines()
PRETTY = '{\n  "_id": "a",\n  "name": "Ann",\n  "n": 1\n}\n{\n  "_id": "b",\n  "name": "Bob Ü",\n  "n": 2.5\n}\n'

# Each of these means the two documents, under either ending.
SAME = {
    "lines": LINES, "no last line end": LINES[:-1], "crlf": LINES.replace("\n", "\r\n"), "blank lines": "\n\n" + LINES.replace("\n", "\n \n"),
    "bom": "\ufeff" + LINES, "boms between": "\ufeff" + ONE + "\n\ufeff" + TWO, "array": f"[{ONE}, {TWO}]", "array on lines": f"[\n{ONE},\n{TWO}\n]\n",
    "last comma": f"[\n{ONE},\n{TWO},\n]\n", "array without brackets": f"{ONE},\n{TWO},\n", "comma within": ONE[:-1] + ",}\n" + TWO,
    "comments": f"// people\n{ONE} // first\n# more\n{TWO}\n", "separators": f"\x1e{ONE}\n\x1e{TWO}\n", "pretty": PRETTY, "two arrays": f"[{ONE}]\n[{TWO}]\n",
    "pretty array": json.dumps([ANN, BOB], indent=4), "no indent": json.dumps([ANN, BOB], indent=0, ensure_ascii=False), "old mac": LINES.replace("\n", "\r"),
    "spaces": f"  {ONE}  \n\t{TWO}",
}


@pytest.mark.parametrize("ending", ["json", "jsonl"])
def test_what_means_the_same_gives_the_same_documents(node, name, tmp_path, ending):
    for number, (form, text) in enumerate(SAME.items()):
        file = tmp_path / f"{number}.{ending}"
        file.write_bytes(text.encode())
        result = summary(node, f"{name}_{number}", file)
        assert (result["state"], result["written"], result["rejected"]) == ("complete", 2, 0), (form, result)
        assert dump(node, f"{name}_{number}") == [ANN, BOB], form


def test_mongoexport(node, name, tmp_path):
    """Canonical, relaxed and older forms of one document each."""
    common = {"ref": object_id("57e193d7a9cc81b4027498b1"), "at": msgpack.Timestamp(1392029535, 389000000), "n": 42, "x": 42.5,
              "data": b"123", "key": uuid("c8edabc3-f738-4ca3-b68d-ab92a91478a3"), "odd": math.inf, "old": msgpack.Timestamp(-1, 0)}
    forms = [
        '{"_id":{"$oid":"57e193d7a9cc81b4027498b0"},"ref":{"$oid":"57e193d7a9cc81b4027498b1"},"at":{"$date":{"$numberLong":"1392029535389"}},'
        '"n":{"$numberInt":"42"},"x":{"$numberDouble":"42.5"},"price":{"$numberDecimal":"12.50"},"data":{"$binary":{"base64":"MTIz","subType":"00"}},'
        '"key":{"$binary":{"base64":"yO2rw/c4TKO2jauSqRR4ow==","subType":"04"}},"odd":{"$numberDouble":"Infinity"},"old":{"$date":{"$numberLong":"-1000"}}}',
        '{"_id":{"$oid":"57e193d7a9cc81b4027498b1"},"ref":{"$oid":"57e193d7a9cc81b4027498b1"},"at":{"$date":"2014-02-10T10:52:15.389Z"},'
        '"n":42,"x":42.5,"price":{"$numberDecimal":"12.50"},"data":{"$binary":{"base64":"MTIz","subType":"00"}},'
        '"key":{"$uuid":"c8edabc3-f738-4ca3-b68d-ab92a91478a3"},"odd":{"$numberDouble":"Infinity"},"old":{"$date":{"$numberLong":"-1000"}}}',
        '{ "_id" : { "$oid" : "57e193d7a9cc81b4027498b2" }, "ref" : { "$oid" : "57e193d7a9cc81b4027498b1" }, "at" : { "$date" : 1392029535389 }, '
        '"n" : { "$numberLong" : "42" }, "x" : 42.5, "price" : 12.5, "data" : { "$binary" : "MTIz", "$type" : "00" }, '
        '"key" : { "$uuid" : "c8edabc3f7384ca3b68dab92a91478a3" }, "odd" : Infinity, "old" : { "$date" : "1969-12-31T19:59:59.000-0400" } }']
    for ending, text in (("json", "\n".join(forms) + "\n"), ("jsonl", "[" + ",\n".join(forms) + "]")):
        (tmp_path / f"export.{ending}").write_text(text)
        load(node, f"{name}_{ending}", tmp_path / f"export.{ending}")
        assert dump(node, f"{name}_{ending}") == [{"_id": object_id(f"57e193d7a9cc81b4027498b{n}"), "price": price, **common}
                                                  for n, price in enumerate([decimal("12.50"), decimal("12.50"), 12.5])]


# A file, and parts of what is said about it.
REFUSED = {
    "single quotes": ("{'name': 'Ann'}\n", ["record 1", "line 1", "column 2", "double quotes"]),
    "python": ('{"a": 1}\n{"a": None}\n', ["line 2", "column 7", "Python"]), "true": ('{"a": True}\n', ["Python", "true"]),
    "undefined": ('{"a": undefined}', ["JavaScript"]), "shell": ('{"_id": ObjectId("57e193d7a9cc81b4027498b0")}', ["mongoexport"]),
    "quotes of a word processor": ("{\u201ca\u201d: 1}", ["typographic"]), "cut off": ('{"a": 1}\n{"a": "x', ["record 2", "line 2", "unterminated string"]),
    "within": ('{"a": 1}\n{"a": [1, 2', ["record 2", "line 2", "column 12", "cut off"]), "twice": ('{"a": 1}\n\n{"b": {"a": 1, "a": 2}}\n', ["line 3", "duplicate key 'b.a'"]),
    "bulk": ('{"index":{"_index":"i","_id":"1"}}\n{"a":1}\n', ["Elasticsearch", "awk"]), "bulk without ids": ('{"index":{}}\n{"a":1}\n', ["Elasticsearch"]),
    "two on a line": ('{"a": 1}\n{"b": [1 2]}', ["line 2", "column 10"]), "no quote": ('{"a": 1}\n{"a": "x\nb"}', ["record 2", "line 2"]),
    "dynamodb": ('{"Item":{"id":{"S":"a"},"n":{"N":"5"}}}\n', ["DynamoDB", "--records Item"]),
    "hits": ('{"_index":"i","_id":"1","_source":{"a":1}}\n', ["--records _source"]),
}


@pytest.mark.parametrize("what", REFUSED)
def test_what_is_refused_is_named_with_its_cause(node, name, tmp_path, what):
    text, parts = REFUSED[what]
    for ending in ("json", "jsonl"):
        (tmp_path / f"in.{ending}").write_bytes(text.encode())
        ran = tool("import", "--port", str(node.port), name, str(tmp_path / f"in.{ending}"), "--restart")
        assert ran.returncode in (1, 2) and all(part in ran.stderr for part in parts), ran


WRAPPED = {
    "the only field": ('{"users": [%s, %s]}', "users"), "an answer": ('{"total": 2, "next": null, "users": [%s, %s], "page": 1}', "users"),
    "couchdb": ('{"total_rows":2,"offset":0,"rows":[\r\n{"id":"a","key":"a","value":{"rev":"1-x"},"doc":%s},\r\n{"id":"b","key":"b","doc":%s}\r\n]}\n',
                "rows.doc"),
    "elasticsearch": ('{"took": 5, "hits": {"total": 2, "hits": [{"_index": "i", "_id": "x", "_source": %s}, {"_source": %s}]}}', "hits.hits._source"),
}


@pytest.mark.parametrize("what", WRAPPED)
def test_a_map_around_the_documents_is_no_document(node, name, tmp_path, what):
    text, path = WRAPPED[what]
    (tmp_path / "in.json").write_text(text % (ONE, TWO))
    ran = load(node, name, tmp_path / "in.json", code=2)
    assert f"--records {path}" in ran.stderr and "--records ." in ran.stderr and dump(node, name) == [], ran
    assert summary(node, name, tmp_path / "in.json", "--records", path)["written"] == 2
    assert dump(node, name) == [ANN, BOB]
    assert summary(node, f"{name}_whole", tmp_path / "in.json", "--records", ".")["written"] == 1


def test_documents_in_each_line_take_the_id_beside_them(node, name, tmp_path):
    (tmp_path / "in.jsonl").write_text('{"_index":"i","_id":"x","_source":{"n":1}}\n{"_index":"i","_id":"y","_source":{"n":2}}\n{"_id":"z"}\n')
    ran = load(node, name, tmp_path / "in.jsonl", "--records", "_source", "--on-error", "continue", code=1)
    assert "record 3" in ran.stderr and "no '_source'" in ran.stderr, ran
    assert dump(node, name) == [{"n": 1, "_id": "x"}, {"n": 2, "_id": "y"}]


def test_integer_ids_become_strings_when_that_is_asked_for(node, name, tmp_path):
    (tmp_path / "in.jsonl").write_text('{"a": 1, "_id": {"$numberLong": "7"}, "b": [2]}\n{"_id": 8}\n{"_id": "x"}\n')
    load(node, f"{name}_typed", tmp_path / "in.jsonl")
    assert [each["_id"] for each in dump(node, f"{name}_typed")] == [7, 8, "x"]
    load(node, name, tmp_path / "in.jsonl", "--types", "_id=string")
    assert dump(node, name) == [{"a": 1, "_id": "7", "b": [2]}, {"_id": "8"}, {"_id": "x"}]


def test_one_document_is_one_and_its_list_is_mentioned(node, name, tmp_path):
    order = {"_id": "o1", "customer": "Ann", "items": [{"n": 1}]}
    (tmp_path / "in.json").write_text(json.dumps(order))
    assert load(node, name, tmp_path / "in.json").stderr == "" and dump(node, name) == [order]
    del order["_id"]
    (tmp_path / "in.json").write_text(json.dumps(order))
    assert "--records items" in load(node, f"{name}_2", tmp_path / "in.json").stderr


def test_a_broken_line_takes_no_other_along(node, name, tmp_path):
    """Also where the file is called .json; what was refused is kept as it came, and can be mended."""
    bad = ['{"n": [1, 2}', '{"n": "x}', '{"n": 1,', "{'n': 1}"]
    lines = [line for n, broken in enumerate(bad) for line in (f'{{"n": {n}}}', broken)] + ['{"n": 4}']
    for ending in ("json", "jsonl"):
        file, rejects = tmp_path / f"in.{ending}", tmp_path / f"bad.{ending}"
        file.write_text("\n".join(lines) + "\n")
        result = summary(node, f"{name}_{ending}", file, "--rejects", rejects, code=1)
        assert (result["state"], result["written"], result["rejected"]) == ("complete", 5, 4), result
        assert sorted(d["n"] for d in dump(node, f"{name}_{ending}")) == [0, 1, 2, 3, 4]
        assert rejects.read_text().splitlines() == bad
        reasons = [json.loads(line) for line in open(f"{rejects}.reasons")]
        assert [r["line"] for r in reasons] == [2, 4, 6, 8], reasons


def test_an_export_comes_back_with_maps_that_look_like_types(node, name, tmp_path):
    document = {"_id": "a", "query": {"$date": "today"}, "oid": {"$oid": "57e193d7a9cc81b4027498b0"}, "when": msgpack.Timestamp(5, 0),
                "list": [{"$binary": "MTIz"}, b"123", {"$double": "NaN"}, {"$numberLong": "5"}]}
    with PlainClient(node.port, features=[]) as client:
        client.create(name, document)
    for ending in ("json", "jsonl"):
        file = tmp_path / f"out.{ending}"
        assert tool("export", "--port", str(node.port), name, str(file)).returncode == 0
        load(node, f"{name}_{ending}", file)
        assert dump(node, f"{name}_{ending}") == [document]
        text = json.loads(file.read_text().strip("[]\n"))
        assert text["oid"] == {"$oid": "57e193d7a9cc81b4027498b0"}, "other programs read the same map"
        assert text["when"] == {"$date": "1970-01-01T00:00:05Z"}


@pytest.mark.parametrize("form", ["in.json", "in.jsonl"])
def test_an_import_goes_on_within_a_list_and_between_maps_of_several_lines(node, throttled, name, tmp_path, rng, form):
    file, count = tmp_path / form, 40_000
    if form == "in.json":
        file.write_text('{"meta": {"n": 1}, "users": [' + ", ".join(f'{{"u": {{"n": {n}}}}}' for n in range(count)) + '], "total": 5}')
        options = [name, file, "--records", "users.u"]
    else:
        file.write_text("".join(f'{{\n  "n": {n}\n}}\n' for n in range(count)))
        options = [name, file]
    options += ["--batch-size", "20", "--connections", "2"]
    running = Running(throttled(node), *options)
    assert running.reaches(tmp_path / f"{form}.import-state", 1000) and running.kill_after(rng.uniform(0, 0.05)), "too fast to be killed"
    result = summary(node, *options)
    assert result["documents_this_run"] < count and result["written"] + result["present"] == count, result
    numbers(node, name, count)


def test_csv_for_other_programs(node, name, tmp_path):
    """Python's csv module reads the same text; a spreadsheet is told its encoding, and the user of formulas."""
    rows = [["a", "=1+1", "Zoë, \"Ü\"\nx"], ["b/50% ", "+49 30 1", "007"], ["c", "@SUM(1)", "-"]]
    with PlainClient(node.port, features=[]) as client:
        for key, t, u in rows:
            client.create(name, {"_id": key, "t": t, "u": u})
    file = tmp_path / "out.csv"
    ran = tool("export", "--port", str(node.port), name, str(file), "--fields", "_id,t,u", "--bom", "--raw-cells")
    assert ran.returncode == 0 and "may evaluate as formulas: 3" in ran.stderr, ran
    assert file.read_bytes().startswith(b"\xef\xbb\xbf_id,t,u\n")
    with open(file, newline="", encoding="utf-8-sig") as text:
        assert list(csv.reader(text)) == [["_id", "t", "u"], *rows]
    load(node, f"{name}_2", file)
    assert dump(node, f"{name}_2") == dump(node, name)
