#!/usr/bin/env python3
"""Runs stages by their dependencies and ends with one summary: test.py core|all|rest [NAME]

`core` is `make test`, `all` is `make test-all`, and `rest` is their difference (see stage_table.py).
NAME selects one stage or test instead (see selection.py), and only what it needs is built.
NEXA_BUILD is `release` or `checked`; by default the first for a suite and the second for NAME.
A stage's output goes to .build/test-logs/STAGE.log and, if it fails, its end to the screen.
"""
import os
import sys
import time

import results
import selection
import stage_runner
import stage_table as stages

SUITES = {"core": stages.CORE, "rest": stages.REST, "all": stages.CORE + stages.REST}


def main(suite: str, only: str = "") -> int:
    build = os.environ.get("NEXA_BUILD") or ("checked" if only else "release")
    try:
        if build not in ("checked", "release"):
            raise LookupError(f"NEXA_BUILD must be checked or release, not {build!r}")
        selected = selection.select(only) if only else SUITES[suite]
    except LookupError as error:
        print(error, file=sys.stderr)
        return 2
    if build == "checked":
        selected = [stages.checked(stage) for stage in selected if stage.has_tests or only]
    plan = stages.with_builds(selected, has_node=bool(os.environ.get("NEXADB_BIN")))
    if not stage_runner.set_up(plan):
        return 1
    started = time.monotonic()
    done = stage_runner.run(plan, is_verbose=bool(only))
    print("\n".join(["", "Summary", *results.summary(done, time.monotonic() - started), ""]))
    if suite == "core" and not only:
        print(f"`make test-all` also runs: {', '.join(stage.name for stage in stages.REST if stage.has_tests)}")
    print(results.totals(done))
    return int(any(result.failed for result in done))


if __name__ == "__main__":
    stage_runner.exit_with(lambda: main(*sys.argv[1:]))
