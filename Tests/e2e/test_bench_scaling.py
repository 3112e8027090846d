"""`make bench-scaling`, `bench-growth` and `bench-values` in their quick forms."""
import sys

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_the_quick_run_flags_nothing(tmp_path):
    names = ["sort", "$lookup with index", "delete by filter"]
    results, _ = quick("scaling", tmp_path, "--only", ",".join(names))
    assert [each["operator"] for each in results] == names
    assert all(each["large"]["seconds"] > 0 and each["large"]["resident_bytes"] > 0 and each["large"]["error"] is None for each in results)


def test_the_quick_growth_run_loads_every_tenth_and_adds_a_follower(tmp_path):
    results, report = quick("growth", tmp_path)
    assert [each["tenth"] for each in results.where(documents=100_000)] == [*range(1, 11), 0]
    assert "until the follower is current" in report


def test_the_quick_run_of_large_documents_accounts_for_the_wal(tmp_path):
    results, _ = quick("values", tmp_path)
    assert len(results) == 6 and all(0.9 < each["WAL"] < 1.2 for each in results)


def test_the_quick_run_of_replicas_ships_each_write_to_all_of_them(tmp_path):
    results, _ = quick("replicas", tmp_path)
    one, six = (results.median("sent", part="writes", replicas=count) for count in (1, 6))
    assert 4 < six / one < 8 and len(results.where(part="reads")) == 2
