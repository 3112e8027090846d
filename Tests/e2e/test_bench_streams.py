"""`make bench-streams` in its quick form. Its generator checks that no event is lost."""
import sys

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


@pytest.mark.parametrize("peers", ["", pytest.param("mongodb", marks=pytest.mark.soak)])
def test_quick_benchmark_of_streams_fills_every_table(tmp_path, peers):
    results, report = quick("streams", tmp_path, "--peers", peers)
    rates, latencies = (results.where(part=part, peer="NexaDB") for part in ("throughput", "latency"))
    assert rates.values("subscribers") == latencies.values("subscribers") == [1, 20]
    assert all(row["events"] >= row["subscribers"] * row["batch_size"] for row in rates)
    assert all(0 < row["p50"] <= row["p99"] for row in latencies)
    assert results.values("per_connection") == [1000, 1] and report.count("### ") == 3
