"""Changes of many documents in several requests. The nodes are scripted; the shared test cases use a real node."""

import pytest
from faces import FLAVOURS, with_collection
from scripted_node import answering

from nexadb import IncompleteWriteError, NexaClient, ReadOnlyError, TimeoutError, UpdateResult, ValidationError
from nexadb._core.by_filter import Progress
from nexadb._core.messages import Request


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_change_of_many_goes_on_behind_the_last_document_as_a_write_of_its_own(flavour):
    parts = [{"matched": 2, "modified": 1, "done": False, "next": "b"}, {"matched": 3, "modified": 3, "done": True}]
    with answering(*parts) as node:
        result = with_collection(flavour, node, lambda c: c.update_many({"a": 1}, {"$inc": {"n": 1}}))
    assert result == UpdateResult(5, 4)
    first, second = [payload for kind, payload in node.requests if kind == Request.UPDATE_BY_FILTER]
    assert [(each["filters"], each["updates"]) for each in (first, second)] == [({"a": 1}, {"$inc": {"n": 1}})] * 2
    assert (first["many"], first.get("start_after")) == (True, None)
    assert (second["many"], second["start_after"]) == (True, "b")
    assert first["op_id"] != second["op_id"]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_one_that_ends_in_the_middle_says_how_far_it_came(flavour):
    parts = [{"deleted": 2, "done": False, "next": "b"}, {"code": "READ_ONLY", "error": "the disk is full"}]
    with answering(*parts, {"deleted": 1, "done": True}) as node:

        async def body(collection):
            with pytest.raises(IncompleteWriteError, match="2 documents") as caught:
                await collection.delete_many({})
            assert (caught.value.matched, caught.value.modified, caught.value.next) == (2, 2, "b")
            assert isinstance(caught.value.__cause__, ReadOnlyError)
            return await collection.delete_many({}, start_after=caught.value.next)

        assert with_collection(flavour, node, body) == 1
    assert node.requests[-1][1]["start_after"] == "b"


def test_the_time_of_all_requests_is_one_and_leaves_some_for_the_last_answer():
    progress = Progress(None, budget_ms=30_000, now=100.0)
    assert (progress.answer_ms, progress.timeout_ms(110.0)) == (1000, 20_000)
    assert not progress.take({"matched": 1, "modified": 0, "done": False, "next": "a"})
    with pytest.raises(TimeoutError):
        progress.timeout_ms(129.0)
    assert Progress(None, budget_ms=0, now=0.0).timeout_ms(1e9) == 0


def test_what_was_done_before_a_document_that_refuses_the_update_is_counted():
    progress = Progress(None, budget_ms=0, now=0.0)
    progress.take({"matched": 2, "modified": 2, "done": False, "next": "b"})
    refusal = ValidationError("BAD_UPDATE", "no number", {"id": "f", "matched": 3, "modified": 1, "next": "e"})
    with pytest.raises(IncompleteWriteError) as caught:
        progress.end(refusal)
    assert (caught.value.matched, caught.value.modified, caught.value.next) == (5, 3, "e")
    assert caught.value.__cause__ is refusal


@pytest.mark.parametrize("filters", [None, "all", [("a", 1)]])
def test_no_filter_is_never_all_documents(filters):
    with answering() as node, NexaClient(host="127.0.0.1", port=node.port) as db:
        collection = db.collection("c")
        for call in (
            lambda: collection.delete_many(filters),
            lambda: collection.delete_one(filters),
            lambda: collection.update_many(filters, {"n": 1}),
            lambda: collection.update_one(filters, {"n": 1}),
            lambda: collection.replace_one(filters, {"n": 1}),
            lambda: collection.find_one_and_delete(filters),
        ):
            with pytest.raises(ValidationError, match="filter"):
                call()
        assert not node.requests


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_killed_delete_of_many_reports_its_progress(flavour):
    killed = {"code": "CANCELLED", "error": "The request was killed", "deleted": 3, "next": "e"}
    with answering({"deleted": 2, "done": False, "next": "b"}, killed) as node, pytest.raises(IncompleteWriteError) as raised:
        with_collection(flavour, node, lambda c: c.delete_many({}))
    assert (raised.value.modified, raised.value.next, raised.value.__cause__.code) == (5, "e", "CANCELLED")
