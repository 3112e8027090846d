"""No call accepts and ignores an argument.

The cases come from the signatures of the public classes. Each calls a method twice, with two values
of one parameter, and requires a difference in the requests, in their routing, or in the result.
A new parameter needs an entry in VALUES, unless one of its name exists, and fails until it has an effect.
"""

import asyncio
import contextlib
import dataclasses
import inspect
import math
from decimal import Decimal

import pyarrow as pa
import pytest
from faces import FLAVOURS, finish, run
from scripted_node import Scripted, answer, fields_of, sent

import nexadb
from nexadb import InsertOne, ValidationError
from nexadb._core.engine import Engine
from nexadb._core.messages import READS, Request


@dataclasses.dataclass
class Row:
    n: int


ROWS = [{"_id": "a", "n": 1}, {"_id": "b", "n": 2}]
FRAME = pa.table({"one": ["a"], "other": ["b"], "v": [[0.5]], "none": pa.array([None], pa.int8()), "price": [Decimal("0.10")]})
NAMES, NUMBERS, MAPS = ("a", "b"), (11, 12), ({"a": 1}, {"b": 1})
#: Two values for each parameter, by its name or by "method.name". A Boolean needs none.
VALUES = {
    **dict.fromkeys(["collection", "database", "name", "key", "to", "to_database", "field", "hint", "text", "like", "start_after"], NAMES),
    **dict.fromkeys(["username", "password", "new_password", "role", "metric", "match", "validation_level", "consumer"], NAMES),
    **dict.fromkeys(["limit", "skip", "size", "count", "batch_size", "if_match", "expire_after", "min_score", "effort", "dimensions"], NUMBERS),
    **dict.fromkeys(["w", "wtimeout_ms", "candidates", "rank_constant", "compact.operation", "api_key_ttl_s", "api_key_overlap_s"], NUMBERS),
    **dict.fromkeys(["filters", "sort", "projection", "collation", "updates", "data", "document", "validator", "databases"], MAPS),
    **dict.fromkeys(["weights", "limits", "event_filters", "create_index.vector", "create_index.text"], MAPS),
    **dict.fromkeys(["token", "resume_after"], (b"a", b"b")),
    **dict.fromkeys(["dead_letters", "offset", "record", "reason"], NAMES),
    "keys": (["a"], ["b"]),
    "documents": ([{"a": 1}], [{"b": 1}]),
    "pipeline": ([{"$skip": 1}], [{"$skip": 2}]),
    "vector": ([1.0], [2.0]),
    "vectors": ([[1.0]], [[2.0]]),
    **dict.fromkeys(["rev", "scan", "alter.before_images"], (False, True)),
    "durability": ("disk", "os"),
    "read_concern": ("local", "committed"),
    "read_preference": ("primary", "nearest"),
    "return_document": ("before", "after"),
    "timeout_ms": (0, 600_000),
    "heartbeat_ms": (600_000, 700_000),
    "after": ((1, 1), (1, 2)),
    "shape": (dict, Row),
    "frame": (FRAME, FRAME.drop_columns("v")),
    "schema": (pa.schema({"n": pa.int64()}), pa.schema({"_id": pa.string()})),
    # The client has one node, so only a malformed address makes a difference.
    "node": ("127.0.0.1:PORT", "no address"),
    "batch_write.operations": ([{"op": "delete", "key": "a"}], [{"op": "delete", "key": "b"}]),
    "bulk_write.operations": ([InsertOne({"a": 1})], [InsertOne({"b": 1})]),
    "watch.operations": (["insert"], ["delete"]),
    "kill_operation.operation": ({"id": 1, "node": "127.0.0.1:PORT"}, {"id": 2, "node": "127.0.0.1:PORT"}),
    "to_list.limit": (1, 2),
    "bulk_writer.batch_size": (1, 2),
    "bulk_writer.batch_bytes": (1, 1 << 20),
    "channel.batch_size": (1, 2),
    "channel.batch_bytes": (1, 1 << 20),
    "transaction.function": (lambda tx: tx.create("c", {"a": 1}), lambda tx: tx.create("c", {"b": 1})),
    **dict.fromkeys(["insert_frame.key", "put_frame.key"], ("one", "other")),
    **dict.fromkeys(["insert_frame.vectors", "put_frame.vectors"], ([], ["v"])),
}
#: Further arguments of a method, or of one of its parameters. None removes one.
CONTEXT = {
    "batch_write": {"documents": [{"a": 1}]},
    "batch_write.operations": {"documents": None},
    "batch_write.ordered": {"atomic": False},
    **{name: {"vector": [1.0]} for name in ("vector_search", "explain_vector_search")},
    **{f"{name}.like": {"vector": None} for name in ("vector_search", "explain_vector_search")},
    **{name: {"key": "one"} for name in ("insert_frame", "put_frame")},
    "bulk_writer": {"batch_ms": 600_000},
    "channel": {"batch_ms": 600_000},
    "transaction.read_preference": {"read_only": True},
}
#: Effects that take time or a failure, with the test below that shows each.
TESTED_BELOW = {"bulk_writer.batch_ms", "transaction.max_attempts", "add_listener.listener", "next.timeout_ms"}
# These are in test_channel_pipeline.py.
TESTED_BELOW |= {"channel.batch_ms", "channel.in_flight"}
#: What a transaction refuses for a single request.
TRANSACTION_OPTIONS = {"w", "wtimeout_ms", "durability", "read_concern", "read_preference"}
CLASSES = ["NexaClient", "Collection", "Cursor", "Transaction", "BulkWriter", "ChannelWriter", "ChangeStream"]


def class_of(flavour, owner):
    return getattr(nexadb, ("Async" if flavour == "async" else "") + owner)


def parameters_of(kind, method):
    return list(inspect.signature(getattr(kind, method)).parameters.values())[1:]


def methods_of(kind):
    return [name for name, _ in inspect.getmembers(kind, inspect.isfunction) if not name.startswith("_") and parameters_of(kind, name)]


def values_of(method, parameter):
    is_boolean = isinstance(parameter.default, bool)
    return (False, True) if is_boolean else VALUES.get(f"{method}.{parameter.name}") or VALUES[parameter.name]


async def awaited(value):
    return await value if inspect.isawaitable(value) else value


async def consumed(value):
    """Uses the result of a call, so that its requests are sent."""
    value = await awaited(value)
    kind = type(value).__name__.removeprefix("Async")
    if kind.endswith("Collection"):
        return [await awaited(value.insert_many([{"n": 1}])), await consumed(value.find())]
    if kind == "BulkWriter":
        for n in range(2):
            await awaited(value.insert({"n": n}))
        await awaited(value.__aexit__(None, None, None) if hasattr(value, "__aexit__") else value.__exit__(None, None, None))
    elif kind == "ChannelWriter":
        for n in range(2):
            await awaited(value.insert({"n": n}))
            await awaited(value.advance(str(n)))
        await awaited(value.close())
    elif kind == "ChangeStream":
        await awaited(value.open())
        await awaited(value.close())
    elif hasattr(value, "__anext__"):
        return [each async for each in value]
    else:
        return list(value) if hasattr(value, "__next__") else value
    return None


class Observer:
    """Makes calls against a node that accepts everything, and records what they send."""

    def __init__(self, flavour):
        self.flavour, self.requests, self.loop = flavour, [], asyncio.new_event_loop()
        self.node = Scripted(lambda send, ids: send(answer(ids[-1], ROWS[0])), self._respond, op_id_window_s=600)
        self.db = class_of(flavour, "NexaClient")(host="127.0.0.1", port=self.node.port, timeout_ms=0)

    def close(self):
        with self.node, contextlib.closing(self.loop):
            self.loop.run_until_complete(self._call("NexaClient", "close", {}, {}))

    def _respond(self, send, kind, request_id):
        value = {"_id": "a", "ids": ["a", "b"], "count": 1, "matched": 1, "modified": 1, "deleted": 1, "done": True, "state": "ready"}
        value |= {name: [] for name in ("values", "points", "indexes", "databases", "collections", "users", "operations", "documents")}
        value |= {"consumers": [], "created": True, "dropped": True, "resume_token": b"a"}
        value |= {"channels": [], "owner": 1, "sequence": 0, "source_offset": None, "written": 0, "rejected": 0}
        if kind in (Request.VECTOR_SEARCH, Request.TEXT_SEARCH, Request.HYBRID_SEARCH):
            value = []
        elif kind in (Request.QUERY, Request.AGGREGATE, Request.MULTI_READ) and "'page'" not in repr(self.node.requests[-1]):
            value = ROWS
        send(answer(request_id, value))

    def record(self, call, frames):
        for kind, _, payload in sent(frames):
            # A handle depends on earlier requests, so the names stand in for it.
            if kind != Request.BIND:
                fields = fields_of(kind, payload) | {"database": call.database, "collection": call.collection}
                self.requests.append((kind, stable(fields), call.preference, call.deadline == math.inf))

    def observe(self, owner, method, arguments, **options):
        self.requests = []
        result = self.loop.run_until_complete(self._call(owner, method, arguments, options))
        return self.requests, repr(result)

    async def _call(self, owner, method, arguments, options):
        db, things = self.db, self.db.collection("c").with_options(**options)

        def call(target):
            return getattr(target, method)(**arguments)

        if owner == "Transaction":
            return await awaited(db.transaction(lambda tx: consumed(call(tx)) if self.flavour == "async" else finish(consumed(call(tx)))))
        if owner == "BulkWriter":
            writer = things.bulk_writer(batch_ms=600_000)
            await awaited(call(writer))
            return await consumed(writer)
        if owner == "ChannelWriter":
            writer = await awaited(things.channel("p", dead_letters="d", batch_ms=600_000))
            await awaited(call(writer))
            await awaited(writer.flush())
            return await consumed(writer)
        return await consumed(call({"NexaClient": db, "Collection": things, "Cursor": things.find()}[owner]))


def stable(payload):
    """A payload without what differs between equal calls."""
    if isinstance(payload, list):
        return [stable(each) for each in payload]
    if not isinstance(payload, dict):
        return payload
    return {name: name in ("op_id", "txn", "timeout_ms") or stable(each) for name, each in payload.items()}


@pytest.fixture(params=FLAVOURS)
def observer(request, monkeypatch):
    with contextlib.closing(Observer(request.param)) as observer:
        submit = Engine.submit

        def recording(engine, link, call, *arguments):
            frames, request_id = submit(engine, link, call, *arguments)
            observer.record(call, frames)
            return frames, request_id

        monkeypatch.setattr(Engine, "submit", recording)
        # The first read of a connection has another response.
        observer.observe("Collection", "get", {"key": "a"})
        yield observer


def arguments_of(observer, owner, method, name=None):
    """The required arguments of a call."""
    parameters = parameters_of(class_of(observer.flavour, owner), method)
    required = {each.name: values_of(method, each)[0] for each in parameters if each.default is each.empty}
    return required | CONTEXT.get(method, {}) | CONTEXT.get(f"{method}.{name}", {})


def at_port(value, port):
    if isinstance(value, dict):
        return {name: at_port(each, port) for name, each in value.items()}
    return value.replace("PORT", str(port)) if isinstance(value, str) else value


def ignored_parameters(observer, owner, method):
    for parameter in parameters_of(class_of(observer.flavour, owner), method):
        if f"{method}.{parameter.name}" in TESTED_BELOW:
            continue
        others = arguments_of(observer, owner, method, parameter.name)
        first, second = (at_port(others | {parameter.name: each}, observer.node.port) for each in values_of(method, parameter))
        if parameter.name == "keep_types":
            with pytest.raises(ValidationError, match="keep_types=False"):
                observer.observe(owner, method, first)
            continue
        if parameter.name == "node" or (owner == "Transaction" and parameter.name in TRANSACTION_OPTIONS):
            with pytest.raises(ValidationError, match=parameter.name):
                observer.observe(owner, method, second)
            continue
        seen = observer.observe(owner, method, first)
        assert seen == observer.observe(owner, method, first), f"{method} differs between equal calls, so no difference shows an effect"
        if seen == observer.observe(owner, method, second):
            yield parameter.name


@pytest.mark.parametrize(("owner", "method"), [(owner, each) for owner in CLASSES for each in methods_of(getattr(nexadb, owner))])
def test_every_argument_has_an_effect(observer, owner, method):
    assert methods_of(class_of("async", owner)) == methods_of(class_of("sync", owner))
    assert list(ignored_parameters(observer, owner, method)) == []


def test_a_new_parameter_without_effect_is_found(observer, monkeypatch):
    kind = class_of(observer.flavour, "Collection")
    count = kind.count
    monkeypatch.setattr(kind, "count", lambda self, filters=None, *, timeout_ms=None, limit=None: count(self, filters))
    assert list(ignored_parameters(observer, "Collection", "count")) == ["timeout_ms", "limit"]


def test_the_options_of_a_collection_apply_to_each_of_its_methods(observer):
    kind = class_of(observer.flavour, "Collection")
    read, write = {"read_preference": "nearest", "read_concern": "local"}, {"w": 2, "wtimeout_ms": 3, "durability": "os"}

    # A change stream has neither a time limit nor a read concern.
    for method in sorted({name for name, _ in inspect.getmembers(kind, inspect.isfunction) if name[0] != "_"} - {"watch"}):
        observer.observe("Collection", method, arguments_of(observer, "Collection", method), **read, **write, timeout_ms=600_000)
        assert observer.requests, method
        for request, payload, preference, is_unlimited in observer.requests:
            options = payload | {"read_preference": preference}
            assert (read if request in READS else write).items() <= options.items(), method
            assert not is_unlimited, method


@pytest.mark.parametrize(
    ("owner", "method", "arguments", "name"),
    [
        ("NexaClient", "watch", {"resume_after": b"a", "after": (1, 1)}, "after"),
        ("Collection", "watch", {"resume_after": b"a", "after": (1, 1)}, "after"),
        ("NexaClient", "batch_write", {"ordered": False}, "ordered=False"),
        ("NexaClient", "transaction", {"read_only": True, "durability": "os", "function": lambda tx: tx.count("c")}, "durability"),
        ("NexaClient", "count", {"read_preference": "nearets"}, "not 'nearets'.*did you mean nearest"),
        ("NexaClient", "get", {"read_preference": "Primary"}, "not 'Primary'"),
        ("NexaClient", "get", {"read_preference": "primary:"}, "not 'primary:'"),
        ("Collection", "with_options", {"read_preference": ""}, "not ''"),
        ("Collection", "delete_many", {"filters": None}, "the filter is missing"),
        ("Cursor", "to_list", {"limit": -1}, "limit"),
    ],
)
def test_an_argument_without_effect_in_its_call_is_an_error(observer, owner, method, arguments, name):
    with pytest.raises(ValidationError, match=name):
        observer.observe(owner, method, arguments_of(observer, owner, method) | arguments)
    assert observer.requests == []


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_the_arguments_whose_effect_takes_time_or_a_failure(node, name, flavour):
    async def body(db):
        things, events, runs = db.collection(name), [], []
        db.add_listener(events.append)
        async with things.watch() as changes, things.bulk_writer(batch_ms=600_000) as slow, things.bulk_writer(batch_ms=1) as quick:
            assert await changes.next(0) is None
            await slow.insert({"_id": "slow"})
            await asyncio.sleep(0.1)
            await quick.insert({"_id": "quick"})
            assert (await changes.next(30_000)).key == "quick"
        assert events

        async def conflicting(tx):
            runs.append(await tx.get(name, "quick"))
            await things.update("quick", {"$inc": {"n": 1}})
            await tx.update(name, "quick", {"n": 0})

        with pytest.raises(nexadb.TransactionConflictError):
            await db.transaction(conflicting, max_attempts=2)
        assert len(runs) == 2

    run(flavour, node, body)
