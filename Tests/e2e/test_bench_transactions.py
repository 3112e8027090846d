"""`make bench-transactions` in its quick form. It checks the totals of each server itself."""
import json
import subprocess
import sys

import pytest

from rig.node import BINARY, ROOT, environment


@pytest.mark.parametrize("peers", ["", pytest.param("mongodb,postgres", marks=pytest.mark.soak)])
def test_quick_benchmark_of_transactions_runs_every_load(tmp_path, peers):
    command = [sys.executable, str(ROOT / "Tests/bench/transactions.py"), "--quick", "--clients", "4", "--peers", peers, "--nexadb", str(BINARY),
               "--output", str(tmp_path)]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=240, env=environment())
    assert ran.returncode == 0, ran.stderr[-3000:]
    results = json.loads((tmp_path / "transactions.json").read_text())
    assert len(results) == 8 and all(row["NexaDB"]["rate"] > 0 for row in results.values())
