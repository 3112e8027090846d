"""A `datetime` with nanoseconds, as Go, Java and Rust write them."""

from __future__ import annotations

from datetime import datetime
from typing import Any, SupportsIndex


class PreciseDateTime(datetime):
    """A stored timestamp with more than six fractional digits. Writing it, or filtering by it, uses all nine.

    In comparisons and arithmetic it is a plain `datetime`, and their results have no nanoseconds.
    """

    #: The nanoseconds beyond `microsecond`, from 0 to 999, as in `pandas.Timestamp`.
    nanosecond: int = 0

    @classmethod
    def of(cls, moment: datetime, nanosecond: int) -> PreciseDateTime:
        """Returns `moment` with `nanosecond` more nanoseconds."""
        if not 0 <= nanosecond < 1000:
            raise ValueError(f"nanosecond must be in 0..999, not {nanosecond}")
        precise = cls.combine(moment.date(), moment.timetz())
        precise.nanosecond = nanosecond
        return precise

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return (*super().__reduce_ex__(protocol), {"nanosecond": self.nanosecond})

    def __repr__(self) -> str:
        return f"{super().__repr__()[:-1]}, nanosecond={self.nanosecond})"
