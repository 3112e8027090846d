#!/usr/bin/env python3
"""Mutation testing: checks that `make test` catches each fault of mutations.toml.

A copy of the checkout is built once with all faults, each behind a run-time switch (mutant
schemata). The Swift tests of a fault's folder run first and stop at the first failure.
"""
import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import tomllib
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPY = ROOT / ".build-mutations"
MUTATIONS = tomllib.loads(Path(__file__).with_name("mutations.toml").read_text())
SWITCH = """import Glibc
private let enabled: UInt64 = getenv("PLANTED_FAULTS").flatMap { UInt64(String(cString: $0)) } ?? 0
@inline(never) package func isPlanted(_ number: Int) -> Bool { enabled >> number & 1 != 0 }
"""
#: For each folder of Sources, the filters of the Swift tests that run first.
NEAREST = {"Engine": ("^NexaStorageTests", "^CrashTests"), "Server": ("^NexaServerTests",),
           "Replication": ("^NexaReplicationTests", "keepsItsInvariantsUnderEverySeed")}
SWIFT = (".build/release/nexadbPackageTests.xctest", "--testing-library", "swift-testing", "--no-parallel", "--filter")
FAILURE = re.compile(r"Fatal error|Program crashed|recorded an issue|^FAILED ")


def source(name: str) -> Path:
    (path,) = ROOT.glob(f"Sources/**/{MUTATIONS[name]['file']}")
    return path.relative_to(ROOT)


def mutated_sources() -> dict[Path, str]:
    texts = {Path("Sources/Engine/NexaSystem", "Planted.swift"): SWITCH}
    for number, (name, mutation) in enumerate(MUTATIONS.items()):
        path = source(name)
        text = texts.get(path) or (ROOT / path).read_text() + "import NexaSystem\n"
        if text.count(mutation["old"]) != 1:
            sys.exit(f"mutations.toml: the old text of {name} must occur once in {path}")
        texts[path] = text.replace(mutation["old"], mutation["new"].replace("FAULT", f"isPlanted({number})"))
    return texts


def build(texts: dict[Path, str]) -> None:
    """Writes only files that differ, so a second build is incremental."""
    listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=ROOT, text=True)
    paths = {Path(name) for name in listed.split("\0") if (ROOT / name).is_file()} | texts.keys()
    for stale in [*COPY.glob("Sources/**/*.swift"), *COPY.glob("Tests/**/*.swift")]:
        if stale.relative_to(COPY) not in paths:
            stale.unlink()
    for path in paths:
        content, target = texts[path].encode() if path in texts else (ROOT / path).read_bytes(), COPY / path
        if not target.exists() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            if path not in texts:
                shutil.copymode(ROOT / path, target)
    subprocess.run(["env", "NEXA_WITHOUT_CLIENT=1", "Tests/scripts/release.sh", "build", "--build-tests"], cwd=COPY, check=True)


def first_failure(command: Sequence[str], mask: int, silent_seconds: float) -> str | None:
    """Runs tests with the faults of `mask`. Tests that print nothing for `silent_seconds` hang."""
    environment = os.environ | {"PLANTED_FAULTS": str(mask), "NEXA_TEST_SCALE": "small",
                                "SWIFT_BACKTRACE": "enable=no", "NO_COLOR": "1"}
    with subprocess.Popen(command, cwd=COPY, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace") as process:
        assert process.stdout
        last = ""
        while True:
            watchdog = threading.Timer(silent_seconds, process.kill)
            watchdog.daemon = True
            watchdog.start()
            line: str = process.stdout.readline()
            watchdog.cancel()
            if FAILURE.search(line):
                process.terminate()
                return line.strip()
            if not line:
                break
            last = line.strip()
    ending = "hangs" if process.returncode == -signal.SIGKILL else f"exits with {process.returncode}"
    return f"{ending} after: {last}" if process.returncode else None


def catch(name: str, is_quick: bool) -> str | None:
    mask = 1 << list(MUTATIONS).index(name)
    for pattern in NEAREST[source(name).parts[1]]:
        if failure := first_failure((*SWIFT, pattern), mask, 90):
            return failure
    return None if is_quick else first_failure(("Tests/scripts/test.py", "core"), mask, 3600)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="FAULT", help="by default all")
    parser.add_argument("--check", action="store_true", help="only check that the faults apply to the sources")
    parser.add_argument("--quick", action="store_true", help="run only the Swift tests of a fault's folder")
    parser.add_argument("--no-build", action="store_true", help="use the copy as it is")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - MUTATIONS.keys():
        parser.error(f"no fault is named {', '.join(sorted(unknown))}")
    if arguments.check:
        mutated_sources()
        return 0
    if not arguments.no_build:
        build(mutated_sources())
    names = arguments.names or list(MUTATIONS)
    patterns = {pattern for name in names for pattern in NEAREST[source(name).parts[1]]}
    if failure := first_failure((*SWIFT, "|".join(patterns)), 0, 90):
        sys.exit(f"the tests fail without any fault: {failure}")
    failures = []
    for name in names:
        failures.append(catch(name, arguments.quick))
        print(f"{name:<32} {failures[-1] or 'SURVIVES':.200}", flush=True)
    print(f"{sum('Fatal error' in (each or '') for each in failures)} stopped at an assertion")
    print(f"{len(failures) - failures.count(None)} passed, {failures.count(None)} failed")
    return int(None in failures)


if __name__ == "__main__":
    sys.exit(main())
