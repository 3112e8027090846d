"""The fast path for blocking reads without other threads. Unusual responses must have the same result as on the normal path."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from scripted_node import ODD_ANSWERS, Scripted, answer

from nexadb import ConnectionError, NexaClient, ServerError, TimeoutError
from nexadb._core.messages import ERROR, NOT_FOUND
from nexadb._sync import runner_base


@pytest.fixture
def asked(monkeypatch):
    """Counts how often the fast path was used or failed, to make sure that a test really uses it."""
    gone = []

    def counting(*arguments):
        known = arguments[0].link.next_id
        try:
            return runner_read_alone(*arguments)
        finally:
            gone.append(arguments[0].link.next_id != known)

    runner_read_alone = runner_base.read_alone
    monkeypatch.setattr(runner_base, "read_alone", counting)
    return gone


def client(node, **options):
    db = NexaClient(host="127.0.0.1", port=node.port, **options)
    assert db.get("c", "k") == {"_id": "first"}
    return db


@pytest.mark.parametrize("script", ODD_ANSWERS)
def test_an_answer_that_is_not_simply_there_is_found_all_the_same(script, asked):
    with Scripted(script) as node, client(node) as db:
        assert db.get("c", "k") == {"_id": "k"}
        assert asked == [True]
        assert node.reads == 1


def test_nothing_found_is_none_and_an_error_is_raised(asked):
    def script(send, ids):
        send(answer(ids[-1], {}, NOT_FOUND) if len(ids) == 1 else answer(ids[-1], {"code": "FORBIDDEN", "error": "no"}, ERROR))

    with Scripted(script) as node, client(node) as db:
        assert db.get("c", "k") is None
        with pytest.raises(ServerError, match="no"):
            db.get("c", "k")
        assert asked == [True, True]


def test_a_lost_connection_costs_one_more_attempt_and_not_two(asked):
    with Scripted(lambda send, ids: "close") as node, client(node) as db:
        assert db.get("c", "k") == {"_id": "first"}, "the first read of a new connection is answered"
        assert (asked, node.reads) == ([True], 1)
    with Scripted(lambda send, ids: "close") as node, client(node, retry_reads=False) as db:
        with pytest.raises(ConnectionError):
            db.get("c", "k")
        assert node.reads == 1


def test_a_read_that_is_over_shifts_no_answer(asked):
    def script(send, ids):
        if len(ids) == 2:
            send(answer(ids[0], {"_id": "late"}) + answer(ids[1], {"_id": "k"}))

    with Scripted(script) as node, client(node, timeout_ms=2000) as db:
        started = time.monotonic()
        with pytest.raises(TimeoutError):
            db.get("c", "k")
        assert 1.9 < time.monotonic() - started < 15
        assert db.get("c", "k") == {"_id": "k"}
        assert asked[0]


def test_a_second_thread_may_be_answered_first():
    def script(send, ids):
        if len(ids) == 2:
            send(answer(ids[1], {"_id": "second"}))
            send(answer(ids[0], {"_id": "first"}))

    with Scripted(script) as node, client(node) as db, ThreadPoolExecutor(2) as threads:
        first = threads.submit(db.get, "c", "k")
        deadline = time.monotonic() + 10
        while node.reads < 1 and time.monotonic() < deadline:
            time.sleep(0.001)
        second = threads.submit(db.get, "c", "k")
        assert [first.result(10)["_id"], second.result(10)["_id"]] == ["first", "second"]
