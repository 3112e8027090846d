#!/usr/bin/env python3
"""check_removals.py BIN CLIENTS: tests that check_manual.py catches removals, and its exceptions.

It changes a letter of some names in copies of the binary and of the Python client, and checks those.
"""
import re
import shutil
import sys
import tempfile
from pathlib import Path

from check_manual import HERE, check
from manual import Build, breaks
from manual.breaks import Break, Edit
from node import Report

#: A text of the binary, and the case that fails without it. Swift compiles string literals of up to
#: 15 bytes into instructions, so none of those will do.
NAMES = {
    "http-allowed-hosts": "names: setting http-allowed-hosts",
    "newPasswordFile": "names: flag nexadb user add --new-password-file",
    "/{collection}/distinct": "names: route POST /collections/C/distinct",
    "nexadb_read_wait_seconds": "names: metric nexadb_read_wait_seconds",
}
METHOD, EXAMPLE = "find", "examples: test_readme.py::test_the_example_prints_the_output_shown"
CHANGELOG = "# Changelog\n\n## Unreleased\n\n- **Renamed.** It has another name.\n  Upgrade: use that.\n"


def misspelled(text: str) -> str:
    return text[:-1] + "x"


def rename(path: Path, texts: list[str]) -> None:
    content = path.read_bytes()
    for text in texts:
        content = re.sub(re.escape(text.encode()) + rb"\b", misspelled(text).encode(), content)
    path.write_bytes(content)


def main(binary: str, clients: str) -> int:
    report, intact = Report(), Build(str(Path(binary).resolve()), Path(clients).resolve())
    # The build may need real exceptions, so their steps apply here too.
    real = breaks.parse((HERE / "breaks.toml").read_text())
    steps = [edit for each in real for edit in each.edits]

    def failed(build: Build, exceptions: list[Break], selected: str, changelog: str = CHANGELOG) -> list[str]:
        verdicts = check(build, [Break("Renamed.", ["tours: go"], steps), *exceptions], changelog, [selected])
        return [case for case, failure in verdicts.items() if failure]

    with tempfile.TemporaryDirectory(prefix="released-removals-") as folder:
        renamed = Build(shutil.copy(binary, Path(folder, "nexadb")), shutil.copytree(clients, Path(folder, "clients")))
        rename(Path(renamed.binary), [*NAMES])
        for path in (renamed.clients / "python/nexadb").rglob("*.py"):
            rename(path, [f"def {METHOD}"])

        first, *others = NAMES.values()
        found = failed(renamed, [Break("Renamed.", [first], [])], "names")
        report.equal([case for case in NAMES.values() if case in found], others, "removed names, but for the exempt one")
        report.check(not any(case.startswith("exception") for case in found), f"a needed exemption fails: {found}")
        found = failed(intact, [Break("Renamed.", [first], [])], "names")
        report.equal([case for case in found if first in case], [f"exception 'Renamed.': {first}"], "a needless exemption")

        step = Break("Renamed.", [EXAMPLE], [Edit("README.md", f".{METHOD}(", f".{misspelled(METHOD)}(")])
        report.equal(failed(renamed, [], EXAMPLE), [EXAMPLE], "an example with a removed method")
        report.equal(failed(renamed, [step], EXAMPLE), [], "that example after its upgrade step")
        needless = step._replace(edits=[Edit("README.md", "import ", "import  ")])
        report.equal(failed(intact, [needless], EXAMPLE), [f"exception 'Renamed.': {EXAMPLE}"], "a needless step")

    for what, changelog in (("a released entry", CHANGELOG.replace("Unreleased", "1.1.0")),
                            ("an entry without a step", CHANGELOG.replace("Upgrade:", "So"))):
        report.check("the changelog has no unreleased entry 'Renamed.'" in breaks.problems([step], changelog), f"{what} permits an exception")
    return report.end()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
