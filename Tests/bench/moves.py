"""Moves a database between two clusters with default settings, while an application on the Python
client writes and reads. The exit code is 1 if an error reaches it, if a write waits for more than
a second, or if four times the collections take more than five times as long.

The database has orders of about 130 bytes with one secondary index, and each further collection has
one document, with or without an index. Each of three clients writes every 10 ms. The pause lasts from
the mover's request for the fence to the new owner's response; the longest write is that of the whole
move, as the application sees it.
"""

import json
import time

import msgpack
import page_tables
from options import Option
from runner import Bench, execute, timed
from systems import Nexa

from rig import wire
from rig.workload import COLLECTION, Workload

SECONDS_MAX, BATCH_SIZE = 1, 5_000
OPTIONS = [Option("--cases", ["1x10000", "1x1000000", "1x10000000", "1x10000x1000", "1x10000x4000", "1x10000x16000",
                              "1x10000x1000x1", "1x10000x4000x1", "1x10000x16000x1", "3x10000", "3x1000000", "3x10000000"],
                  "MEMBERSxDOCUMENTS[xCOLLECTIONS[xINDEXES]], with the indexes of each further collection", quick=["3x5000x3x1"])]


def load(node: Nexa, count: int, collection_count: int, index_count: int) -> None:
    with node.node.wire(timeout=600) as link:
        link.connect(database="shop", dialect="plain")
        link.ok(wire.CREATE_INDEX, collection="orders", keys={"customer": 1})
        for number in range(1, collection_count):
            link.ok(wire.CREATE, collection=f"c{number}", data={"n": number}, durability="os")
            for field in range(index_count):
                link.ok(wire.CREATE_INDEX, collection=f"c{number}", keys={"n": 1, f"f{field}": 1}, durability="os")
        for start in range(0, count, BATCH_SIZE):
            documents = [{"_id": n, "customer": n * 7919 % 100_000, "cents": n % 9973, "status": "paid"} for n in range(start, start + BATCH_SIZE)]
            link.raw(wire.frame(wire.BATCH_WRITE, msgpack.packb({"collection": "orders", "documents": documents})))
            if (response := link.recv()).type != wire.SUCCESS:
                raise OSError(f"{response}: {response.value}")


def measure(bench: Bench, member_count: int, count: int, collection_count: int = 1, index_count: int = 0) -> None:
    source, target = (Nexa.cluster(bench, member_count, prefix=name)[0] if member_count > 1 else Nexa(bench, name=name)
                      for name in ("source", "target"))
    load(source, count, collection_count, index_count)
    with Workload([f"127.0.0.1:{source.port}/shop"], bench.scratch / "events") as workload:
        def wait_progress() -> None:
            since = time.monotonic()
            source.wait_until(lambda: workload.has_progressed(since), "progress of the application")
        wait_progress()
        began = time.monotonic()
        seconds, output = timed(execute, source.node.binary, "move", "shop", "--port", source.port, "--to", f"127.0.0.1:{target.port}", "--json")
        wait_progress()
        events = workload.finish()
    writes = [event for event in events if event.operation == "write"]
    stored = [target.call(wire.COUNT, database="shop", collection=name)["count"] for name in ("orders", COLLECTION)]
    if stored != [count, sum(not event.error for event in writes)]:
        raise OSError(f"the target has {stored} documents, after {count} orders and {len(writes)} writes")
    bench.keep(members=member_count, documents=count, collections=collection_count, indexes=index_count, seconds=seconds,
               pause=json.loads(output)["pause_ms"],
               longest=1000 * max(event.ended - event.began for event in writes if event.ended > began),
               errors=sum(bool(event.error) for event in events))


def is_superlinear(bench: Bench) -> bool:
    """Whether four times the collections take more than five times as long."""
    seconds = {(each["members"], each["documents"], each["indexes"], each["collections"]): each["seconds"] for each in bench.results}
    return any(seconds.get((*case, 4 * count), 0) > 5 * taken for (*case, count), taken in seconds.items())


def run(bench: Bench) -> bool:
    for case in bench.options.cases:
        with bench.scope():
            measure(bench, *map(int, case.split("x")))
    bench.write(page_tables.moves(bench.results))
    return is_superlinear(bench) or any(
        each["errors"] or (not bench.quick and max(each["pause"], each["longest"]) > 1000 * SECONDS_MAX) for each in bench.results)
