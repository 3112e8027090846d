"""Transactions that committed, in tables and in the log, and one that is open at the crash."""
from collections.abc import Iterator

import wire

from . import Probed


def order(store: Probed, txn: int) -> None:
    store.link.ask(wire.BEGIN, {"txn": txn})
    store.ask(wire.UPDATE, "stock", txn=txn, key="tea", updates={"$inc": {"left": -txn}})
    store.ask(wire.CREATE, "orders", txn=txn, database="shop", data={"_id": txn})


def commit(store: Probed, txn: int) -> None:
    """A client that lost the response resolves the commit by its op_id, after the upgrade."""
    op_id = bytes([txn]) * 24
    store.link.ask(wire.COMMIT, {"txn": txn, "op_id": op_id})
    store.probe("resolved commit", wire.COMMIT, None, {"op_id": op_id}, {"written": 2})


def fill(store: Probed) -> Iterator[None]:
    store.ask(wire.CREATE, "stock", data={"_id": "tea", "left": 10})
    order(store, 1)
    commit(store, 1)
    yield
    order(store, 2)
    commit(store, 2)
    order(store, 4)
    store.probe("stock", wire.READ, "stock", {"key": "tea"}, {"document": {"left": 7}})
    store.probe("orders", wire.QUERY, "orders", {"database": "shop", "sort": "_id"},
                {"documents": [{"_id": 1}, {"_id": 2}]})
