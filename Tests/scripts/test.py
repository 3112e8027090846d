#!/usr/bin/env python3
"""Runs stages by their dependencies and ends with one summary: test.py core|all|rest [NAME]

`core` is `make test`, `all` is `make test-all`, and `rest` is their difference (see stage_table.py).
NAME selects one stage or test instead (see selection.py), and only what it needs is built.
A stage's output goes to .build/test-logs/STAGE.log and, if it fails, its end to the screen.
"""
import contextlib
import dataclasses
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import results
import selection
import stage_table as stages
from results import Result
from stage_table import Stage

ROOT = Path(__file__).resolve().parents[2]
LOGS = Path(".build/test-logs")
#: Several times what a stage takes on two slow cores: one that takes longer hangs.
STAGE_SECONDS = float(os.environ.get("NEXA_STAGE_SECONDS", "3600"))
SUITES = {"core": stages.CORE, "rest": stages.REST, "all": stages.CORE + stages.REST}


class Run:
    """A stage in a process group of its own."""

    def __init__(self, stage: Stage) -> None:
        print(f"--- {stage.name}", flush=True)
        self.stage, self.started, self.log = stage, time.monotonic(), LOGS / f"{stage.name}.log"
        with open(self.log, "wb") as log:
            # Through a shell, which writes to the log why a command cannot be run.
            self.process = subprocess.Popen(
                ["sh", "-c", 'exec "$@"', "sh", *stage.command], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True)

    def poll(self) -> Result | None:
        """Returns the result once the stage has exited or has been stopped at its time limit."""
        before, seconds = os.times(), time.monotonic() - self.started
        if self.process.poll() is None and seconds < STAGE_SECONDS:
            return None
        is_late = self.process.returncode is None
        self.stop()
        after = os.times()
        result = results.parse(self.stage.name, self.log.read_text(errors="replace"),
                               is_late or self.process.returncode, self.stage.has_tests)
        if is_late:
            result.failures.insert(0, f"stopped after {STAGE_SECONDS:.0f} s (NEXA_STAGE_SECONDS)")
        result.seconds, result.cpu_seconds = seconds, sum(after[2:4]) - sum(before[2:4])
        return result

    def stop(self) -> None:
        """Also kills what a stage that has exited left running."""
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(self.process.pid, signal.SIGTERM)
            self.process.wait(10)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def show_log(self) -> None:
        lines = self.log.read_text(errors="replace").splitlines()
        errors = [] if self.stage.has_tests else [line for line in lines[:-80] if "error:" in line]
        print("\n".join(errors[:40] + lines[-80:]), flush=True)


def not_run(stage: Stage, reason: str) -> Result:
    """In CI every stage must run."""
    if os.environ.get("CI"):
        return Result(stage.name, failed=1, failures=[reason])
    return Result(stage.name, skipped=1, skips=[reason])


def run(plan: list[Stage], is_verbose: bool) -> list[Result]:
    done: list[Result] = []
    pending: list[Stage] = []
    running: list[Run] = []
    passed: set[str] = set()
    for stage in plan:
        if missing := [name for name in stage.programs if not shutil.which(name)]:
            done.append(not_run(stage, f"not installed: {', '.join(missing)}"))
        else:
            pending.append(stage)
    try:
        while True:
            free_slots = stages.SLOTS - sum(each.stage.slots for each in running)
            if ready := stages.next_stage(pending, passed, free_slots):
                pending.remove(ready)
                running.append(Run(ready))
                continue
            if not running:
                break
            time.sleep(0.2)
            for each in running[:]:
                if result := each.poll():
                    running.remove(each)
                    done.append(result)
                    if not result.failed:
                        passed.add(result.name)
                    if result.failed or (is_verbose and each.stage.has_tests):
                        each.show_log()
    finally:
        for each in running:
            each.stop()
        # Only now: printing fails after a hangup.
        for each in running:
            each.show_log()
    return done + [not_run(stage, f"needs {', '.join(sorted(set(stage.needs) - passed))}") for stage in pending]


def with_cheapest_build(plan: list[Stage]) -> list[Stage]:
    command = stages.build_command(plan, has_node=bool(os.environ.get("NEXADB_BIN")))
    return [dataclasses.replace(stage, command=command) if stage is stages.BUILD else stage for stage in plan]


def main(suite: str, only: str = "") -> int:
    if os.environ.get("NEXADB_BIN"):  # some stages change the directory
        os.environ["NEXADB_BIN"] = os.path.abspath(os.environ["NEXADB_BIN"])
    os.chdir(ROOT)
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, signal.default_int_handler)
    try:
        plan = with_cheapest_build(stages.with_needs(selection.select(only) if only else SUITES[suite]))
    except LookupError as error:
        print(error, file=sys.stderr)
        return 2
    if subprocess.run(["Tests/scripts/setup.sh", *sorted({stage.setup for stage in plan})]).returncode:
        return 1
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"The output of each stage is in {LOGS}.", flush=True)
    started = time.monotonic()
    done = run(plan, is_verbose=bool(only))
    print("\n".join(["", "Summary", *results.summary(done, time.monotonic() - started), ""]))
    if suite == "core" and not only:
        print(f"`make test-all` also runs: {', '.join(stage.name for stage in stages.REST if stage.has_tests)}")
    print(results.totals(done))
    return int(any(result.failed for result in done))


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        print("interrupted\n0 passed, 1 failed", flush=True)
        sys.exit(1)
