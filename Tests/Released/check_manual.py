#!/usr/bin/env python3
"""check_manual.py BIN CLIENTS [SUITE...]: checks a build against the manual of the last release.

Every case must pass, but for the exceptions in breaks.toml. Each of those must be in the changelog,
and its cases must fail without it. CLIENTS is the folder from install_clients.sh.
"""
import os
import sys
import tempfile
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from manual import ROOT, Build, Results, breaks, examples, names, tours, tree
from manual.breaks import Break
from node import Report

HERE = Path(__file__).resolve().parent
RELEASE = (HERE / "releases.txt").read_text().split()[-1]
#: A suite takes the cases that are asked for, none for all, and may report more.
SUITES = {"names": names.run, "examples": examples.end_to_end, "python": examples.python,
          "javascript": examples.javascript, "tours": tours.run}
#: `examples` takes about as long as the others together.
CONCURRENT_SUITES = 2


def run(build: Build, applied: Iterable[Break], selected: list[str]) -> Results:
    """Runs whole suites, or cases written as `suite: case`, after the upgrade steps of `applied`."""
    with tempfile.TemporaryDirectory(prefix="released-manual-") as folder, ThreadPoolExecutor(CONCURRENT_SUITES) as pool:
        copy = tree.extract(RELEASE, build, (edit for each in applied for edit in each.edits), Path(folder, "tree"))
        runs = {}
        for suite in dict.fromkeys(name.partition(": ")[0] for name in selected):
            cases = [name.partition(": ")[2] for name in selected if name.startswith(f"{suite}: ")]
            runs[suite] = pool.submit(SUITES[suite], copy, build, cases)
        return {f"{suite}: {case}": failure for suite, started in runs.items()
                for case, failure in (started.result() or {"all": "it has no cases"}).items()}


def check(build: Build, exceptions: list[Break], changelog: str, selected: list[str]) -> Results:
    verdicts = run(build, exceptions, selected)
    for each in exceptions:
        cases = [case for case in each.cases if case in selected or case.partition(": ")[0] in selected]
        others = [other for other in exceptions if other is not each]
        without = run(build, others, cases) if each.edits and cases else dict(verdicts)
        for case in cases:
            if without.get(case) is None:
                verdicts[f"exception {each.entry!r}: {case}"] = "it is no longer needed, or names no case"
    exempt = {case for each in exceptions if not each.edits for case in each.cases}
    verdicts |= dict.fromkeys(exempt & verdicts.keys())
    return verdicts | {problem: "see breaks.toml" for problem in breaks.problems(exceptions, changelog)}


def main(binary: str, clients: str, *suites: str) -> int:
    report, exceptions = Report(), breaks.parse((HERE / "breaks.toml").read_text())
    for name in (*suites, *(case.partition(": ")[0] for each in exceptions for case in each.cases)):
        if name not in SUITES:
            sys.exit(f"{name!r} is not among the suites {', '.join(SUITES)}")
    build = Build(os.path.abspath(binary), Path(clients).resolve())
    for case, failure in check(build, exceptions, (ROOT / "docs/CHANGELOG.md").read_text(), [*(suites or SUITES)]).items():
        if not report.check(failure is None, case):
            print("    " + failure.replace("\n", "\n    "), flush=True)
    return report.end()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) >= 3 else __doc__)
