"""Transactions on the raw protocol."""
import itertools
import random
import time
from collections.abc import Callable
from typing import Any, TypeVar

from . import wire
from .node import Node

Result = TypeVar("Result")


class Conflict(Exception):
    """TRANSACTION_CONFLICT, with the fields of the error."""

    def __init__(self, fields: dict):
        super().__init__(fields)
        self.fields = fields


class Requests:
    """Sends requests that must succeed, each with the same `defaults` among its fields."""

    def __init__(self, link: wire.Wire, **defaults: object):
        self.link, self.defaults = link, defaults

    def ask(self, kind: int, **fields: object) -> Any:
        """The payload of the response, or None for NOT_FOUND."""
        response = self.link.ask(kind, {**self.defaults, **fields})
        if response.code == "TRANSACTION_CONFLICT":
            raise Conflict(response.value)
        assert response.type in (wire.SUCCESS, wire.NOT_FOUND), f"{fields}: {response.value}"
        return response.value if response.type == wire.SUCCESS else None


class Transaction(Requests):
    def commit(self) -> None:
        Requests(self.link).ask(wire.COMMIT, txn=self.defaults["txn"])

    def abort(self) -> None:
        Requests(self.link).ask(wire.ABORT, txn=self.defaults["txn"])


class Session(Requests):
    """A connection. Its own requests are outside any transaction."""

    def __init__(self, node: Node, **defaults: object):
        super().__init__(node.wire(timeout=60), **defaults)
        assert "transactions" in self.link.connect(dialect="plain", features=["transactions"])["features"]
        self.numbers = itertools.count(1)

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, *_: object) -> None:
        self.link.close()

    def begin(self, **options: object) -> Transaction:
        number = next(self.numbers)
        Requests(self.link).ask(wire.BEGIN, txn=number, **options)
        return Transaction(self.link, **self.defaults, txn=number)

    def run(self, body: Callable[[Transaction], Result], **options: object) -> Result:
        """Retries conflicts, with exponential backoff and full jitter."""
        backoff_seconds = 0.001
        while True:
            transaction = self.begin(**options)
            try:
                result = body(transaction)
                transaction.commit()
                return result
            except Conflict as conflict:
                transaction.abort()
                options["retry"] = conflict.fields["retry"]
            time.sleep(random.uniform(0, backoff_seconds))
            backoff_seconds = min(2 * backoff_seconds, 0.1)
