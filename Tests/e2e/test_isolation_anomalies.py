"""No anomaly of weaker isolation levels occurs: one schedule for each, on the raw protocol.

The list of anomalies is that of Kleppmann's Hermitage, with the names of Adya and of Bailis et al.
Each transaction has its own connection. All run on one thread, so none may wait for another.
"""
import contextlib

import pytest

from rig import wire
from rig.transactions import Conflict, Session


@pytest.fixture
def plain(node, name):
    """A collection with x = 1 and y = 2."""
    with Session(node, collection=name) as session:
        session.ask(wire.BATCH_WRITE, documents=[{"_id": "x", "n": 1}, {"_id": "y", "n": 2}])
        yield session


@pytest.fixture
def begin(node, name, plain):
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(Session(node, collection=name)).begin(**options)


def get(requests, key):
    return (requests.ask(wire.READ, key=key) or {}).get("n")


def put(requests, key, n):
    requests.ask(wire.BATCH_WRITE, operations=[{"op": "put", "key": key, "data": {"n": n}}])


def select(requests, condition=None, hint=None):
    return {row["_id"]: row["n"] for row in requests.ask(wire.QUERY, filters={} if condition is None else {"n": condition}, hint=hint)}


def conflict(transaction):
    with pytest.raises(Conflict) as raised:
        transaction.commit()
    return raised.value.fields


def test_g0_dirty_write(begin, plain):
    """A blind write may conflict or not, but the writes of two transactions never mix."""
    first, second = begin(), begin()
    put(first, "x", 10)
    put(second, "x", 20)
    put(second, "y", 20)
    put(first, "y", 10)
    first.commit()
    assert select(plain) == {"x": 10, "y": 10}
    try:
        second.commit()
        winner = 20
    except Conflict:
        winner = 10
    assert select(plain) == {"x": winner, "y": winner}


def test_g1a_aborted_read(begin, plain):
    writer = begin()
    put(writer, "x", 10)
    reader = begin()
    assert get(reader, "x") == get(plain, "x") == 1
    writer.abort()
    assert get(reader, "x") == get(plain, "x") == 1
    reader.commit()


def test_g1b_intermediate_read(begin, plain):
    writer = begin()
    put(writer, "x", 10)
    reader = begin()
    assert get(reader, "x") == 1
    put(writer, "x", 11)
    writer.commit()
    assert (get(reader, "x"), get(plain, "x")) == (1, 11)
    reader.commit()


def test_g1c_circular_information_flow(begin, plain):
    first, second = begin(), begin()
    put(first, "x", 10)
    put(second, "y", 20)
    assert (get(first, "y"), get(second, "x")) == (2, 1)
    first.commit()
    assert conflict(second)["id"] == "x"
    assert select(plain) == {"x": 10, "y": 2}


def test_otv_observed_transaction_vanishes(begin):
    first = begin()
    put(first, "x", 10)
    put(first, "y", 10)
    first.commit()
    second, reader = begin(), begin()
    put(second, "x", 20)
    assert get(reader, "x") == 10
    put(second, "y", 20)
    assert get(reader, "y") == 10
    second.commit()
    assert select(reader) == {"x": 10, "y": 10}
    reader.commit()


def test_pmp_predicate_many_preceders(begin):
    reader, writer = begin(), begin()
    assert select(reader, 7) == {}
    put(writer, "z", 7)
    writer.commit()
    assert select(reader, {"$gt": 2}) == {}
    reader.commit()


def test_pmp_with_a_write_predicate(begin, plain):
    first, second = begin(), begin()
    assert first.ask(wire.UPDATE_BY_FILTER, filters={}, updates={"$inc": {"n": 1}}, many=True)["modified"] == 2
    assert second.ask(wire.DELETE_BY_FILTER, filters={"n": 2}, many=True)["deleted"] == 1
    first.commit()
    assert select(second) == {"x": 1}
    conflict(second)
    assert select(plain) == {"x": 2, "y": 3}


def test_p4_lost_update(begin, plain, name):
    first, second = begin(), begin()
    put(first, "x", get(first, "x") + 10)
    put(second, "x", get(second, "x") + 100)
    first.commit()
    assert conflict(second).items() >= {"database": "default", "collection": name, "id": "x"}.items()
    assert get(plain, "x") == 11


def test_p4_an_update_operator_does_not_overwrite_a_plain_write(begin, plain):
    transaction = begin()
    transaction.ask(wire.UPDATE, key="x", updates={"$inc": {"n": 10}})
    plain.ask(wire.UPDATE, key="x", updates={"$inc": {"n": 100}})
    assert conflict(transaction)["id"] == "x"
    assert get(plain, "x") == 101


@pytest.mark.parametrize("then_writes", [False, True])
def test_g_single_read_skew(begin, plain, then_writes):
    reader, writer = begin(), begin()
    assert get(reader, "x") == 1
    put(writer, "x", 0)
    put(writer, "y", 3)
    writer.commit()
    assert get(reader, "y") == 2 and select(reader, {"$gte": 1}) == {"x": 1, "y": 2}
    if then_writes:
        assert reader.ask(wire.DELETE_BY_FILTER, filters={"n": 2})["deleted"] == 1
        conflict(reader)
    else:
        reader.commit()
    assert select(plain) == {"x": 0, "y": 3}


def test_g2_item_write_skew(begin, plain):
    """Each withdrawal alone keeps x + y from going negative."""
    first, second = begin(), begin()
    for transaction, key in ((first, "x"), (second, "y")):
        assert sum(row["n"] for row in transaction.ask(wire.MULTI_READ, keys=["x", "y"])) == 3
        transaction.ask(wire.UPDATE, key=key, updates={"$inc": {"n": -3}})
    first.commit()
    assert conflict(second)["id"] == "x"
    assert select(plain) == {"x": -2, "y": 2}


def test_g2_item_on_missing_documents(begin, plain):
    first, second = begin(), begin()
    assert get(first, "a") is None and get(second, "b") is None
    put(first, "b", 7)
    put(second, "a", 7)
    first.commit()
    assert conflict(second)["id"] == "b"
    assert select(plain, 7) == {"b": 7}


@pytest.mark.parametrize("access", ["scan", "index", "missing collection"])
def test_g2_write_skew_on_a_predicate(begin, plain, access):
    hint = plain.ask(wire.CREATE_INDEX, keys={"n": 1})["name"] if access == "index" else None
    if access == "missing collection":
        plain.ask(wire.DROP_COLLECTION)
    first, second = begin(), begin()
    assert select(first, {"$gt": 5}, hint) == select(second, {"$gt": 5}, hint) == {}
    put(first, "a", 6)
    put(second, "b", 7)
    first.commit()
    assert conflict(second).get("index") == hint
    assert select(plain, {"$gt": 5}) == {"a": 6}


def test_read_only_anomaly(begin, plain):
    """Fekete, O'Neil and O'Neil (2004). The report shows the deposit without the withdrawal, so the
    withdrawal, which has not seen the deposit, fits nowhere in a serial order."""
    withdrawal = begin()
    assert (get(withdrawal, "x"), get(withdrawal, "y")) == (1, 2)
    deposit = begin()
    put(deposit, "y", get(deposit, "y") + 50)
    deposit.commit()
    report = begin(read_only=True)
    assert select(report) == {"x": 1, "y": 52}
    report.commit()
    put(withdrawal, "x", -9)
    assert conflict(withdrawal)["id"] == "y"
    assert select(plain) == {"x": 1, "y": 52}


def test_a_value_that_is_changed_and_restored_still_conflicts(begin, plain):
    transaction = begin()
    assert get(transaction, "z") is None
    put(plain, "z", 7)
    plain.ask(wire.DELETE, key="z")
    put(transaction, "x", 10)
    assert conflict(transaction)["id"] == "z"


def test_transactions_on_different_documents_both_commit(begin, plain):
    first, second = begin(), begin()
    put(first, "x", get(first, "x") + 10)
    put(second, "y", get(second, "y") + 10)
    second.commit()
    first.commit()
    assert select(plain) == {"x": 11, "y": 12}
