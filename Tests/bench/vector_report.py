"""The tables of `vectors.py`."""

RECALLS = (0.95, 0.99)
#: What a filter matches, and the number that `part` is below.
FILTERS = {"10 %": 100, "1 %": 10, "0.1 %": 1}


def rate_at(points: list[dict], recall: float, load: str = "rate") -> str:
    """Queries a second at a recall, between the two efforts around it; if none reaches it, the best one with its recall."""
    for lower, upper in zip([None, *points], points, strict=False):
        if upper["recall"] >= recall:
            if lower is None:
                return f"{upper[load]:,.0f}"
            share = (recall - lower["recall"]) / (upper["recall"] - lower["recall"])
            return f"{lower[load] * (upper[load] / lower[load]) ** share:,.0f}"
    return f"({points[-1][load]:,.0f} at {points[-1]['recall']:.3f})" if points else ""


def table(head: list[str], rows: list[list[str]]) -> list[str]:
    return ["| " + " | ".join(head) + " |", "|---" * len(head) + "|", *("| " + " | ".join(row) + " |" for row in rows), ""]


def rates(own: dict, load: str) -> list[str]:
    return [*(rate_at(own["all"], recall, load) for recall in RECALLS), *(rate_at(own.get(part, []), RECALLS[0], load) for part in FILTERS)]


def tables(size: str, engines: dict[str, dict], upkeep: list[list[str]]) -> list[str]:
    rows = [[name, *rates(own, "rate"), f"{own['build_seconds']:.1f}", f"{own['bytes_each']:,.0f}"] for name, own in engines.items()]
    if "nexadb" in engines:
        rows.append(["nexadb, 50 vectors a request", *rates(engines["nexadb"], "batched"), "", ""])
    lines = table([size, *(f"recall {recall}" for recall in RECALLS), *(f"filter {part}" for part in FILTERS), "build, s", "bytes a vector"], rows)
    if "nexadb" in engines:
        lines += table(["effort", "recall", "1 connection", "16 connections", "50 vectors a request"],
                       [[point["effort"], f"{point['recall']:.3f}", *(f"{point[load]:,.0f}" for load in ("rate", "parallel", "batched"))]
                        for point in engines["nexadb"]["all"]])
    return lines + (table(["NexaDB, balanced", ""], upkeep) if upkeep else [])
