"""The report of compare.py: results in, Markdown out."""

import statistics

import grid
from grid import spread, thousands


def tables(results: list[dict], records: int, scanned: int) -> list[str]:
    """Everything that was measured by the load generator; a part without results has no table."""
    lines = []
    if measured := [r for r in results if r["part"] in grid.MIXES and r["peer"] != "baseline"]:
        parts = [part for part in grid.MIXES if any(r["part"] == part for r in measured)]
        sizes = sorted({r["document_bytes"] for r in measured})
        cells = sorted({(r["connections"], r["in_flight"]) for r in measured})
        lines += grid.overview(measured, parts, sizes, cells) + grid.details(measured, parts, sizes, cells)
        lines += grid.bytes_table(measured, parts, sizes)
    lines += against_baseline([r for r in results if r["part"] in grid.MIXES])
    lines += memory([r for r in results if r["part"] == "memory"], records)
    lines += single([r for r in results if r["part"] == "batch"],
                    "Durable batches of 1,000 small documents (BATCH_WRITE and MSET), 4 connections x 2",
                    "300 k documents/s", "A batch is one atomic record.")
    lines += single([r for r in results if r["part"] == "scan"],
                    f"Full scan with a filter that matches nothing, {scanned:,} documents, one connection",
                    "1.5 M documents/s per core", "Redis has no such operation.")
    return lines + checks([r for r in results if r["part"] == "check"])


def against_baseline(results: list[dict]) -> list[str]:
    """The ratio of each cell's median rate to that of another build."""
    cells: dict[tuple[str, int, int, int], dict[str, list[dict]]] = {}
    for r in results:
        cells.setdefault((r["part"], r["document_bytes"], r["connections"], r["in_flight"]), {}).setdefault(r["peer"], []).append(r)
    rates = {cell: statistics.median(r["requests_per_second"] for r in runs["nexadb"])
             / statistics.median(r["requests_per_second"] for r in runs["baseline"]) for cell, runs in cells.items() if "baseline" in runs}
    if not rates:
        return []
    rows = [f"| {part} | {grid.size_name(size)} | {connections} x {depth} | {ratio:.2f} |" for (part, size, connections, depth), ratio in rates.items()]
    return ["### Operations per second over the baseline's", "", "| mix | documents | connections x in flight | ratio |", "|---|---|---|---|",
            *rows, "", f"Geometric mean: {statistics.geometric_mean(rates.values()):.2f}.", ""]


def memory(results: list[dict], records: int) -> list[str]:
    if not results:
        return []
    lines = [f"### Resident memory with {records:,} documents, after reads", "", f"| documents | {' | '.join(grid.NAMES.values())} |",
             f"|---|{'---|' * len(grid.NAMES)}"]
    for size in sorted({r["document_bytes"] for r in results}):
        values = [[r["resident_bytes"] >> 20 for r in results if (r["document_bytes"], r["peer"]) == (size, peer)] for peer in grid.NAMES]
        lines.append(f"| {grid.size_name(size)} | {' | '.join(f'{statistics.median(v):.0f} MiB' if v else '-' for v in values)} |")
    return [*lines, ""]


def single(results: list[dict], title: str, aim: str, note: str) -> list[str]:
    if not results:
        return []
    lines = [f"### {title}", "", "| server | documents/s, median (range) | server CPU us/document |", "|---|---|---|"]
    for name in dict.fromkeys(r["peer"] for r in results):
        runs = [r for r in results if r["peer"] == name]
        cpu = statistics.median(r["server_cpu_us_per_request"] * r["requests_per_second"] / r["documents_per_second"] for r in runs)
        lines.append(f"| {grid.NAMES[name]} | {spread([r['documents_per_second'] for r in runs])} | {cpu:.3f} |")
    return [*lines, "", f"Aim: {aim}. {note}", ""]


def checks(results: list[dict]) -> list[str]:
    if not results:
        return []
    lines = ["### Cross-check of the generator on Redis (64 connections)", "",
             "| in flight | operation | nexadb bench /s | redis-benchmark /s |", "|---|---|---|---|"]
    for r in results:
        lines.append(f"| {r['in_flight']} | {'GET' if r['mix'] == 'get' else 'SET'} | {thousands(r['requests_per_second'])} "
                     f"| {thousands(r['redis-benchmark'])} |")
    return [*lines, ""]
