"""`make bench-moves` and `make bench-clusters` in their quick form."""
import sys

import pytest

from rig.node import ROOT
from rig.thirdparty import ETCD

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_quick_benchmark_of_moves_measures_a_pause_without_errors(tmp_path):
    [result], _ = quick("moves", tmp_path)
    assert result["errors"] == 0 and result["longest"] > 0 and result["pause"] > 0


@pytest.mark.skipif(not ETCD, reason="no etcd")
def test_quick_benchmark_of_clusters_writes_to_one_and_to_four(tmp_path):
    results, _ = quick("clusters", tmp_path)
    assert sorted(each["clusters"] for each in results if each.get("rate")) == [1, 4]
