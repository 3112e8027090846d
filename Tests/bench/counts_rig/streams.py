"""What writes cost beside change streams that they do not concern."""

import contextlib
from collections.abc import Callable, Mapping
from pathlib import Path

from rig import wire

from . import data
from .client import Connection, Rejected, frame
from .data import key, order
from .measure import Result, run
from .node import CountedNode
from .workloads import Workload, batch, create

STREAM_COUNT, STREAMS_PER_CONNECTION, RATIO_MAX = 10_000, 1_000, 1.2
COLLECTION, ALONE = "watched", "no streams"
#: Given its number, the collection and the filter of a stream.
Interest = Callable[[int], tuple[str, dict[str, int]]]
SETTINGS: dict[str, Interest | None] = {
    ALONE: None,
    "other collections": lambda n: (f"other-{n}", {}),
    # No order has such a customer.
    "other filter values": lambda n: (COLLECTION, {"customer": data.ORDER_COUNT + n}),
}
WRITES = [
    Workload("create", lambda n, _: create(n, COLLECTION), "Station", 256, depth=16),
    Workload("create-unpipelined", lambda n, _: create(5_000 + n, COLLECTION), "Station", 32),
    Workload("update", lambda n, _: [frame(wire.UPDATE, collection=COLLECTION, key=key(n), updates={"$inc": {"visits": 1}})], "Station", 256, depth=16),
    Workload("delete", lambda n, _: [frame(wire.DELETE, collection=COLLECTION, key=key(n))], "deleted", 256, depth=16),
    Workload("batch", lambda n, _: batch(100 + n, COLLECTION), "ids", 4),
]


def subscribe(connection: Connection, interest: Interest, numbers: range) -> None:
    connection.exchange([
        wire.request(wire.SUBSCRIBE_CHANGES, {"collection": collection, "filters": filters or None}, request_id=number)
        for number, (collection, filters) in zip(numbers, map(interest, numbers), strict=True)
    ])


def check_delivery(writer: Connection, subscriber: Connection, interest: Interest, number: int) -> None:
    """A stream that has ended would cost nothing. This one must get a write that concerns it, as
    the first event of its connection."""
    collection, filters = interest(number)
    document = order(10**6 + number) | filters
    writer.exchange([frame(wire.CREATE, collection=collection, data=document)])
    event = subscriber.recv()
    if (event.request_id, event.value.get("documentKey")) != (number, {"_id": document["_id"]}):
        raise Rejected(f"stream {number} expected its event, not {event.value!r:.200}")


def measure(binary: Path, directory: Path, preload: Path, interest: Interest | None) -> dict[str, Result]:
    """Each setting has a new node, so that the writes meet the same data."""
    with CountedNode(binary, directory, preload, "--max-subscriptions", str(STREAMS_PER_CONNECTION)) as node, contextlib.ExitStack() as stack:
        writer = stack.enter_context(data.connect(node, None))
        writer.exchange([frame(wire.CREATE_COLLECTION, collection=COLLECTION, before_images=True)])
        subscribers = {first: stack.enter_context(data.connect(node, None)) for first in range(0, STREAM_COUNT, STREAMS_PER_CONNECTION)}
        if interest:
            for first, subscriber in subscribers.items():
                subscribe(subscriber, interest, range(first, first + STREAMS_PER_CONNECTION))
        results = {result.workload.name: result for result in run(WRITES, [write.name for write in WRITES], [node], {})}
        if len(results) < len(WRITES):
            raise Rejected("a write failed")
        if interest:
            for first, subscriber in subscribers.items():
                check_delivery(writer, subscriber, interest, first)
        return results


def report(instructions: Mapping[str, Mapping[str, float]]) -> tuple[list[list[str]], list[str]]:
    """Given the instructions by setting and write, returns a table and the failures."""
    rows, failures = [["write", *instructions]], []
    for name, alone in instructions[ALONE].items():
        ratios = {setting: counts[name] / alone for setting, counts in instructions.items() if setting != ALONE}
        rows.append([name, f"{alone:,.0f}", *(f"{instructions[setting][name]:,.0f} ({ratio:.3f})" for setting, ratio in ratios.items())])
        failures += [f"{name}, {setting}: {ratio:.3f} exceeds {RATIO_MAX}" for setting, ratio in ratios.items() if ratio > RATIO_MAX]
    return rows, failures
