"""Compares counts and formats the results. No I/O."""

from collections.abc import Mapping

from .callgrind import METRICS

#: Per request, by metric.
Counts = dict[str, float]

CHANGE_MAX = 0.03
#: A smaller difference per request is no change, whatever the ratio: near zero, one event in a
#: round would exceed any percentage.
DIFFERENCE_MIN = 0.02


def direction(before: float, after: float) -> int:
    """1 for a regression, -1 for an improvement, otherwise 0."""
    if abs(after - before) <= max(DIFFERENCE_MIN, CHANGE_MAX * before):
        return 0
    return 1 if after > before else -1


def regressions(before: Mapping[str, Counts], after: Mapping[str, Counts]) -> list[str]:
    """Also reports a READ that allocates, whatever the baseline says."""
    found = [
        f"{name}: {metric} rose from {before[name][metric]:,.2f} to {counts[metric]:,.2f}"
        for name, counts in after.items() if name in before
        for metric in METRICS if direction(before[name][metric], counts[metric]) > 0
    ]
    return found + [
        f"{name}: a READ from memory must not allocate"
        for name, counts in after.items()
        if name.startswith(("read-", "http-read")) and name != "read-uncached" and direction(0, counts["allocations"])
    ]


def cell(metric: str, before: float | None, after: float) -> str:
    text = f"{after:,.0f}" if metric == "instructions" else f"{after:,.2f}"
    if before is None:
        return text
    change = f"{after / before - 1:+.1%}" if before > DIFFERENCE_MIN else f"{after - before:+.2f}"
    return f"{text} ({change}){('', ' WORSE', ' better')[direction(before, after)]}"


def table(before: Mapping[str, Counts], after: Mapping[str, Counts]) -> str:
    rows = [["workload", *(metric.replace("_", " ") for metric in METRICS)]]
    for name, counts in after.items():
        rows.append([name, *(cell(metric, before.get(name, {}).get(metric), counts[metric]) for metric in METRICS)])
    return aligned(rows)


def aligned(rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join("   ".join(map(str.ljust, row, widths)).rstrip() for row in rows)


def by_function(before: Mapping[str, float], after: Mapping[str, float], limit: int) -> list[str]:
    """The functions whose counts differ most, as lines of difference, count and name."""
    differences = {name: after.get(name, 0) - before.get(name, 0) for name in sorted({*before, *after})}
    largest = sorted(differences, key=lambda name: -abs(differences[name]))[:limit]
    return [
        f"{f'{differences[name]:+12,.2f}' if before else ''}{after.get(name, 0):14,.2f}  {name}"
        for name in largest if abs(differences[name]) >= 0.005
    ]
