"""A search, an export and a change event are whole, or they fail."""
import pytest

from rig import wire
from rig.changes import Watcher
from rig.plain import connect

NODE_OPTIONS = ("--max-frame", "4MiB")
TEXT = "x" * (5 << 19)
SEARCHES = {
    "text": (wire.TEXT_SEARCH, {"text": "mug"}),
    "vector": (wire.VECTOR_SEARCH, {"vector": [1, 0]}),
    "hybrid": (wire.HYBRID_SEARCH, {"text": "mug", "vector": [1, 0]}),
}


@pytest.fixture(scope="module")
def wares(node):
    with connect(node) as link:
        link.ok(wire.BATCH_WRITE, collection="wares", documents=[{"_id": n, "t": "mug", "vector": [1, n]} for n in range(10_001)])
        link.ok(wire.CREATE_INDEX, collection="wares", keys=["t"], text={})
    return "wares"


@pytest.mark.parametrize("kind", SEARCHES)
def test_a_limit_above_the_maximum_fails_only_if_more_documents_match(link, wares, kind):
    request, fields = SEARCHES[kind]
    most = {"filters": {"_id": {"$gt": 0}}}
    assert link.ask(request, fields | {"collection": wares, "limit": 10_001}).code == "RESULT_TOO_LARGE"
    assert len(link.ok(request, collection=wares, limit=10_000, **fields)) == 10_000
    assert len(link.ok(request, collection=wares, limit=2**63 - 1, **fields, **most)) == 10_000

    def counted(more: dict) -> dict:
        return {"collection": wares, "pipeline": [{f"${kind}Search": fields | more | {"limit": 20_000}}, {"$count": "n"}]}

    assert link.ask(wire.AGGREGATE, counted({})).code == "RESULT_TOO_LARGE"
    assert link.ok(wire.AGGREGATE, **counted(most)) == [{"n": 10_000}]


def test_an_export_as_toon_has_every_document(link, wares):
    assert link.ok(wire.EXPORT_TOON, collection=wares)["count"] == 10_001


def test_a_large_update_is_reported_as_a_replacement(node, link, name):
    link.ok(wire.CREATE, collection=name, data={"_id": "k"})
    with Watcher(node, collection=name) as watcher:
        link.ok(wire.UPDATE, collection=name, key="k", updates={"text": TEXT})
        [event] = watcher.count(1)
    assert event["fullDocument"]["text"] == TEXT and "updateDescription" not in event


def test_an_event_that_does_not_fit_ends_the_stream_after_the_earlier_ones(node, link, name):
    link.ok(wire.CREATE_COLLECTION, collection=name, before_images=True)
    link.ok(wire.CREATE, collection=name, data={"_id": "large", "text": TEXT})
    with Watcher(node, collection=name) as watcher:
        link.ok(wire.BATCH_WRITE, collection=name, operations=[
            {"op": "create", "data": {"_id": "first"}}, {"op": "update", "key": "large", "updates": {"n": 1}}])
        link.ok(wire.CREATE, collection=name, data={"_id": "last"})
        end = watcher.wait_end()
        assert (end.code, end.value["id"], [each["documentKey"]["_id"] for each in watcher.events]) == ("RESULT_TOO_LARGE", "large", ["first"])

    def next_key(**options: object) -> str:
        with Watcher(node, collection=name, **{"resume_after": watcher.token} | options) as resumed:
            return resumed.count(1)[0]["documentKey"]["_id"]

    assert [next_key(before_images=False), next_key(projection=["n"]), next_key(resume_after=end.value["skip_token"])] == ["large", "large", "last"]
    with Watcher(node, collection=name, resume_after=watcher.token) as again:
        assert (again.wait_end().code, again.events) == ("RESULT_TOO_LARGE", [])


def test_a_live_query_fails_at_a_match_that_does_not_fit(node, link, name):
    link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": key} for key in "abc"])
    for field in ("one", "two"):
        link.ok(wire.UPDATE, collection=name, key="b", updates={field: TEXT}, **{"return": "id"})
    with Watcher(node, collection=name, live=True) as watcher:
        end = watcher.wait_end()
        assert (end.code, [each["documentKey"]["_id"] for each in watcher.events]) == ("RESULT_TOO_LARGE", ["a"])
    with Watcher(node, collection=name, live=True, resume_after=end.value["skip_token"]) as resumed:
        assert [each.get("documentKey") for each in resumed.count(2)] == [{"_id": "c"}, None]
