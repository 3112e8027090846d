"""The tables of `text_search.py`."""

import statistics

from markdown_table import table

TITLES = {"nexadb": "NexaDB", "tantivy": "tantivy", "postgres": "PostgreSQL", "mongodb": "MongoDB"}
#: The peers on each set of queries, and the aim for NexaDB's ratio to the fastest of them.
SETS = {"library": (("tantivy",), 0.7), "servers": (("postgres", "mongodb"), 3)}


def figure(rate: float) -> str:
    return f"{rate:,.0f}" if rate >= 100 else f"{rate:.1f}"


def comparison(title: str, result: dict, name: str) -> list[str]:
    rates, (peers, aim) = result["rates"][name], SETS[name]
    peers = [peer for peer in peers if peer in rates]
    has_ratio = "nexadb" in rates and bool(peers)
    overlaps = result["overlaps"] if name == "library" else {}
    rows = []
    for kind in next(iter(rates.values()), {}):
        medians = {engine: statistics.median(own[kind]) for engine, own in rates.items()}
        ratio = [f"**{medians['nexadb'] / max(medians[peer] for peer in peers):,.2f}**"] if has_ratio else []
        rows.append([kind, *map(figure, medians.values()), *ratio, *([f"{overlaps[kind]:.2f}"] if overlaps else [])])
    head = [f"{title}, {result['queries'][name]} queries a class", *(TITLES[engine] for engine in rates)]
    if has_ratio:
        head.append(f"ratio{' to the faster' if len(peers) > 1 else ''} (aim {aim})")
    return table([*head, *(["overlap of the top 10"] if overlaps else [])], rows)


def tables(title: str, result: dict) -> list[str]:
    sizes = [[TITLES[name], f"{own['build_seconds']:.1f}", f"{own['bytes'] / 2**20:,.1f}"] for name, own in result["indexes"].items()]
    return [*comparison(title, result, "library"), *comparison(title, result, "servers"),
            *table([f"{title}, {result['text_bytes'] / 2**20:,.0f} MiB of text", "build, s", "index, MiB"], sizes)]
