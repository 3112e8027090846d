#!/usr/bin/env python3
"""Draws the README's chart, headline.svg, from the tables of docs/reference/benchmarks.md.

Each dot is one workload's throughput ratio. `make bench-page` runs it;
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
#: For each row of the chart, the sections of the page and the pattern of their columns with ratios.
PEERS = {
    "MongoDB 7.0, by key": ("mixed", "times MongoDB"),
    "MongoDB 7.0, queries": ("cached", "(16 connections: )?times MongoDB"),
    "MongoDB 7.0, small cache": ("small-cache", "(16 connections: )?times MongoDB"),
    "PostgreSQL 15 (jsonb)": ("indexes", "(16 connections: )?times PostgreSQL"),
    "better of Redis and Valkey": ("key-value", r"\d+ x \d+"),
    "RocksDB, engine alone": ("engine", "times RocksDB"),
    "hnswlib and faiss": ("vectors", "times (hnswlib|faiss)"),
    "tantivy": ("text", "times tantivy"),
}


def rows(page: str, section: str) -> list[dict[str, str]]:
    """Returns the rows of the section's first table, keyed by column heading."""
    if not (found := re.search(rf"^<!-- {section} -->\n\n((?:\|.*\n)+)", page, re.M)):
        return []
    header, _, *body = ([cell.strip(" *") for cell in line.split("|")[1:-1]] for line in found[1].splitlines())
    return [dict(zip(header, cells, strict=True)) for cells in body]


def ratios(page: str) -> dict[str, list[float]]:
    """Returns NexaDB's throughput relative to each peer, one ratio per workload."""
    found = {title: [float(cell) for row in rows(page, section) if row.get("measure", "operations/s") == "operations/s"
                     for column, cell in row.items() if re.fullmatch(columns, column) and cell != "-"] for title, (section, columns) in PEERS.items()}
    return {title: values for title, values in found.items() if values}


def x(ratio: float) -> float:
    """A ratio beyond the axis is drawn at its end."""
    return LEFT + (WIDTH - LEFT - RIGHT) * math.log(min(max(ratio, TICKS[0]), TICKS[-1]) / TICKS[0], TICKS[-1] / TICKS[0])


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
