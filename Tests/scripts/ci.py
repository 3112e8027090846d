#!/usr/bin/env python3
"""Runs as much of `make test-rest` as fits CI's time budget, and prints what it left out.

NEXA_CI_MINUTES is the budget, by default 50. NEXA_CI_RUN is the number of this run and NEXA_CI_BASE
the last commit that passed; by default both are estimated from the times of the commits.
"""
import argparse
import os
import re
import subprocess
import sys
import textwrap
import time
import tomllib
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace
from xml.etree import ElementTree

import ci_plan
import results
import stage_runner
import stage_table as stages
from ci_plan import Commit
from stage_table import ROOT, Stage

COSTS = ROOT / ".ci/costs.tsv"
SUBJECTS: dict[str, str] = tomllib.loads((ROOT / ".ci/subjects.toml").read_text())
#: These stages are divided by file.
END_TO_END = ("end-to-end", "exclusive")
FILES = sorted(path.relative_to(ROOT).as_posix() for path in ROOT.glob("Tests/e2e/test_*.py"))
BUILDS = {name for stage in stages.REST for name in stage.needs}
#: Of equally urgent jobs, those that need fewer builds come first.
JOBS = FILES + [stage.name for stage in sorted(stages.REST, key=lambda stage: (len(stage.needs), "checked-build" in stage.needs))
                if stage.name not in (*END_TO_END, *BUILDS)]
#: After `make test`, the stage `build` has work only for jobs that need the Swift client.
NEEDS = {stage.name: [name for name in stage.needs if name != "build" or stage.name in stages.NEED_SWIFT_CLIENT]
         for stage in stages.REST}
#: Timings scatter, and the last stages leave slots idle.
UTILIZATION = 0.8
#: For stopping stages at the deadline.
RESERVE_SECONDS = 45


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", "-c", "core.quotePath=false", *arguments], cwd=ROOT, text=True)


def read_history() -> list[Commit]:
    log = git("log", "--reverse", "--first-parent", "--no-renames", "--name-only", "--format=%x00%ct")
    entries = (entry.splitlines() for entry in log.split("\0")[1:])
    return [Commit(int(lines[0]), tuple(filter(None, lines[1:]))) for lines in entries]


def with_importers(changed: Collection[str]) -> set[str]:
    """Adds the end-to-end files that import a changed module of the rig."""
    modules = "|".join(found[1] for path in changed if (found := re.match(r"Tests/e2e/rig/(\w+)", path)))
    statement = re.compile(rf"^from rig(\.| import .*\b)({modules})\b", re.MULTILINE)
    return {*changed, *(file for file in FILES if modules and statement.search((ROOT / file).read_text()))}


def read_costs() -> dict[str, float]:
    """In seconds of one slot. A job that has not been measured counts as a minute."""
    rows = (line.split("\t") for line in COSTS.read_text().splitlines() if not line.startswith("#"))
    return defaultdict(lambda: 60.0, {name: float(seconds) for name, seconds in rows})


def measured_costs(some: Collection[Stage]) -> dict[str, float]:
    """Of the last run in which each stage passed."""
    files = {stage: stage_runner.LOGS / f"{stage.name}.seconds" for stage in some}
    return {stage.name: float(file.read_text()) * stage.slots for stage, file in files.items() if file.exists()}


def record() -> None:
    costs = defaultdict(float, measured_costs([stage for stage in stages.ALL.values() if stage.name not in END_TO_END]))
    costs.update(dict.fromkeys(FILES, 0.0))
    for name in END_TO_END:
        # The first stage runs one more worker than it has slots.
        weight = stages.SLOTS if name == "exclusive" else stages.ALL[name].slots / stages.SLOTS
        for case in ElementTree.parse(stage_runner.LOGS / f"{name}.xml").iter("testcase"):
            costs[f"Tests/e2e/{case.attrib['classname'].partition('.')[0]}.py"] += float(case.attrib["time"]) * weight
    rows = "".join(f"{name}\t{seconds:.0f}\n" for name, seconds in sorted(costs.items()))
    COSTS.write_text(f"# Seconds of one slot, from `Tests/scripts/ci.py --record`.\n{rows}")


def slowdown(costs: Mapping[str, float]) -> float:
    """How much longer than recorded the tests of `make test` have just taken."""
    measured = measured_costs([stage for stage in stages.CORE if stage.has_tests])
    return max(1, sum(measured.values()) / sum(costs[name] for name in measured)) if measured else 1


def to_stages(jobs: Collection[str]) -> list[Stage]:
    """The stages that always run start first, so that they end within the budget. `exclusive`
    follows, or it would be the one to lose its turn every time."""
    files = " ".join(job for job in jobs if job in FILES)
    chosen = [replace(stage, command=("env", f"NEXA_E2E_FILES={files}", *stage.command)) if stage.name in END_TO_END else stage
              for stage in stages.REST if stage.name in jobs or (files and stage.name in END_TO_END)]
    chosen.sort(key=lambda stage: (stage.name not in ci_plan.ALWAYS, stage.name != "exclusive"))
    plan = stages.with_builds(chosen, has_node=True)
    return sorted(plan, key=lambda stage: stage.name != "build")


def show(title: str, jobs: Collection[str]) -> None:
    names = " ".join(map(ci_plan.short_name, jobs)) or "none"
    print(textwrap.fill(f"{title} ({len(jobs)}): {names}", 100, subsequent_indent="  ", break_on_hyphens=False), flush=True)


def setting(name: str, default: int) -> int:
    text = os.environ.get(name) or str(default)
    return int(text) if text.isdecimal() else sys.exit(f"{name} must be a whole number, not {text!r}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--spent", type=int, default=1200, metavar="SECONDS", help="what `make test` took of the budget")
    parser.add_argument("--plan", action="store_true", help="only print the choice")
    parser.add_argument("--changed", nargs="+", metavar="PATH", help="instead of the recent changes")
    parser.add_argument("--record", action="store_true", help="rewrite .ci/costs.tsv after a fresh clone's run of all jobs")
    arguments = parser.parse_args()
    if arguments.record:
        record()
        return 0
    started = time.monotonic() - arguments.spent
    deadline = started + 60 * setting("NEXA_CI_MINUTES", 50) - RESERVE_SECONDS
    if git("rev-parse", "--is-shallow-repository").strip() == "true":
        sys.exit("CI chooses its tests from the history, and this clone is shallow: run `git fetch --unshallow`")
    history, costs, base = read_history(), read_costs(), os.environ.get("NEXA_CI_BASE")
    if base and subprocess.run(["git", "cat-file", "-e", f"{base}^{{commit}}"], stderr=subprocess.DEVNULL).returncode:
        sys.exit(f"NEXA_CI_BASE must name a commit of this clone, not {base!r}")
    changed = git("diff", "--name-only", "--no-renames", base, "--").splitlines() if base else ci_plan.recent_paths(history)
    scores = ci_plan.relevance(set(JOBS), with_importers(arguments.changed or changed), SUBJECTS, history)
    reasons = ci_plan.prioritize(JOBS, scores, setting("NEXA_CI_RUN", ci_plan.run_number(history)))

    def fitting(jobs: Collection[str]) -> list[str]:
        return ci_plan.fit(jobs, NEEDS, costs, (deadline - time.monotonic()) * stages.SLOTS * UTILIZATION / slowdown(costs))

    chosen = fitting(reasons)
    if not arguments.plan:
        if not stage_runner.set_up(to_stages(chosen)):
            return 1
        chosen = fitting(chosen)  # Installing may have taken minutes.
    for reason in dict.fromkeys(reasons.values()):
        show(f"Runs: {reason}", [job for job in chosen if reasons[job] == reason])
    done = [] if arguments.plan else stage_runner.run(to_stages(chosen), is_verbose=False, deadline=deadline, mandatory=ci_plan.ALWAYS)
    for result in done:
        result.failed = max(result.failed, result.skipped * (result.name in ci_plan.ALWAYS))
    left = [job for job in reasons if job not in chosen]
    show("Left out, although due or touched", [job for job in left if reasons[job] != "time remains"])
    show("Left out until their turn", [job for job in left if reasons[job] == "time remains"])
    if done:
        print("\n".join(["", "Summary", *results.summary(done, time.monotonic() - started), "", results.totals(done)]))
    return int(any(result.failed for result in done))


if __name__ == "__main__":
    stage_runner.exit_with(main)
