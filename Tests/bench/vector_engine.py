"""What `vectors.py` needs of an engine, and the search for the efforts around a target recall."""

import bisect
from collections.abc import Callable, Sequence

import cache
from vector_data import QUERIES, Data

Effort = int | float | str


def steps(least: int, most: int) -> list[int]:
    """Integers that grow by about a fifth each, so that interpolating between two is accurate."""
    return sorted({min(most, round(least * 2 ** (step / 4))) for step in range(80)})


def bracket(efforts: Sequence[Effort], recall: Callable[[Effort], float], target: float) -> list[Effort]:
    """The two adjacent efforts around the target; the least alone if it suffices, and the greatest
    alone if none does. Ascends in strides, because high efforts are slow to evaluate."""
    lower = 0
    for upper in [*range(0, len(efforts) - 1, 4), len(efforts) - 1]:
        if recall(efforts[upper]) >= target:
            first = bisect.bisect_left(efforts, target, lower, upper, key=recall)
            return list(efforts[max(0, first - 1):first + 1])
        lower = upper
    return [efforts[-1]]


class Engine:
    """An index over `dataset`. In every method `filter_name` is one of FILTERS, or None."""

    dataset: Data
    build_seconds: float
    byte_count: int
    #: Named series of ascending efforts. Each is measured, and the fastest counts.
    series: dict[str, Sequence[Effort]]
    has_filters = True
    #: The number of queries that recall is measured on, without and with a filter.
    checked = (QUERIES, 300)
    #: Recalls by setting. A peer's are saved with its index.
    recalls: dict[str, float]
    entry: cache.Entry | None = None

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        """The numbers of the vectors that each of the first `count` queries returns."""
        raise NotImplementedError

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float) -> float:
        """Queries a second, one at a time, taken in the given order."""
        raise NotImplementedError

    def use(self, entry: cache.Entry) -> None:
        self.entry, self.recalls = entry, entry.facts.setdefault("recalls", {})
        self.build_seconds, self.byte_count = entry.facts["build_seconds"], entry.facts["byte_count"]

    def recall(self, series: str, effort: Effort, filter_name: str | None) -> float:
        count = self.checked[filter_name is not None]
        key = f"{series}, {effort}, {filter_name}, {count}"
        if key not in self.recalls:
            self.recalls[key] = self.dataset.recall(self.found(series, effort, filter_name, count), filter_name)
            if self.entry:
                self.entry.save()
        return self.recalls[key]
