"""Checks a history of list-append transactions for strict serializability.

The method is that of Elle (Kingsbury and Alvaro, VLDB 2020). Every value is appended once, to one
list, so the final state of a list gives the order of its versions, and a read names the version
that it saw. The dependencies between transactions follow from these and must form no cycle.

| anomaly | meaning |
|---|---|
| `garbage`, `duplicate` | a list has a value that nobody appended to it, or has one twice |
| `lost` | the final state lacks an append of a committed transaction |
| `incompatible-order` | a read is not a prefix of the final state |
| `internal` | a transaction contradicts its own reads and appends |
| `G1a`, `G1b` | a value of an aborted transaction, or an intermediate version, is visible |
| `G0`, `G1c`, `G-single`, `G2` | a cycle: see cycles.py |

Apart from one sort, the time is linear in the size of the history.
"""
import bisect
import collections
from collections.abc import Iterator
from typing import NamedTuple

from .cycles import EDGE_NAMES, REALTIME, RW, WR, WW, Graph, cycles

COMMITTED, ABORTED, UNKNOWN = "committed", "aborted", "unknown"
APPEND, READ = "append", "read"
Lists = dict[str, list[int]]


class Transaction(NamedTuple):
    #: (APPEND, key, value) or (READ, key, values). A missing list reads as empty.
    operations: list[tuple]
    began: float
    ended: float
    #: With UNKNOWN it may commit at any time after it began, or never.
    outcome: str = COMMITTED
    #: Whether it must observe all transactions that ended before it began.
    is_strict: bool = True


class Anomaly(NamedTuple):
    kind: str
    evidence: str


def check(history: list[Transaction], final: Lists) -> list[Anomaly]:
    """`final` is the state after all transactions."""
    return list(Analysis(history, final).anomalies())


class Analysis:
    """The nodes of the graph are positions in the history, followed by points in time."""

    def __init__(self, history: list[Transaction], final: Lists):
        self.history, self.final = history, final
        self.graph: Graph = [{} for _ in history]
        self.writers: dict[tuple[str, int], int] = {}
        self.appends: dict[tuple[int, str], list[int]] = collections.defaultdict(list)
        for number, transaction in enumerate(history):
            for kind, key, value in transaction.operations:
                if kind == APPEND:
                    assert (key, value) not in self.writers, f"the workload appends {value} to {key} twice"
                    self.writers[key, value] = number
                    self.appends[number, key].append(value)
        visible = {self.writers.get((key, value)) for key, values in final.items() for value in values}
        self.committed = {number for number, transaction in enumerate(history)
                          if transaction.outcome == COMMITTED or (transaction.outcome == UNKNOWN and number in visible)}

    def anomalies(self) -> Iterator[Anomaly]:
        yield from self.check_final_state()
        for number in range(len(self.history)):
            yield from self.check_reads(number)
        self.add_realtime_edges()
        for name, cycle in cycles(self.graph):
            steps = [f"{self.describe(node)}\n  -{EDGE_NAMES[kind]}->" for node, kind in cycle if node < len(self.history)]
            yield Anomaly(name, " ".join([*steps, f"T{cycle[0][0]}"]))

    def describe(self, number: int) -> str:
        transaction = self.history[number]
        return f"T{number} [{transaction.began:.4f}, {transaction.ended:.4f}] {transaction.outcome} {transaction.operations}"

    def add_edge(self, source: int | None, target: int | None, kind: int) -> None:
        if source != target and source in self.committed and target in self.committed:
            self.graph[source][target] = self.graph[source].get(target, 0) | kind

    def check_values(self, key: str, values: list[int], observer: str) -> Iterator[Anomaly]:
        if len(set(values)) < len(values):
            yield Anomaly("duplicate", f"{key} is {values} in {observer}")
        for value in values:
            if (writer := self.writers.get((key, value))) is None:
                yield Anomaly("garbage", f"{key} has {value} in {observer}")
            elif self.history[writer].outcome == ABORTED:
                yield Anomaly("G1a", f"{key} has {value} of {self.describe(writer)} in {observer}")

    def check_final_state(self) -> Iterator[Anomaly]:
        """Also adds the write dependencies."""
        for key, values in self.final.items():
            yield from self.check_values(key, values, "the final state")
            for earlier, later in zip(values, values[1:], strict=False):
                self.add_edge(self.writers.get((key, earlier)), self.writers.get((key, later)), WW)
        positions = {(key, value): position for key, values in self.final.items() for position, value in enumerate(values)}
        for (number, key), values in self.appends.items():
            if number in self.committed:
                found = [positions.get((key, value)) for value in values]
                if None in found or found != sorted(found):
                    yield Anomaly("lost" if None in found else "internal", f"{key} ends as {self.final.get(key)} after {self.describe(number)}")

    def check_reads(self, number: int) -> Iterator[Anomaly]:
        """Every read of a list must be one external version, followed by the appends so far. Only a
        committed transaction vouches for that version."""
        external: Lists = {}
        appended: Lists = collections.defaultdict(list)
        for kind, key, value in self.history[number].operations:
            if kind == APPEND:
                appended[key].append(value)
                continue
            version = external.setdefault(key, value[:len(value) - len(appended[key])])
            if value != version + appended[key] or not set(self.appends.get((number, key), ())).isdisjoint(version):
                yield Anomaly("internal", f"{key} is {value} in {self.describe(number)}")
                return
        if number in self.committed:
            for key, version in external.items():
                yield from self.check_version(number, key, version)

    def check_version(self, reader: int, key: str, version: list[int]) -> Iterator[Anomaly]:
        """Also adds the read dependency and the anti-dependency."""
        order = self.final.get(key, [])
        if version != order[:len(version)]:
            yield from (list(self.check_values(key, version, self.describe(reader)))
                        or [Anomaly("incompatible-order", f"{key} ends as {order}, but is {version} in {self.describe(reader)}")])
            return
        if version and (writer := self.writers.get((key, version[-1]))) is not None:
            if self.appends[writer, key][-1] != version[-1]:
                yield Anomaly("G1b", f"{key} is {version} in {self.describe(reader)}, in the middle of {self.describe(writer)}")
                return
            self.add_edge(writer, reader, WR)
        if len(version) < len(order):
            self.add_edge(reader, self.writers.get((key, order[len(version)])), RW)

    def add_realtime_edges(self) -> None:
        """A chain of nodes, one for each acknowledgement, represents the quadratic real-time order
        with three edges per transaction."""
        ends = sorted((transaction.ended, number) for number, transaction in enumerate(self.history) if transaction.outcome == COMMITTED)
        first = len(self.graph)
        for point, (_, number) in enumerate(ends, first):
            self.graph.append({point + 1: REALTIME} if point + 1 < first + len(ends) else {})
            self.graph[number][point] = REALTIME
        for number in self.committed:
            transaction = self.history[number]
            if transaction.is_strict and (earlier := bisect.bisect_left(ends, (transaction.began, -1))):
                self.graph[first + earlier - 1][number] = REALTIME
