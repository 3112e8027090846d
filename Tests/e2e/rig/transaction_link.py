"""A raw connection with the feature `transactions`, and handles of the transactions on it."""
import itertools
import os

from . import wire

FEATURES = ["transactions", "request_id", "op_id", "duplicate", "guard", "token"]
SERVER_FIELDS = ("_created_at", "_updated_at")


def new_op_id() -> bytes:
    return os.urandom(24)


def bare(value):
    """`value` without the fields that the node adds to documents."""
    if isinstance(value, dict):
        added = (*SERVER_FIELDS, "id") if [*value][:2] == ["id", "_id"] else SERVER_FIELDS
        return {name: bare(member) for name, member in value.items() if not ("_id" in value and name in added)}
    return [bare(item) for item in value] if isinstance(value, list) else value


class Requests:
    """Sends requests with fixed fields, such as `database` or `txn`."""

    def __init__(self, link: wire.Wire, **fields):
        self.link, self.fields = link, fields

    def ask(self, kind: int, **fields) -> wire.Answer:
        return self.link.ask(kind, self.fields | fields)

    def ok(self, kind: int, **fields):
        response = self.ask(kind, **fields)
        assert response.type == wire.SUCCESS, (str(response), response.value)
        return response.value

    def put(self, collection: str, key: str, **data):
        self.ok(wire.BATCH_WRITE, collection=collection, operations=[{"op": "put", "key": key, "data": data}])

    def get(self, collection: str, key: str) -> dict | None:
        return bare(self.ok(wire.MULTI_READ, collection=collection, keys=[key])[0])

    def documents(self, collection: str, **fields) -> list[dict]:
        return bare(self.ok(wire.QUERY, collection=collection, **{"sort": {"_id": 1}, "limit": 100_000} | fields))

    def ids(self, collection: str, **fields) -> list[str]:
        return [document["_id"] for document in self.documents(collection, **fields)]

    def rest_of_stream(self, stream: int) -> tuple[list[dict], wire.Answer]:
        """The remaining documents of a stream, and its last frame."""
        documents = []
        while (frame := self.link.recv()).type == wire.STREAM_CHUNK:
            documents += frame.value["documents"]
            self.link.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 1})
        return documents, frame


class Transaction(Requests):
    def commit(self, **options) -> wire.Answer:
        return self.link.ask(wire.COMMIT, {"txn": self.fields["txn"], **options})

    def committed(self, **options) -> int:
        """Commits, and returns the number of documents written."""
        response = self.commit(**options)
        assert response.type == wire.SUCCESS, response.value
        return response.value["written"]

    def abort(self) -> bool:
        return self.link.ask(wire.ABORT, {"txn": self.fields["txn"]}).value["aborted"]


class Link(Requests):
    """Its own requests are outside any transaction."""

    def __init__(self, node, features: list[str] = FEATURES, **connect):
        super().__init__(node.wire(timeout=60))
        self.link.connect(dialect="plain", features=features, **connect)
        self.numbers = itertools.count(1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.link.close()

    def begin(self, **options) -> Transaction:
        number = next(self.numbers)
        self.ok(wire.BEGIN, txn=number, **options)
        return Transaction(self.link, txn=number)

    def open_transactions(self) -> list[dict]:
        return [entry for entry in self.ok(wire.LIST_OPERATIONS)["operations"] if entry["type"] == "TRANSACTION"]
