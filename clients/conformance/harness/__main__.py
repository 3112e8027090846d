"""Runs the tests of a suite, one at a time, and reports on standard error."""

import argparse
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from . import administration, moves, redirects
from .driver import Driver
from .scene import Scene, start_node

SUITES = {"moves": (moves, redirects), "administration": (administration,)}


def tests_of(suite: str, words: list[str]) -> dict[str, Callable[[Scene], None]]:
    tests = {name: value for module in SUITES[suite] for name, value in vars(module).items() if name.startswith("test_")}
    return {name: test for name, test in tests.items() if not words or any(word in name for word in words)}


def main() -> int:
    parser = argparse.ArgumentParser(prog="harness.sh", description=__doc__)
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("words", nargs="*", help="runs only the tests whose names contain one")
    parser.add_argument("--lacks", default="", metavar="OP,OP", help="what the client has no method for")
    options = parser.parse_intermixed_args()
    tests = tests_of(options.suite, options.words)
    if not tests:
        parser.error("no test has such a name")
    driver, failed = Driver(set(options.lacks.split(","))), []
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nexadb-test-")))
        source, target = (start_node(directory, stack) for _ in range(2))
        for name, test in tests.items():
            try:
                with ExitStack() as cleanups:
                    test(Scene(driver, directory, source, target, cleanups))
                print(f"passed {name}", file=sys.stderr)
            except Exception:
                failed.append(name)
                print(f"FAILED {name}\n{traceback.format_exc()}", file=sys.stderr)
            if driver.has_ended:
                sys.exit("the driver has ended")
    print(f"{len(failed)} of {len(tests)} tests failed", *failed, file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.exit(main())
