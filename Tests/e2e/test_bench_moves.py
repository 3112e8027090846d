"""`make bench-moves` in its quick form."""
import sys

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_quick_benchmark_of_moves_measures_a_pause_without_errors(tmp_path):
    [result], _ = quick("moves", tmp_path)
    assert result["errors"] == 0 and result["longest"] > 0 and result["pause"] > 0
