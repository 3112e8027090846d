"""`make bench-transactions` in its quick form. It checks the totals of each server itself."""
import sys

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


@pytest.mark.parametrize("peers", ["", pytest.param("mongodb,postgres", marks=pytest.mark.soak)])
def test_quick_benchmark_of_transactions_runs_every_load(tmp_path, peers):
    results, _ = quick("transactions", tmp_path, "--clients", 4, "--peers", peers)
    rates = results.values("rate", peer="NexaDB")
    assert len(rates) == len(results.distinct("load")) == 8 and min(rates) > 0
