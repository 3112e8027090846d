"""Two nodes, with one database that has moved between them and one whose move was interrupted."""
import contextlib
from collections.abc import Iterator
from pathlib import Path

import node as nodes
import wire
from node import Node, Report, tool

from . import Sessions, check_sessions

#: Each node stores the other's address.
PORTS = [17975, 17976]
SOURCE, TARGET = (f"127.0.0.1:{port}" for port in PORTS)
DATABASES = ("moved", "moving")


@contextlib.contextmanager
def both(binary: str, folder: Path) -> Iterator[tuple[Node, Node]]:
    with (nodes.lock_ports(PORTS), Node(binary, folder / "source", port=PORTS[0]) as source,
          Node(binary, folder / "target", port=PORTS[1]) as target):
        yield source, target


def make(binary: str, folder: Path) -> dict:
    """Returns the probes of each node, for when both moves are complete."""
    from rig.moves import Steps

    old, new = Sessions(), Sessions()
    with both(binary, folder) as (source, target), wire.Wire(source.port, client="make_data") as link:
        for database in DATABASES:
            orders = wire.named(f"{database}/orders")
            link.ask(wire.BATCH_WRITE, {**orders, "documents": [{"_id": key, "total": 9 - key} for key in (1, 2)]})
            link.ask(wire.CREATE_INDEX, {**orders, "name": "totals", "keys": "total"})
            link.ask(wire.CREATE_CONSUMER, {"database": database, "name": "billing"})
            link.ask(wire.OPEN_CHANNEL, {**orders, "name": "feed"})
        done = tool(binary, "move", "moved", "--host", SOURCE, "--to", TARGET)
        assert done.returncode == 0, done.stderr
        Steps(source, target, "moving").copy()
        for running, database in ((target, "moved"), (source, "moving")):
            with wire.Wire(running.port, client="make_data") as owner:
                owner.ask(wire.CREATE, {**wire.named(f"{database}/orders"), "data": {"_id": 3, "total": 6}})
        assert source.stop() == 0 and target.stop() == 0
    for database in DATABASES:
        place, session = {"database": database}, new.open({})
        old.open({}).probe("redirect", wire.CREATE, "orders", {**place, "data": {}},
                           {"code": "MOVED", "cluster": [TARGET], "generation": 1})
        session.probe_index("orders", "totals", {**place, "sort": "total", "hint": "totals"}, [3, 2, 1])
        session.probe("consumer", wire.LIST_CONSUMERS, None, place, {"consumers": [{"name": "billing"}]})
        session.probe("channel", wire.LIST_CHANNELS, "orders", place, {"channels": [{"name": "feed"}]})
        session.probe("write", wire.CREATE, "orders", {**place, "data": {"_id": 4}}, {"document_id": 4})
    return {"source": old.probes(), "target": new.probes()}


def check(report: Report, binary: str, folder: Path, content: dict) -> None:
    """The later version resumes the interrupted move. In the end it moves the other database back."""
    def move(*arguments: str) -> None:
        done = tool(binary, "move", *arguments)
        report.check(done.returncode == 0, f"move {arguments}: {done.stderr[-300:]}")

    with both(binary, folder) as (source, target):
        move("moving", "--host", SOURCE, "--to", TARGET)
        check_sessions(report, source.port, content["source"], "source of moves")
        check_sessions(report, target.port, content["target"], "target of moves")
        refusal = tool(binary, "move", "moved", "--host", SOURCE, "--drop-copy").stderr
        report.check("billing" in refusal, f"the drop of a copy whose events a consumer needs: {refusal}")
        with wire.Wire(target.port, client="check_data") as link:
            link.ask(wire.ADVANCE_CONSUMER, {"database": "moved", "name": "billing", "to_end": True})
        move("moved", "--host", SOURCE, "--drop-copy")
        move("moved", "--host", TARGET, "--to", SOURCE)
        with wire.Wire(source.port, client="check_data") as link:
            report.equal(link.ask(wire.COUNT, wire.named("moved/orders"))["count"], 4, "documents that moved back")
