"""`make bench-tenants` in its quick form. Its floods stop at any error of the node."""
import sys

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_quick_benchmark_of_tenants_fills_every_table(tmp_path):
    results, report = quick("tenants", tmp_path)
    floods = results.where(part="floods")
    assert floods.values("connections") == [1, 4] * 5 and all(row["all"] > 0 for row in floods)
    assert results.distinct("search") == ["text", "vector", "hybrid"] and report.count("### ") == 3
