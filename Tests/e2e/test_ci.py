"""How CI chooses its tests, and what it does at the end of its budget."""
import random
import re
import subprocess
import sys
import time
from collections import Counter
from fnmatch import filter as matching

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/scripts"))
import ci  # noqa: E402
import ci_plan  # noqa: E402
import results  # noqa: E402
import selection  # noqa: E402
import stage_runner  # noqa: E402
import stage_table as stages  # noqa: E402
from ci_plan import Commit  # noqa: E402

#: What two cores have after a `make test` of 22 minutes, if tests take twice as long as recorded.
SLOW_BUDGET = 27 * 60 * 3 * ci.UTILIZATION / 2
in_git = pytest.mark.skipif(not (ROOT / ".git").exists(), reason="not a git checkout")


def chosen(scores, number, budget=SLOW_BUDGET):
    return ci_plan.fit(ci_plan.prioritize(ci.JOBS, scores, number), ci.NEEDS, ci.read_costs(), budget)


@pytest.mark.parametrize("first", range(3))
def test_three_runs_cover_every_job_whatever_changed(first, rng):
    scores = Counter({job: rng.randrange(1, 2000) for job in ci.JOBS})
    assert {job for number in range(first, first + 3) for job in chosen(scores, number)} == set(ci.JOBS)


def test_all_jobs_together_are_test_rest():
    assert {stage.name for stage in ci.to_stages(ci.JOBS)} == {"build", *(stage.name for stage in stages.REST)}


def test_without_time_only_the_mandatory_checks_run():
    assert sorted(chosen(Counter(), 0, budget=-1)) == ["freed-arrays", "lint", "released-manual"]


def test_a_shared_build_is_paid_for_once():
    costs = {"a": 2, "b": 9, "c": 3, "d": 1, "build": 5}
    assert ci_plan.fit("abcd", {"a": ["build"], "c": ["build"]}, costs, 10) == ["a", "c"]


@pytest.mark.parametrize("seed", range(20))
def test_pushes_of_any_size_skip_no_share(seed):
    rng, history, now = random.Random(seed), [], 10**9
    for _ in range(30):
        before, pause = ci_plan.run_number(history), rng.choice([600, 3000, 4 * 3600, 10**6])
        times = sorted(now + pause + rng.randrange(3 * 3600) for _ in range(rng.randrange(1, 40)))
        history += [Commit(each, (str(each),)) for each in times]
        now = times[-1]
        assert ci_plan.run_number(history) - before in ((1,) if pause > 3 * 3600 else (0, 1))
        assert ci_plan.recent_paths(history) >= set(map(str, times))


def test_a_test_that_once_changed_with_a_file_is_touched_by_it():
    history = [Commit(1, ("a.swift", "one")), Commit(2, ("b.swift", "two"))]
    assert set(ci_plan.relevance({"one", "two", "three"}, {"a.swift", "three"}, {}, history)) == {"one", "three"}


def test_a_module_of_the_rig_touches_its_importers():
    touched = ci.with_importers(["Tests/e2e/rig/s3/__init__.py"])
    assert "Tests/e2e/test_backup_s3.py" in touched and "Tests/e2e/test_geo.py" not in touched


@in_git
def test_subjects_name_what_exists_and_cover_the_sources():
    paths, names = ci.git("ls-files").splitlines(), [ci_plan.short_name(job) for job in ci.JOBS]
    assert [key for key in ci.SUBJECTS if not any(re.search(key, path) for path in paths)] == []
    assert [each for patterns in ci.SUBJECTS.values() for each in patterns.split() if not matching(names, each)] == []
    sources = [path for path in paths if path.startswith(("Sources/", "CSupport/"))]
    assert [path for path in sources if not any(re.search(key, path) for key in ci.SUBJECTS)] == []


#: Past fixes, each with the job outside `make test` that has its regression test.
FIXES = {
    "37eba7d4": "chaos_catchup", "9079be19": "http_limits", "af65afa8": "request_limits", "7442a4ca": "aggregate",
    "a651929c": "explain", "6f4e1fe7": "client-javascript", "1a482b74": "client-rust", "e7d3a07c": "long_archive",
    "72c7de68": "tools_failover", "a90e7cf0": "systemd_unit",
}


@in_git
@pytest.mark.parametrize(("commit", "job"), FIXES.items())
def test_reverting_a_fix_selects_its_test(commit, job):
    """By the subjects alone, without the history, and in every share."""
    try:
        paths = ci.git("show", "--name-only", "--format=", commit).splitlines()
    except subprocess.CalledProcessError:
        pytest.skip("the clone lacks this commit")
    scores = ci_plan.relevance(set(ci.JOBS), [path for path in paths if not re.search(r"(?i)test|\.md$", path)], ci.SUBJECTS, [])
    for number in range(3):
        assert job in [ci_plan.short_name(each) for each in chosen(scores, number) if scores[each]]


def test_the_deadline_stops_stages_and_reports_them(tmp_path, monkeypatch):
    monkeypatch.setattr(stage_runner, "LOGS", tmp_path)
    plan = [stages.Stage("endless", ("sleep", "infinity"), ()), stages.Stage("next", ("true",), ("endless",))]
    done = stage_runner.run(plan, is_verbose=False, deadline=time.monotonic() + 0.3)
    assert [(each.name, each.failed, each.skipped) for each in done] == [("endless", 0, 1), ("next", 0, 1)]


def test_a_mandatory_stage_runs_after_the_deadline(tmp_path, monkeypatch):
    monkeypatch.setattr(stage_runner, "LOGS", tmp_path)
    plan = [stages.Stage("build", ("true",), (), has_tests=False), stages.Stage("optional", ("sleep", "infinity")),
            stages.Stage("check", ("echo", "1 passed, 1 failed"))]
    done = stage_runner.run(plan, is_verbose=False, deadline=time.monotonic(), mandatory=["check"])
    assert {each.name: (each.failed, each.skipped) for each in done} == {"build": (0, 0), "optional": (0, 1), "check": (1, 0)}


@pytest.mark.parametrize(("log", "failed"), [("..s..", 0), ("..F.. [ 12%]\n...", 1), ("...E", 1), ("FAIL ruff\n", 1),
                                             ("✘ Test a() recorded an issue at A.swift:1:1\n", 1)])
def test_a_failure_before_the_deadline_counts(log, failed):
    assert results.cut_short("stage", log).failed == failed


@pytest.mark.parametrize(("name", "last_words"), [
    ("test_kill_loop.py", ("Tests/scripts/checked.sh", "--product", "nexadb")),
    ("AuthorizationTests", ("NEXA_TEST_TARGETS=NexaServerTests", "Tests/scripts/checked.sh", "--product", "nexadbPackageTests"))])
def test_one_test_needs_only_its_part_of_the_checked_build(name, last_words):
    build, test = stages.with_builds(map(stages.checked, selection.select(name)), has_node=False)
    assert build.command[-len(last_words):] == last_words and stages.SWIFT_TESTS not in test.command
