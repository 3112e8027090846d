"""The comparison with Redis and Valkey: what it measures, and the tables that it becomes.

A piece is one run of one mix with documents of one size, over all cells (connections x requests in flight), on servers that begin empty.
"""

import itertools
import statistics
from typing import NamedTuple

#: Part of the comparison: (mix of `nexadb bench`, name in the tables).
MIXES = {"reads": ("get", "read"), "creates": ("create", "create"), "updates": ("update", "update"), "ycsb-a": ("ycsb-a", "YCSB A")}
NAMES = {"nexadb": "NexaDB", "redis": "Redis", "valkey": "Valkey"}


class Piece(NamedTuple):
    part: str
    run: int = 0
    document_bytes: int = 0

    @property
    def key(self) -> str:
        return f"{self.part}-{self.document_bytes}-{self.run}" if self.part in MIXES else self.part


def pieces(parts: list[str], sizes: list[int], runs: int) -> list[Piece]:
    """Run by run, so that an interrupted comparison has whole runs, and what changes on the machine meets all mixes alike."""
    return [Piece(part, run, size) for run, size, part in itertools.product(range(runs), sizes, parts) if part in MIXES]


def in_turn(peers: list, run: int) -> list:
    """Each is first once."""
    return peers[run % len(peers):] + peers[:run % len(peers)]


class Cell(NamedTuple):
    """Medians over the runs, by peer."""
    rates: dict[str, list[float]]
    p50: dict[str, float]
    p99: dict[str, float]
    cpu: dict[str, float]

    def better(self, measure: str) -> float | None:
        """How many times better NexaDB is than the better one of the others; above 1 it is ahead, whatever is measured."""
        values = {name: statistics.median(rates) for name, rates in self.rates.items()} if measure == "rates" else getattr(self, measure)
        others = [value for name, value in values.items() if name != "nexadb"]
        # Too short a run shows no processor time.
        if not others or not values.get("nexadb") or not min(others):
            return None
        return values["nexadb"] / max(others) if measure == "rates" else min(others) / values["nexadb"]


def cell_of(results: list[dict], part: str, size: int, connections: int, depth: int) -> Cell:
    found: dict[str, list[dict]] = {}
    for r in results:
        if (r["part"], r["document_bytes"], r["connections"], r["in_flight"]) == (part, size, connections, depth):
            found.setdefault(r["peer"], []).append(r)

    def medians(value) -> dict[str, float]:
        return {peer: statistics.median(map(value, runs)) for peer, runs in found.items()}
    return Cell({peer: [r["requests_per_second"] for r in runs] for peer, runs in found.items()},
                medians(lambda r: r["latency_all_us"]["p50"]), medians(lambda r: r["latency_all_us"]["p99"]),
                medians(lambda r: r["server_cpu_us_per_request"]))


def size_name(size: int) -> str:
    return f"{size / 1000:g} KB" if size >= 1000 else f"{size} B"


def thousands(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value / 1e6:.2f} M" if value >= 1e6 else f"{value / 1e3:.1f} k" if value >= 1e3 else f"{value:.0f}"


def spread(values: list[float]) -> str:
    if len(values) == 1:
        return thousands(values[0])
    return f"{thousands(statistics.median(values))} ({thousands(min(values))}-{thousands(max(values))})"


def ratio(value: float | None) -> str:
    """Bold where NexaDB is behind."""
    return "-" if value is None else f"**{value:.2f}**" if round(value, 2) < 1 else f"{value:.2f}"


def overview(results: list[dict], parts: list[str], sizes: list[int], cells: list[tuple[int, int]]) -> list[str]:
    """All cells at a glance: how many times better than the better one of the peers."""
    lines = ["### NexaDB against the better one of its peers", "",
             "Times better, so above 1 NexaDB is ahead, in each row; **bold** where it is behind. Columns: connections x requests in flight.", "",
             f"| documents | | | {' | '.join(f'{c} x {d}' for c, d in cells)} |", f"|---|---|---|{'---|' * len(cells)}"]
    ratios: dict[str, list[float]] = {"rates": [], "p99": [], "cpu": []}
    for size, part in itertools.product(sizes, parts):
        rows = [cell_of(results, part, size, c, d) for c, d in cells]
        for measure, name in (("rates", "operations/s"), ("p99", "p99"), ("cpu", "server CPU")):
            values = [row.better(measure) for row in rows]
            ratios[measure] += [value for value in values if value]
            first = (size_name(size), MIXES[part][1]) if measure == "rates" else ("", "")
            lines.append(f"| {' | '.join([*first, name, *map(ratio, values)])} |")
    lines += ["", "| | geometric mean | cells behind | worst cell |", "|---|---|---|---|"]
    for name, values in zip(("operations/s", "p99", "server CPU"), ratios.values(), strict=True):
        if values:
            behind = sum(round(value, 2) < 1 for value in values)
            lines.append(f"| {name} | {statistics.geometric_mean(values):.2f} | {behind} of {len(values)} | {min(values):.2f} |")
    return [*lines, ""]


def details(results: list[dict], parts: list[str], sizes: list[int], cells: list[tuple[int, int]]) -> list[str]:
    """A row for each cell, with what was measured."""
    peers = [name for name in NAMES if any(r["peer"] == name and r["part"] in MIXES for r in results)]
    three = ", ".join(NAMES[name] for name in peers)
    lines = ["### Every cell", "", f"Medians (least-most); where several figures share a column they are {three}.", "",
             f"| documents | | connections x in flight | {' | '.join(f'{NAMES[name]} /s' for name in peers)} | p50 us | p99 us "
             "| server CPU us/operation |", f"|---|---|---|{'---|' * (len(peers) + 3)}"]
    for size, part, (connections, depth) in itertools.product(sizes, parts, cells):
        cell = cell_of(results, part, size, connections, depth)
        rates = [spread(cell.rates[name]) if name in cell.rates else "-" for name in peers]
        p50, p99, cpu = (", ".join(f"{values[name]:.{digits}f}" if name in values else "-" for name in peers)
                         for values, digits in ((cell.p50, 0), (cell.p99, 0), (cell.cpu, 2)))
        lines.append(f"| {' | '.join([size_name(size), MIXES[part][1], f'{connections} x {depth}', *rates, p50, p99, cpu])} |")
    return [*lines, ""]


def bytes_table(results: list[dict], parts: list[str], sizes: list[int]) -> list[str]:
    """Bytes of a request and of its answer, headers included."""
    lines = ["### Bytes on the wire", "", f"| documents | | {' | '.join(f'{name}: request, answer' for name in NAMES.values())} |",
             f"|---|---|{'---|' * len(NAMES)}"]
    for size, part in itertools.product(sizes, parts):
        row = [size_name(size), MIXES[part][1]]
        for peer in NAMES:
            found = [r for r in results if (r["part"], r["document_bytes"], r["peer"]) == (part, size, peer)]
            requests = sum(r["requests"] for r in found)
            row.append(", ".join(f"{sum(r[field] for r in found) / requests:.0f}" for field in ("sent_bytes", "received_bytes")) if found else "-")
        lines.append(f"| {' | '.join(row)} |")
    return [*lines, ""]
