"""The option `any_order`: what it spares, what it excludes, and when the slow-query log suggests it."""
import pytest

from rig import wire
from rig.gateway import Http
from rig.node import tool
from rig.operations import fill
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--durability", "os", "--slow-query-threshold", "1ms")
COUNT = 10_000
#: The key of the first ready job, which is due last.
FIRST = COUNT // 2
READY = {"state": "ready"}
TAKE = {"$set": {"state": "taken"}}
#: The `$match` moves to the scan.
LATE_MATCH = [{"$set": {"source": "live"}}, {"$match": READY}, {"$limit": 5}]
#: The most keys and documents for a request that needs a few.
FEW = 200
CLAIMS = {
    "update": (wire.UPDATE_BY_FILTER, {"updates": TAKE}),
    "replace": (wire.UPDATE_BY_FILTER, {"data": {"state": "taken"}}),
    "delete": (wire.DELETE_BY_FILTER, {}),
}


def make_jobs(link, collection: str, count: int) -> None:
    for start in range(0, count, COUNT):
        fill(link, collection, ({"_id": n, "state": "done" if n < count // 2 else "ready", "due": -n} for n in range(start, start + COUNT)))
    link.ok(wire.CREATE_INDEX, collection=collection, keys={"state": 1, "due": 1})


@pytest.fixture
def link(node, name):
    with node.wire() as connected:
        make_jobs(connected, name, COUNT)
        yield connected


class Work:
    """The keys and documents examined in a collection since the last reading."""

    def __init__(self, link, collection: str):
        self.link, self.collection, self.total = link, collection, 0
        self.take()

    def take(self) -> int:
        rows = [row for row in self.link.ok(wire.COLLECTION_LOAD)["collections"] if row["collection"] == self.collection]
        before, self.total = self.total, sum(row["documents_examined"] + row["keys_examined"] for row in rows)
        return self.total - before


@pytest.mark.parametrize("kind, change", CLAIMS.values(), ids=CLAIMS)
def test_a_write_takes_the_first_by_key_unless_any_will_do(link, name, kind, change):
    request, work = {"collection": name, "filters": READY, "return": "before", **change}, Work(link, name)
    for taken, option in enumerate(({}, {"any_order": False}, {"any_order": None})):
        assert link.ok(kind, **request, **option)["document"]["_id"] == FIRST + taken
        assert work.take() > COUNT // 4
    assert link.ok(kind, **request, any_order=True)["document"]["state"] == "ready"
    assert 0 < work.take() <= FEW
    assert link.ok(wire.COUNT, collection=name, filters=READY)["count"] == COUNT - FIRST - 4


def test_a_transaction_takes_different_matches(node, link, name):
    request, work = {"collection": name, "filters": READY, "updates": TAKE, "return": "after", "any_order": True}, Work(link, name)
    with node.wire() as own:
        own.ok(wire.CONNECT, dialect="plain", features=["transactions"])
        own.ok(wire.BEGIN, txn=1)
        keys = {own.ok(wire.UPDATE_BY_FILTER, **request, txn=1)["document"]["_id"] for _ in range(3)}
        own.ok(wire.COMMIT, txn=1)
    assert len(keys) == 3 and 0 < work.take() <= 3 * FEW
    assert {each["_id"] for each in link.ok(wire.QUERY, collection=name, filters={"state": "taken"})} == keys


def test_a_pipeline_stops_at_its_limit(link, name):
    request, work = {"collection": name, "pipeline": LATE_MATCH}, Work(link, name)
    assert [row["_id"] for row in link.ok(wire.AGGREGATE, **request)] == list(range(FIRST, FIRST + 5))
    assert work.take() > COUNT // 4
    assert [row["state"] for row in link.ok(wire.AGGREGATE, **request, any_order=True)] == ["ready"] * 5
    assert work.take() <= FEW
    explained = link.ok(wire.EXPLAIN, **request, any_order=True)
    assert explained["documents_returned"] == 5 and explained["documents_examined"] + explained.get("keys_examined", 0) <= FEW
    work.take()
    assert link.ok(wire.MATERIALIZE, collection=name, pipeline=[*LATE_MATCH, {"$out": f"{name}_copy"}], any_order=True)["count"] == 5
    assert work.take() <= FEW
    ordered = link.ok(wire.AGGREGATE, collection=name, pipeline=[*LATE_MATCH[:2], {"$sort": {"_id": 1}}, {"$limit": 2}], any_order=True)
    assert [row["_id"] for row in ordered] == [FIRST, FIRST + 1]


def test_a_contradiction_is_refused_and_changes_nothing(link, name):
    for kind, change in CLAIMS.values():
        for field, value in (("sort", {"due": 1}), ("start_after", 7), ("many", True)):
            if field == "many" and "data" in change:
                continue
            error = link.ask(kind, {"collection": name, "filters": READY, **change, field: value, "any_order": True}).value
            assert (error["code"], error["field"]) == ("BAD_REQUEST", "any_order") and f"'{field}'" in error["error"]
    for kind in (wire.QUERY, wire.EXPLAIN):
        assert link.ask(kind, {"collection": name, "any_order": True}).value["field"] == "any_order"
    assert link.ok(wire.COUNT, collection=name, filters=READY)["count"] == COUNT - FIRST
    assert link.ok(wire.DELETE_BY_FILTER, collection=name, filters=READY, many=False, any_order=True)["deleted"] == 1
    assert link.ok(wire.DELETE_BY_FILTER, collection=name, filters=READY, sort={"due": 1}, any_order=False)["deleted"] == 1


def test_the_compact_form_tells_the_option_from_a_field_of_a_document(node, link, name):
    work = Work(link, name)
    with node.wire() as own:
        own.ok(wire.CONNECT, dialect="plain", features=["compact"])
        assert own.ask(wire.UPDATE_BY_FILTER, [name, READY, TAKE, {"any_order": True}]).value["modified"] == 1
        assert work.take() <= FEW
        assert own.ask(wire.UPDATE_BY_FILTER, [name, READY, {"any_order": True}]).value["modified"] == 1
    assert [each["_id"] for each in link.ok(wire.QUERY, collection=name, filters={"any_order": True})] == [FIRST]


def test_http_passes_the_option(node, link, name):
    api, work = Http(node), Work(link, name)
    for action, body, counted, count in [
            ("update", {"filter": READY, "update": TAKE}, "modified", 1), ("delete", {"filter": READY}, "deleted", 1),
            ("aggregate", {"pipeline": LATE_MATCH}, "count", 5), ("explain", {"pipeline": LATE_MATCH}, "documents_returned", 5),
            ("materialize", {"pipeline": [*LATE_MATCH, {"$out": f"{name}_copy"}]}, "count", 5)]:
        assert api("POST", f"/collections/{name}/{action}", {**body, "any_order": True})[1][counted] == count
        assert work.take() <= FEW, action


def test_the_shell_passes_the_option(node, link, name):
    work = Work(link, name)
    for call in ('updateOne({state: "ready"}, {state: "taken"}, {any_order: true})',
                 'findOneAndDelete({state: "ready"}, {any_order: true})',
                 'bulkWrite([{replaceOne: {filter: {state: "ready"}, replacement: {}, any_order: true}}])',
                 f"deleteOne({{_id: {FIRST}}}, {{any_order: true}})",
                 'aggregate([{$set: {a: 1}}, {$match: {state: "ready"}}, {$limit: 1}], {any_order: true})'):
        done = tool("shell", "--port", str(node.port), "-e", f'db.getCollection("{name}").{call}')
        assert done.returncode == 0 and work.take() <= FEW, (call, done.stderr)
    assert link.ok(wire.COUNT, collection=name, filters=READY)["count"] == COUNT - FIRST - 4


@pytest.fixture(scope="module")
def backlog(node) -> str:
    """A collection in which a search for the first ready job is slow in any build."""
    with node.wire() as link:
        make_jobs(link, "backlog", 10 * COUNT)
    return "backlog"


def logged(node, kind: str, **fields) -> dict:
    """Sends a request, and returns its entry in the log."""
    found = []
    with node.wire() as link:
        wanted = {"type": kind, "client": "{}:{}".format(*link.socket.getsockname())}.items()
        link.ok(getattr(wire, kind), **fields)
        wait_until(lambda: found.extend(each for each in link.ok(wire.SLOW_QUERIES)["queries"] if wanted <= each.items()) or found, kind)
    return found[0]


def test_the_log_and_its_tool_show_the_suggestion(node, backlog):
    entry = logged(node, "UPDATE_BY_FILTER", collection=backlog, filters=READY, updates=TAKE)
    assert (entry["suggested_option"], entry["suggested_index"]) == ("any_order", None)
    [shape] = [each for each in Http(node)("GET", "/slow-queries")[1]["shapes"] if each["shape_id"] == entry["shape_id"]]
    assert shape["suggested_option"] == "any_order"
    assert "suggested option: {any_order: true}" in tool("slow", "--port", str(node.port), "--limit", "1000").stdout
    assert "suggested_option=any_order" in node.output()


#: Matches no job, and is no bound of any index.
RARE = {**READY, "other": 1}


@pytest.mark.parametrize("kind, fields, helps", [
    ("DELETE_BY_FILTER", {"filters": READY}, True),
    ("DELETE_BY_FILTER", {"filters": READY, "hint": "state_1_due_1"}, True),
    ("AGGREGATE", {"pipeline": LATE_MATCH}, True),
    ("MATERIALIZE", {"pipeline": [*LATE_MATCH, {"$merge": "merged"}]}, True),
    ("DELETE_BY_FILTER", {"filters": READY, "sort": {"_id": 1}}, False),
    ("DELETE_BY_FILTER", {"filters": READY, "start_after": 7}, False),
    ("UPDATE_BY_FILTER", {"filters": READY, "updates": {"$set": READY}, "many": True}, False),
    ("DELETE_BY_FILTER", {"filters": READY, "hint": "none"}, False),
    ("DELETE_BY_FILTER", {"filters": {"other": 1}}, False),
    ("DELETE_BY_FILTER", {"filters": RARE}, False),
    ("DELETE_BY_FILTER", {"filters": RARE, "any_order": True}, False),
    ("AGGREGATE", {"pipeline": [*LATE_MATCH[:2], {"$group": {"_id": None, "all": {"$push": "$_id"}}}]}, False),
    ("AGGREGATE", {"pipeline": [*LATE_MATCH[:2], {"$sort": {"_id": 1}}, {"$limit": 5}]}, False),
], ids=["write", "hinted", "pipeline", "materialize", "sort", "start-after", "many", "forced-scan", "no-index", "no-match", "given",
        "all-needed", "sorted-pipeline"])
def test_the_option_is_suggested_only_where_it_would_help(node, backlog, kind, fields, helps):
    assert logged(node, kind, collection=backlog, **fields)["suggested_option"] == ("any_order" if helps else None)
