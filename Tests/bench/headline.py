#!/usr/bin/env python3
"""Draws the README's chart, headline.svg, from the tables of docs/reference/benchmarks.md.

Each dot is one workload's throughput ratio. Run it after changing those tables;
Tests/e2e/test_readme.py fails while the chart is stale.
"""

import math
import re
from pathlib import Path

from chart import GRID, LINE, MEAN, MUTED, TEXT, WIDTH, polyline, svg, text

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/benchmarks.md"
CHART = PAGE.with_name("headline.svg")
LEFT, RIGHT, TOP, ROW_HEIGHT = 210, 30, 56, 54
TICKS = (0.5, 1, 2, 5, 10, 20, 40)


def rows(page: str, column: str) -> list[dict[str, str]]:
    """Returns the rows of the one table that has this column, keyed by column heading."""
    tables = [[[cell.strip(" *") for cell in line.split("|")[1:-1]] for line in table.splitlines()]
              for table in re.findall(r"(?:^\|.*\n)+", page, re.M)]
    (header, _, *body), = (table for table in tables if column in table[0])
    return [dict(zip(header, cells, strict=True)) for cells in body]


def numbers(cell: str) -> list[float]:
    """Returns the figures of a cell such as `49,800; 8,510`."""
    return [float(figure.replace(",", "")) for figure in cell.split(";")]


def ratios(page: str) -> dict[str, list[float]]:
    """Returns NexaDB's throughput relative to each peer, one ratio per workload."""
    mongodb, postgresql = "times MongoDB", "times PostgreSQL"
    by_key = [numbers(row["requests/s"]) for row in rows(page, "beside")]
    return {
        "MongoDB 7.0, by key": [ours / theirs for ours, theirs in by_key],
        "MongoDB 7.0, small cache": [float(row[mongodb]) for row in rows(page, mongodb)],
        "PostgreSQL 15 (jsonb)": [ratio for row in rows(page, postgresql) for ratio in numbers(row[postgresql])],
        "better of Redis and Valkey": [float(cell) for row in rows(page, "64 x 16") if row["measure"] == "operations/s"
                                       for column, cell in row.items() if " x " in column],
    }


def x(ratio: float) -> float:
    return LEFT + (WIDTH - LEFT - RIGHT) * math.log(ratio / TICKS[0], TICKS[-1] / TICKS[0])


def chart(peers: dict[str, list[float]]) -> str:
    """Returns an SVG strip plot."""
    bottom = TOP + len(peers) * ROW_HEIGHT
    title = "NexaDB's throughput relative to each peer"
    parts = [text(20, 24, title, style='font-size="14" font-weight="bold"'),
             text(20, 42, "One dot per workload, logarithmic scale. Left of the dark line, NexaDB is slower.", style=MUTED)]
    for tick in TICKS:
        parts += [polyline([(x(tick), TOP), (x(tick), bottom)], TEXT if tick == 1 else GRID, 1),
                  text(x(tick), bottom + 18, f"{tick:g}x", "middle")]
    for index, (peer, values) in enumerate(peers.items()):
        middle = TOP + (index + 0.5) * ROW_HEIGHT
        parts += [text(20, middle - 2, peer, style='font-weight="bold"'), text(20, middle + 14, f"{len(values)} workloads", style=MUTED)]
        # Neighbours are staggered so that equal ratios stay visible.
        parts += [f'<circle cx="{x(value):.1f}" cy="{middle + (rank % 3 - 1) * 10:.1f}" r="4" fill="{LINE if value >= 1 else MEAN}"/>'
                  for rank, value in enumerate(sorted(values))]
    return svg(title, bottom + 30, parts)


if __name__ == "__main__":
    CHART.write_text(chart(ratios(PAGE.read_text())))
