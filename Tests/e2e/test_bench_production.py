"""The production parts of `make bench`, and `make bench-soak`, in their quick forms; and their verdicts."""
import sys
from xml.etree import ElementTree

import pytest

from rig.node import BINARY, ROOT

sys.path.append(str(ROOT / "Tests/bench"))
import deployed  # noqa: E402
import deployed_report  # noqa: E402
import memory_group  # noqa: E402
import shapes  # noqa: E402
import soak_report  # noqa: E402
from smoke import quick  # noqa: E402


def test_quick_production_parts_report_each_ratio(tmp_path):
    results, report = quick("compare", tmp_path, "--only", "mongodb,ingest,beyond,queue,space", "--baseline", BINARY)
    assert len([*filter(None, results.values("rate", part="mongodb", peer="NexaDB"))]) == 23
    assert "times MongoDB" in report or "MongoDB is skipped" in report
    assert "scattered documents against the baseline" in report or "no memory control group can be created" in report
    for target in ("queue: rate of the last tenth", "tables within a minute", "ingest without indexes", "ingest with 3 indexes"):
        assert f"| {target}" in report
    # 30 survivors of 1 KB.
    assert 30_000 < next(r["live"] for r in results if r["part"] == "space") < 60_000


def test_quick_deployed_case_delays_writes_and_draws_a_chart(tmp_path):
    _, report = quick("compare", tmp_path, "--only", "deployed")
    assert "NexaDB `majority`" in report
    assert "| MongoDB" in report or "MongoDB is skipped" in report
    head, _, *rows = ([cell.strip() for cell in line.split("|")] for line in report[report.index("| server | offered"):].splitlines() if "|" in line)
    # A delayed sync and a round trip to a follower.
    assert len(rows) >= 2 and all(float(row[head.index("write p50")].replace(",", "")) >= 2.5 for row in rows)
    assert any((element.text or "").startswith("NexaDB") for element in ElementTree.parse(tmp_path / "deployed.svg").iter())


@pytest.mark.parametrize("limit, stalled, found", [(5000, None, 4757), (5000, 1000, 4757), (200, None, 177), (10, None, None)])
def test_the_sweep_finds_the_highest_rate_within_the_latency_target(limit, stalled, found):
    def measure(rate):
        return deployed_report.Step(rate, rate, min(rate, 2 * limit), 1, 500 if rate > limit or rate == stalled else 10, *[0] * 7)

    best = deployed_report.best(deployed.sweep(measure))
    assert (best and round(best.rate)) == found


def test_the_rate_at_the_latency_target_is_interpolated():
    assert deployed_report.rate_at_target([(100, 5), (1000, 10), (4000, 40)]) == pytest.approx(2000)
    assert deployed_report.rate_at_target([(100, 5), (1000, 10)]) is None


def test_quick_mixed_loads_all_make_progress(tmp_path):
    rows = [line.split("|") for line in quick("mixed", tmp_path)[1].splitlines() if "| NexaDB |" in line]
    assert len(rows) == 12 and all(row[5].strip() != "0" and row[7].strip() != "0" for row in rows)


@pytest.mark.parametrize("name, arguments, row", [
    ("backups", ["--mixes", "update"], "| WAL replay |"),
    ("import", ["--peers", "none"], "| nexadb import, MessagePack |"),
    ("stages", [], "| $merge: updates |"),
    ("tracing", ["--mixes", "get"], "| get | log and traces |"),
])
def test_quick_runs_report_their_last_row(tmp_path, name, arguments, row):
    assert row in quick(name, tmp_path, *arguments)[1]


def test_quick_shapes_all_return_rows(tmp_path):
    _, report = quick("compare", tmp_path, "--only", "shapes")
    head, _, *rows = ([cell.strip() for cell in line.split("|")] for line in report.splitlines() if line.startswith("|"))
    assert len(rows) >= 50
    assert [row for row in rows if row[head.index("rows")] == "0" or float(row[head.index("NexaDB, ms")].replace(",", "")) <= 0] == []


def test_a_shape_is_slower_by_the_median_of_its_paired_ratios():
    def row(ours, theirs):
        return shapes.Row(None, 1, {"NexaDB": ours, "MongoDB": theirs}, {})

    assert (row([1, 2, 40], [2, 4, 4]).ratio, row([1, 2, 40], [2, 4, 4]).is_slower) == (2, False)
    assert row([4, 4, 1], [3, 3, 9]).is_slower
    # A server that exceeds the time limit has no times.
    assert row([], [1]).is_slower and not row([1], []).is_slower


def test_quick_soak_verifies_results_and_draws_a_chart(tmp_path):
    samples, report = quick("soak", tmp_path)
    assert "all results and the final contents are correct" in report
    assert sum(samples.values("requests")) > 0
    texts = {element.text for element in ElementTree.parse(tmp_path / "soak.svg").iter()}
    assert {"rate, requests/s", "p99, ms", "resident memory, MiB", "disk, MiB"} <= texts


@pytest.mark.parametrize("last, worse", [
    ({"requests": 91, "latencies": [[500, 98], [1090, 2]], "disk": 109, "resident": 500}, []),
    ({"requests": 200, "latencies": [[500, 99], [9000, 1]], "disk": 50}, []),
    ({"requests": 89}, ["rate"]),
    ({"latencies": [[500, 98], [1110, 2]]}, ["p99"]),
    ({"disk": 111}, ["disk"]),
    ({"requests": 0, "latencies": []}, ["rate", "p99"]),
])
def test_soak_compares_the_last_sixth_with_the_first_after_the_warm_up(last, worse):
    steady = {"seconds": 1, "requests": 100, "latencies": [[1000, 100]], "disk": 100, "resident": 100, "is_warm_up": False}
    samples = [steady | {"is_warm_up": True, "disk": 1}, *[steady] * 5, steady | last]
    assert soak_report.degraded(samples) == worse


@pytest.mark.parametrize("membership, mount, limit", [
    ("4:memory:/user/shell\n0::/\n", "memory", "memory.limit_in_bytes"),
    ("0::/user/shell\n", "", "memory.max"),
])
def test_memory_groups_of_both_versions(tmp_path, membership, mount, limit):
    expected = [tmp_path / mount / "user/shell", tmp_path / mount / "user", tmp_path / mount]
    for group in expected:
        group.mkdir(parents=True, exist_ok=True)
        (group / "cgroup.procs").touch()
    assert memory_group.parents(membership, tmp_path) == expected
    with pytest.raises(OSError, match="memory controller is not enabled"):
        memory_group.set_limit(expected[0], 4096)
    (expected[0] / limit).touch()
    memory_group.set_limit(expected[0], 4096)
    assert (expected[0] / limit).read_text() == "4096"
