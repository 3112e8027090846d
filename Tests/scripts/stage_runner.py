"""Runs stages by their dependencies, each in a process group and with a log of its own."""
import contextlib
import math
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Collection
from pathlib import Path

import results
import stage_table as stages
from results import Result
from stage_table import Stage

LOGS = Path(".build/test-logs")
#: Several times what a stage takes on two slow cores: one that takes longer hangs.
STAGE_SECONDS = float(os.environ.get("NEXA_STAGE_SECONDS", "3600"))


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


def run(plan: list[Stage], is_verbose: bool, deadline: float = math.inf, mandatory: Collection[str] = ()) -> list[Result]:
    """At `deadline`, in `time.monotonic`, stages are stopped and reported as skipped, except for
    the `mandatory` ones and those that they need."""
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"The output of each stage is in {LOGS}.", flush=True)
    done: list[Result] = []
    pending: list[Stage] = []
    running: list[Run] = []
    passed: set[str] = set()
    kept = {*mandatory, *(name for stage in plan if stage.name in mandatory for name in stage.needs)}
    for stage in plan:
        if missing := [name for name in stage.programs if not shutil.which(name)]:
            done.append(not_run(stage, f"not installed: {', '.join(missing)}"))
        else:
            pending.append(stage)
    try:
        while True:
            if time.monotonic() >= deadline:
                for each in [each for each in running if each.stage.name not in kept]:
                    done.append(results.cut_short(each.stage.name, each.log.read_text(errors="replace")))
                    each.stop()
                    running.remove(each)
                    each.show_log()
                done += [Result(stage.name, skipped=1, skips=["not started: the time budget is spent"])
                         for stage in pending if stage.name not in kept]
                pending = [stage for stage in pending if stage.name in kept]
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
                        each.log.with_suffix(".seconds").write_text(f"{result.seconds:.0f}\n")
                    if result.failed or (is_verbose and each.stage.has_tests):
                        each.show_log()
    finally:
        for each in running:
            each.stop()
        # Only now: printing fails after a hangup.
        for each in running:
            each.show_log()
    return done + [not_run(stage, f"needs {', '.join(sorted(set(stage.needs) - passed))}") for stage in pending]


def set_up(plan: list[Stage]) -> bool:
    """Installs what the stages need. Returns whether that succeeded."""
    return subprocess.run(["Tests/scripts/setup.sh", *sorted({stage.setup for stage in plan})]).returncode == 0


def exit_with(main: Callable[[], int]) -> None:
    """Runs `main` in the checkout's root. A signal stops its stages."""
    if os.environ.get("NEXADB_BIN"):  # some stages change the directory
        os.environ["NEXADB_BIN"] = os.path.abspath(os.environ["NEXADB_BIN"])
    os.chdir(stages.ROOT)
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("interrupted\n0 passed, 1 failed", flush=True)
        sys.exit(1)
