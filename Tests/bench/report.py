"""The results of a run, and the Markdown that every report is made of."""

import statistics
from collections.abc import Iterable, Sequence
from typing import Any


class Results(list[dict[str, Any]]):
    """One flat record per measurement. Keyword arguments select records by their fields."""

    def where(self, **match: Any) -> "Results":
        return Results(row for row in self if all(row.get(name) == value for name, value in match.items()))

    def values(self, field: str, **match: Any) -> list[Any]:
        return [row[field] for row in self.where(**match) if row.get(field) is not None]

    def distinct(self, field: str, **match: Any) -> list[Any]:
        return list(dict.fromkeys(self.values(field, **match)))

    def groups(self, *fields: str) -> dict[tuple, "Results"]:
        """The records that have all these fields, by their values, in order of first appearance."""
        found: dict[tuple, Results] = {}
        for row in self:
            if row.keys() >= set(fields):
                found.setdefault(tuple(row[field] for field in fields), Results()).append(row)
        return found

    def median(self, field: str, **match: Any) -> float | None:
        values = self.values(field, **match)
        return statistics.median(values) if values else None

    def against(self, peer: str, field: str = "rate", **match: Any) -> float | None:
        """NexaDB's median over the peer's."""
        return divide(self.median(field, peer="NexaDB", **match), self.median(field, peer=peer, **match))

    def each(self, peers: Iterable[str], field: str, form: str = ",.0f") -> str:
        """The median of each peer, for a cell that several share."""
        return ", ".join(figure(self.median(field, peer=peer), form) for peer in peers)


def table(head: Sequence[str], rows: Iterable[Sequence[object]], title: str = "", note: str = "") -> list[str]:
    """The lines of a table, with a heading above and a note below; none if there are no rows."""
    body = [f"| {' | '.join(map(str, row))} |" for row in rows]
    lines = [f"| {' | '.join(head)} |", "|---" * len(head) + "|", *body, ""]
    return [*([f"### {title}", ""] if title else []), *lines, *([note, ""] if note else [])] if body else []


def divide(above: float | None, below: float | None) -> float | None:
    return above / below if above is not None and below else None


def figure(value: float | None, form: str = ",.0f") -> str:
    return "-" if value is None else format(value, form)


def number(value: float | None) -> str:
    """With at least three significant digits."""
    return figure(value, ",.0f" if not value or value >= 100 else ".1f" if value >= 10 else "#.3g")


def mebibytes(value: float | None) -> str:
    return number(divide(value, 1 << 20))


def thousands(value: float | None) -> str:
    return figure(value) if not value or value < 1e3 else f"{value / 1e6:.2f} M" if value >= 1e6 else f"{value / 1e3:.1f} k"


def spread(values: list[float]) -> str:
    """The median and the range."""
    median = thousands(statistics.median(values) if values else None)
    return f"{median} ({thousands(min(values))}-{thousands(max(values))})" if len(values) > 1 else median


def bold(value: float | None, form: str = ".2f") -> str:
    return "-" if value is None else f"**{value:{form}}**"


def ratio(value: float | None) -> str:
    """Bold where NexaDB is behind."""
    return bold(value) if value is not None and round(value, 2) < 1 else figure(value, ".2f")


def verdict(is_met: bool) -> str:
    return "met" if is_met else "**missed**"
