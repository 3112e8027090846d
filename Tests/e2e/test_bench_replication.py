"""`make bench-replication` in its quick form: it measures nothing, and shows that the comparison works from end to end."""
import sys

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402


def test_quick_comparison_of_replication_drives_both_peers(tmp_path):
    results, report = quick("replication", tmp_path, "--only", "lag,sync,cost,reads", "--peers", "nexadb,redis")
    assert {(r["part"], r["peer"]) for r in results} >= {(part, peer) for part in ("lag", "sync", "cost", "reads")
                                                          for peer in ("NexaDB", "Redis")}
    assert all(r["samples"] > 0 and r["p50"] > 0 for r in results if r["part"] == "lag")
    assert all(r["rate"] > 0 for r in results if r["part"] in ("sync", "reads"))
    assert {r["nodes"] for r in results if r["part"] == "reads"} == {1, 2, 3}
    assert "| follower / leader |" in report


def test_quick_comparison_of_write_concerns_prints_a_ratio_for_each_load(tmp_path):
    results, report = quick("replication", tmp_path, "--only", "concern", "--peers", "nexadb")
    assert [r["concern"] for r in results] == ["default", "w: 1"] * 3 and all(r["rate"] > 0 for r in results)
    for default, one in zip(results[::2], results[1::2], strict=True):
        row = next(line for line in report.splitlines() if line.startswith(f"| {default['load']} |"))
        assert f"**{default['rate'] / one['rate']:.2f}**" in row


def test_quick_full_copy_is_one(tmp_path):
    results, _ = quick("replication", tmp_path, "--only", "copy", "--peers", "nexadb")
    assert [r["peer"] for r in results] == ["NexaDB"] and results[0]["transfer"] > 0
