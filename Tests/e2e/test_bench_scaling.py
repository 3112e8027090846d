"""`make bench-scaling` in its quick form: it measures nothing, and shows that it works from end to end."""
import sys

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_the_quick_run_flags_nothing(tmp_path):
    names = ["sort", "$lookup with index", "delete by filter"]
    results, _ = quick("scaling", tmp_path, "--only", ",".join(names))
    assert [each["operator"] for each in results] == names
    assert all(each["large"]["seconds"] > 0 and each["large"]["resident_bytes"] > 0 and each["large"]["error"] is None for each in results)
