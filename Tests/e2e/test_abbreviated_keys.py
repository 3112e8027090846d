"""A sort decides most comparisons by 62 bits of a number or date. Values that differ only beyond those keep their order."""
import math
import random
from decimal import Decimal

import pytest
from msgpack import Timestamp

from rig import typed, wire

NUMBERS = [0, 0.0, -0.0, 5e-324, -5e-324, 1e300, math.inf, -math.inf, 2**64 - 1, 2**63, 2.0**63, -2**63, Decimal("1.5"), Decimal(1),
           *(sign * (base + step) for sign in (1, -1) for base in (1, 2**51, 2**53, 2**62) for step in range(5)),
           *(sign * (1 + step * 2.0**-52) for sign in (1, -1) for step in range(9)), 2.0**53, -2.0**53]
DATES = [Timestamp(seconds, nanoseconds) for seconds in (-2**42, -2**41, 1 - 2**41, -1, 0, 1, 2**41 - 1, 2**41) for nanoseconds in (0, 1, 999, 1000, 999_999_999)]


def rank(value: object) -> tuple:
    """Python compares integers, floats and decimals exactly."""
    if value is None or isinstance(value, str):
        return (0, 0) if value is None else (3, value)
    return (4, value.to_unix_nano()) if isinstance(value, Timestamp) else (1, 0) if value != value else (2, value)


@pytest.mark.parametrize("direction", [1, -1])
def test_near_and_equal_values_sort_exactly_across_runs(node, direction):
    rng = random.Random(direction)
    values = rng.choices([*NUMBERS, *DATES, math.nan, None, "a"], k=8000)
    documents = [{"_id": f"{at:08}", "v": typed.decimal(each) if isinstance(each, Decimal) else each, "w": -at} for at, each in enumerate(values)]
    name = "ascending" if direction > 0 else "descending"
    with node.wire(timeout=120) as link:
        link.connect()
        assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": documents}).type == wire.SUCCESS
        for sort, ties in (({"v": direction}, range(8000)), ({"v": direction, "w": 1}, range(7999, -1, -1))):
            expected = sorted(ties, key=lambda at: rank(values[at]), reverse=direction < 0)
            for kind, fields in ((wire.QUERY, {"sort": sort, "limit": 8000}), (wire.AGGREGATE, {"pipeline": [{"$sort": sort}]})):
                assert [-each["w"] for each in link.ask(kind, {"collection": name, **fields}).value["documents"]] == expected
