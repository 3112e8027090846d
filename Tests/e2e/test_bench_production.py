"""The production parts of `make bench`, and `make bench-soak`, in their quick forms; and their verdicts."""
import json
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from rig.node import BINARY, ROOT, environment


def quick(script, output, *arguments):
    command = [sys.executable, str(ROOT / "Tests/bench" / script), "--quick", "--nexadb", str(BINARY), "--output", str(output), *arguments]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=240, env=environment())
    assert ran.returncode == 0, ran.stdout + ran.stderr[-3000:]
    assert not list(output.glob("data-*")), "the scratch data is removed"
    return ran.stdout


@pytest.fixture
def bench(monkeypatch):
    """Imports a module of Tests/bench."""
    monkeypatch.syspath_prepend(ROOT / "Tests/bench")
    return __import__


def test_quick_production_parts_report_each_ratio(tmp_path):
    report = quick("compare.py", tmp_path, "--only", "mongodb,ingest,beyond,queue,space", "--baseline", str(BINARY))
    results = json.loads((tmp_path / "compare.json").read_text())["production"]
    assert len([r for r in results if (r["part"], r["peer"]) == ("mongodb", "NexaDB") and r.get("rate")]) == 23
    assert "times MongoDB" in report or "MongoDB is skipped" in report
    assert "scattered documents against the baseline" in report or "no memory control group can be created" in report
    for target in ("queue: rate of the last tenth", "tables within a minute", "ingest without indexes", "ingest with 3 indexes"):
        assert f"| {target}" in report
    # 30 survivors of 1 KB.
    assert 30_000 < next(r["live"] for r in results if r["part"] == "space") < 60_000


def test_quick_deployed_case_delays_writes_and_draws_a_chart(tmp_path):
    report = quick("compare.py", tmp_path, "--only", "deployed")
    assert "NexaDB `majority`" in report
    assert "| MongoDB" in report or "MongoDB is skipped" in report
    head, _, *rows = ([cell.strip() for cell in line.split("|")] for line in report[report.index("| server | offered"):].splitlines() if "|" in line)
    # A delayed sync and a round trip to a follower.
    assert len(rows) >= 2 and all(float(row[head.index("write p50")].replace(",", "")) >= 2.5 for row in rows)
    assert any((element.text or "").startswith("NexaDB") for element in ElementTree.parse(tmp_path / "deployed.svg").iter())


@pytest.mark.parametrize("limit, stalled, found", [(5000, None, 4757), (5000, 1000, 4757), (200, None, 177), (10, None, None)])
def test_the_sweep_finds_the_highest_rate_within_the_latency_target(bench, limit, stalled, found):
    report = bench("deployed_report")

    def measure(rate):
        return report.Step(rate, rate, min(rate, 2 * limit), 1, 500 if rate > limit or rate == stalled else 10, *[0] * 7)

    best = report.best(bench("deployed").sweep(measure))
    assert (best and round(best.rate)) == found


def test_quick_mixed_loads_all_make_progress(tmp_path):
    rows = [line.split("|") for line in quick("mixed.py", tmp_path).splitlines() if "| NexaDB |" in line]
    assert len(rows) == 12 and all(row[5].strip() != "0" and row[7].strip() != "0" for row in rows)


def test_quick_shapes_all_return_rows(tmp_path):
    report = quick("compare.py", tmp_path, "--only", "shapes")
    head, _, *rows = ([cell.strip() for cell in line.split("|")] for line in report.splitlines() if line.startswith("|"))
    assert len(rows) >= 50
    assert [row for row in rows if row[head.index("rows")] == "0" or float(row[head.index("NexaDB, ms")].replace(",", "")) <= 0] == []


def test_a_shape_is_slower_by_the_median_of_its_paired_ratios(bench):
    def row(ours, theirs):
        return bench("shapes").Row(None, 1, {"NexaDB": ours, "MongoDB": theirs}, {})

    assert (row([1, 2, 40], [2, 4, 4]).ratio, row([1, 2, 40], [2, 4, 4]).is_slower) == (2, False)
    assert row([4, 4, 1], [3, 3, 9]).is_slower
    # A server that exceeds the time limit has no times.
    assert row([], [1]).is_slower and not row([1], []).is_slower


def test_quick_soak_verifies_results_and_draws_a_chart(tmp_path):
    assert "all results and the final contents are correct" in quick("soak.py", tmp_path)
    assert sum(sample["requests"] for sample in json.loads((tmp_path / "soak.json").read_text())["samples"]) > 0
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
def test_soak_compares_the_last_sixth_with_the_first_after_the_warm_up(bench, last, worse):
    steady = {"seconds": 1, "requests": 100, "latencies": [[1000, 100]], "disk": 100, "resident": 100, "is_warm_up": False}
    samples = [steady | {"is_warm_up": True, "disk": 1}, *[steady] * 5, steady | last]
    assert bench("soak_report").degraded(samples) == worse


@pytest.mark.parametrize("membership, mount, limit", [
    ("4:memory:/user/shell\n0::/\n", "memory", "memory.limit_in_bytes"),
    ("0::/user/shell\n", "", "memory.max"),
])
def test_memory_groups_of_both_versions(bench, tmp_path, membership, mount, limit):
    groups = bench("memory_group")
    expected = [tmp_path / mount / "user/shell", tmp_path / mount / "user", tmp_path / mount]
    for group in expected:
        group.mkdir(parents=True, exist_ok=True)
        (group / "cgroup.procs").touch()
    assert groups.parents(membership, tmp_path) == expected
    with pytest.raises(OSError, match="memory controller is not enabled"):
        groups.set_limit(expected[0], 4096)
    (expected[0] / limit).touch()
    groups.set_limit(expected[0], 4096)
    assert (expected[0] / limit).read_text() == "4096"
