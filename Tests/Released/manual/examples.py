"""Runs the examples of a manual with the tests that its release had for them.

Those tests know what each example needs and prints. They use the binary and clients under test.
"""
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

from node import environment

from . import ROOT, Build, Results

#: The last release's tests of its examples, in Tests/e2e and in clients/python/tests.
END_TO_END = [
    "test_examples.py", "test_manual_start.py", "test_manual_using.py", "test_manual_operating.py",
    "test_readme.py::test_the_example_prints_the_output_shown",
    "test_readme.py::test_the_commands_that_verify_an_installation_work",
    "test_cluster_tools.py::test_one_node_grows_into_three_as_documented",
    "test_point_in_time.py::test_the_manuals_recipe_undoes_a_delete",
    "test_securing.py::test_the_documented_procedures_lose_no_write_and_cause_no_error",
    "test_shell_transactions.py::test_the_manual_prints_what_it_shows",
    "test_tls.py::test_certificates_of_the_documented_recipe_are_taken_by_strict_clients",
]
PYTHON = [
    "test_readme.py", "test_parquet.py::test_the_example_of_the_manual",
    "test_local_plugin.py::test_the_manuals_tests_pass_with_xdist",
    "test_local_plugin.py::test_the_manuals_programs_print_what_it_shows",
]
#: These need MongoDB and Prometheus.
OMITTED = "not running_mongodb and not configuration_of_prometheus"


def execute(command: Sequence[object], folder: Path, build: Build, **variables: str) -> subprocess.CompletedProcess:
    # The turns of the event loops are not the subject here.
    variables |= {"NEXADB_BIN": build.binary, "NEXA_TURN_MILLISECONDS": "60000"}
    return subprocess.run([*map(str, command)], cwd=folder, env=environment(variables), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=1800)


def failure(ran: subprocess.CompletedProcess) -> str | None:
    return f"exit code {ran.returncode}:\n{ran.stdout[-2000:]}{ran.stderr[-4000:]}" if ran.returncode else None


def pytest(venv: str, folder: Path, tests: list[str], build: Build, **variables: str) -> Results:
    """A test that is skipped has failed."""
    report = folder / "report.xml"
    ran = execute([ROOT / venv / "bin/python", "-m", "pytest", "-q", "--tb=short", "--maxfail=0", "-k", OMITTED,
                   f"--junit-xml={report}", *tests], folder, build, **variables)
    if ran.returncode not in (0, 1) or not report.exists():
        return {"pytest": failure(ran)}
    results = {}
    for case in ElementTree.parse(report).iter("testcase"):
        failures = [each.text or each.tag for each in case if each.tag in ("failure", "error", "skipped")]
        results[f"{case.get('classname').rpartition('.')[2]}.py::{case.get('name')}"] = "\n".join(failures) or None
    return results


def end_to_end(tree: Path, build: Build, cases: list[str]) -> Results:
    return pytest(".venv-e2e", tree / "Tests/e2e", cases or END_TO_END, build)


def python(tree: Path, build: Build, cases: list[str]) -> Results:
    return pytest(".venv-clients-python", tree / "clients/python/tests", cases or PYTHON, build, PYTHONPATH=str(build.clients / "python"))


def javascript(tree: Path, build: Build, _: list[str]) -> Results:
    test, = re.findall(r"^```mjs\n(.*?)^```", (tree / "docs/using/testing.md").read_text(), re.MULTILINE | re.DOTALL)
    (tree / "testing.mjs").write_text(test)
    return {"docs": failure(execute(["node", "clients/javascript/test/readme.mjs", tree], tree, build)),
            "testing.md": failure(execute(["node", "testing.mjs"], tree, build))}
