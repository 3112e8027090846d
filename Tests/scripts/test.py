#!/usr/bin/env python3
"""`make test`: sets up, builds once in release, runs every stage and ends with one summary.

A stage's output goes to .build/test-logs/STAGE.log and, where it fails, its end to the screen. The counts are read from each
runner's own closing lines; a stage that closes without having run a test counts as failed.

`test.py NAME` runs one stage or test (see selection.py), and builds only what that needs.
"""
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import time

import selection

ROOT = pathlib.Path(__file__).resolve().parents[2]
LOGS = ROOT / ".build" / "test-logs"
# Several times what a stage takes on two slow cores: what takes longer hangs, and is ended with its last words on the screen.
STAGE_SECONDS = float(os.environ.get("NEXA_STAGE_SECONDS", "2100"))
COMPILED_CLIENTS = ("go", "java", "rust")


def steps():
    """The plan for two cores. Steps run one after the other; a step is a list of lanes that run
    side by side, and a lane a list of (name, command). Each command prints a closing line that
    `counts` knows. The first step needs no binary and runs beside the build."""
    setup = ("Tests/scripts/setup.sh test && Tests/console/setup.sh && clients/python/setup.sh && "
             "clients/python/test-spark.sh setup")
    builds = " && ".join(f"clients/{client}/test.sh build" for client in COMPILED_CLIENTS)
    yield [[("setup", ["bash", "-c", setup]), ("lint", ["Tests/scripts/lint.sh"]), ("client builds", ["bash", "-c", builds])]]
    # The first lane mostly waits. Its stages restart nodes on ephemeral ports, so they take turns.
    yield [[("swift", selection.SWIFT),
            *((f"client {client}", [f"clients/{client}/test.sh"]) for client in ("python", "javascript", *COMPILED_CLIENTS))],
           [("fuzz smoke", selection.RUNNERS["fuzz smoke"]),
            ("packages", ["Tests/packages/quick.sh"]),
            ("released", ["Tests/Released/check.sh"])],
           [("console", ["Tests/console/run.sh"]), ("spark", ["clients/python/test-spark.sh"]),
            ("debug build", ["bash", "-c", "nice Tests/scripts/debug.sh build && echo '1 passed, 0 failed'"])]]
    # The debug tests use the time in which the end-to-end tests wait.
    yield [[("end to end", ["Tests/e2e/run.sh", "--shared"])], [("swift debug", ["Tests/scripts/debug.sh"])]]
    yield [[("exclusive", ["Tests/e2e/run.sh", "--exclusive"])]]


def build_arguments(stages):
    """What `swift build` has to make for these stages; None for nothing."""
    if "swift" in stages:
        return ["--build-tests"]
    if os.environ.get("NEXADB_BIN") or stages <= {"setup", "lint", "client builds", "fuzz smoke", "debug build", "swift debug"}:
        return None
    return ["--product", "nexadb"]


def counts(log):
    """(passed, failed, skipped) as the runner's closing lines in the text `log` say."""
    passed = failed = skipped = 0
    for line in log.splitlines():
        swift = re.search(r"Test run with (\d+) tests?.* (passed|failed) after", line)
        if swift:
            total = int(swift[1])
            bad = 0
            if swift[2] == "failed":
                bad = max(1, len(re.findall(r"^\S+ Test .* failed after", log, re.M)))
            passed, failed = passed + total - bad, failed + bad
            continue
        if re.match(r"^(=+ )?\d+ (passed|failed|skipped|error)", line):
            for number, word in re.findall(r"(\d+) (passed|failed|errors?|skipped)\b", line):
                if word == "passed":
                    passed += int(number)
                elif word == "skipped":
                    skipped += int(number)
                else:
                    failed += int(number)
    return passed, failed, skipped


def failures(log):
    """What failed in the text `log`, a line each, as the runners name it: they are shown beside the summary, which is read first."""
    # Swift Testing puts the comment of an issue on the line after it.
    lines = log.replace("\n↳ ", " ↳ ").splitlines()
    named = (line[:500] for line in lines if re.match(r"(FAILED|ERROR) \S+::|\S+ Test .* (failed after|recorded an issue)|not ok \d", line))
    return list(dict.fromkeys(named))


class Interrupted(BaseException):
    """SIGTERM: whoever started this run gives it no more time."""


def interrupt(*_):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    raise Interrupted


class Stage:
    """One stage in a session of its own, so that nothing it started outlives it."""

    def __init__(self, name, command):
        print(f"--- {name}", flush=True)
        self.name, self.started = name, time.monotonic()
        self.path = LOGS / (name.replace(" ", "-") + ".log")
        with open(self.path, "wb") as log:
            # By a shell, which says so in the log when the command cannot be run.
            self.process = subprocess.Popen(["sh", "-c", 'exec "$@"', "sh", *command], stdout=log, stderr=subprocess.STDOUT,
                                            stdin=subprocess.DEVNULL, cwd=ROOT, start_new_session=True)
        self.cpu_seconds = 0.0

    def is_over(self):
        """Also ends it when its time is up."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        if self.process.poll() is not None:
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            self.cpu_seconds += after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        elif time.monotonic() - self.started > STAGE_SECONDS:
            self.end()
            with open(self.path, "a") as log:
                log.write(f"\nended after {STAGE_SECONDS:.0f} s without coming to its end\n")
            self.process.returncode = 124
        return self.process.returncode is not None

    def end(self):
        """SIGTERM, then SIGKILL."""
        if self.process.poll() is not None:
            return
        os.killpg(self.process.pid, signal.SIGTERM)
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def show_last_lines(self):
        print("\n".join(self.path.read_text(errors="replace").splitlines()[-80:]), flush=True)

    def row(self, is_verbose):
        """Its line of the summary, once it is over."""
        text = self.path.read_text(errors="replace")
        if self.name == "build":
            if self.process.returncode != 0:
                lines = text.splitlines()
                print("\n".join([line for line in lines if "error:" in line][:40] + lines[-20:]), flush=True)
            return self.name, 0, int(self.process.returncode != 0), 0, time.monotonic() - self.started, [], self.cpu_seconds
        passed, failed, skipped = counts(text)
        if failed == 0 and (self.process.returncode != 0 or passed == 0):
            failed = 1
        if failed or is_verbose:
            self.show_last_lines()
        return self.name, passed, failed, skipped, time.monotonic() - self.started, failures(text), self.cpu_seconds


def run(lanes, is_verbose):
    """Runs one step and gives the rows of its stages."""
    rows, running = [], []
    try:
        for lane in lanes:
            running.append((Stage(*lane[0]), lane[1:]))
        while running:
            time.sleep(0.2)
            for stage, rest in [each for each in running if each[0].is_over()]:
                running.remove((stage, rest))
                rows.append(stage.row(is_verbose))
                if rest:
                    running.append((Stage(*rest[0]), rest[1:]))
    except (Interrupted, KeyboardInterrupt):
        for stage, _ in running:
            stage.end()
            stage.show_last_lines()
        raise
    return rows


def main(only=None):
    if os.environ.get("NEXADB_BIN"):  # some stages change the directory
        os.environ["NEXADB_BIN"] = os.path.abspath(os.environ["NEXADB_BIN"])
    os.chdir(ROOT)
    signal.signal(signal.SIGTERM, interrupt)
    plan = list(steps())
    stages = dict(stage for lanes in plan for lane in lanes for stage in lane)
    if only:
        try:
            stages = dict(selection.select(only, stages))
        except LookupError as error:
            print(error, file=sys.stderr)
            return 2
        plan = [[], *([[stage]] for stage in stages.items())]
    # In a whole run the stage `setup` installs the rest, beside the build.
    if subprocess.run(["Tests/scripts/setup.sh", "test" if only else "build"]).returncode != 0:
        return 1
    LOGS.mkdir(parents=True, exist_ok=True)
    rows, started = [], time.monotonic()
    if arguments := build_arguments(stages.keys()):
        plan[0].insert(0, [("build", ["env", f"NEXA_TEST_TARGETS={selection.release_targets()}",
                                      "Tests/scripts/release.sh", "build", *arguments])])
    for lanes in plan:
        rows += run(lanes, is_verbose=bool(only))
        if any(name == "build" and failed for name, _, failed, *_ in rows):
            break
    print(f"\nSummary of {only}" if only else "\nSummary")
    for name, passed, failed, skipped, seconds, _, cpu_seconds in rows:
        print(f"{name:<20} {passed:>6} passed {failed:>4} failed {skipped:>4} skipped {seconds:>6.0f} s {cpu_seconds:>6.0f} s of CPU")
    print(f"{'elapsed':<20} {time.monotonic() - started:>45.0f} s")
    passed, failed, skipped = (sum(row[i] for row in rows) for i in (1, 2, 3))
    if failed:
        print("\n".join(line for row in rows for line in row[5][:8]))
        print(f"failed: {', '.join(row[0] for row in rows if row[2])} (logs in {LOGS.relative_to(ROOT)})")
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return 1 if failed else 0


try:
    sys.exit(main(*sys.argv[1:2]))
except (Interrupted, KeyboardInterrupt):
    print("interrupted\n0 passed, 1 failed", flush=True)
    sys.exit(1)
