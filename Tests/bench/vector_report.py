"""The tables of `vectors.py`."""

import statistics

from report import table
from vector_data import FILTERS

#: The columns: a filter or None, the target recall, and the aim for the ratio to the best peer.
COLUMNS = {"recall 0.95": (None, 0.95, 1.5), "recall 0.99": (None, 0.99, 1.2), **{f"filter {name}": (name, 0.95, 1.0) for name in FILTERS}}
NODES = ("nexadb", "baseline")
#: The row of the same searches as `nexadb`, returning whole documents instead of ids and scores.
DOCUMENTS = "nexadb with documents"
BYTES_AIM, REPLACEMENT_AIM = 0.25, 0.5


def interpolated(points: list[dict], target: float) -> float:
    """The median over the rounds of the rate at the target. The logarithm of the rate is taken as
    linear in the recall between two points; a single point counts as it is."""
    lower, upper = points[0], points[-1]
    share = (target - lower["recall"]) / (upper["recall"] - lower["recall"]) if len(points) > 1 else 0
    return statistics.median(low * (high / low) ** share for low, high in zip(lower["rates"], upper["rates"], strict=True))


def cell(brackets: list[list[dict]], target: float) -> tuple[float | None, str]:
    """The rate of the fastest series and its text. A missed target has a text only."""
    if not brackets:
        return None, ""
    if (last := brackets[0][-1])["recall"] < target:
        return None, f"({statistics.median(last['rates']):,.0f} at {last['recall']:.3f})"
    rate = max(interpolated(points, target) for points in brackets)
    return rate, f"{rate:,.0f}"


def comparison(title: str, engines: dict[str, dict]) -> list[str]:
    cells = {name: {column: cell(own["columns"].get(column, []), COLUMNS[column][1]) for column in COLUMNS} for name, own in engines.items()}
    rows = [[name, *(text for _, text in cells[name].values()), f"{own['build_seconds']:.1f}", f"{own['bytes_each']:,.0f}"]
            for name, own in engines.items()]

    def ratios(others: list[str], row: str = "nexadb") -> list[str]:
        best = {column: max(cells[name][column][0] or 0 for name in others) for column in COLUMNS}
        return [f"**{own / best[column]:.2f}**" if own and best[column] else "" for column, (own, _) in cells[row].items()]

    if "nexadb" in engines and (peers := [name for name in engines if name not in (*NODES, DOCUMENTS)]):
        size = f"**{engines['nexadb']['bytes_each'] / engines['hnswlib']['bytes_each']:.2f}** of hnswlib" if "hnswlib" in engines else ""
        rows.append(["nexadb / best peer", *ratios(peers), "", size])
        rows.append([f"{DOCUMENTS} / best peer", *ratios(peers, DOCUMENTS), "", ""])
        rows.append(["aim", *(f"{aim}" for _, _, aim in COLUMNS.values()), "", f"at most {BYTES_AIM}" if size else ""])
    if "nexadb" in engines and "baseline" in engines:
        rows.append(["nexadb / baseline", *ratios(["baseline"]), "", ""])
    return table([title, *COLUMNS, "build, s", "bytes a vector"], rows)


def replacement_row(name: str, run: dict) -> list[str]:
    return [f"{name}, {'paced' if run['pace'] else 'unpaced'}", f"{run['updates']:,.0f}", f"{run['steady']:,.0f}",
            *(f"{run[phase]:,.0f} ({run[phase] / run['steady']:.2f})" for phase in ("during", "after", "worst", "rested")), f"{run['recall']:.3f}"]


def tables(title: str, engines: dict[str, dict]) -> list[str]:
    levels = [[f"{name}, `{level}`", f"{own['recall']:.3f}", *(f"{statistics.median(own[load]):,.0f}" for load in ("single", "parallel", "batched"))]
              for name, engine in engines.items() for level, own in engine.get("levels", {}).items()]
    replacements = [replacement_row(name, run) for name, engine in engines.items() for run in engine.get("replacements", [])]
    restarts = [[f"{name}, {what}", text] for name, engine in engines.items() for what, text in engine.get("restart", {}).items()]
    return [*comparison(title, engines),
            *table(["effort", "recall", "1 connection", "16 connections", "50 vectors a request"], levels),
            *table([f"replacing half (share of steady; aim {REPLACEMENT_AIM})", "updates/s", "steady", "during", "right after", "worst sample",
                    "at rest", "recall at rest"], replacements),
            *table(["memory and restart", ""], restarts)]
