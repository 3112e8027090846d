"""Model-checks Tests/Models/cutover.pml with Spin, without and with its operator."""
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from rig.node import ROOT

MODEL = ROOT / "Tests/Models/cutover.pml"
BUGS = re.findall(r"^#define (\w+) \d+ +/\*( operator:)?", MODEL.read_text(), re.M)
pytestmark = pytest.mark.skipif(not (shutil.which("spin") and shutil.which("gcc")), reason="needs spin and gcc")


def search(directory: Path, bug: str, has_operator: bool) -> str:
    generate = ["spin", f"-DBUG={bug}", *["-DOPERATOR"] * has_operator, "-a", MODEL]
    for command in (generate, ["gcc", "-O1" if bug == "NONE" else "-O0", "-DSAFETY", "-o", "pan", "pan.c"]):
        subprocess.run(command, cwd=directory, check=True)
    return subprocess.run(["./pan", "-w24"], cwd=directory, check=True, capture_output=True, text=True).stdout


@pytest.mark.parametrize("has_operator", [False, True], ids=["failovers", "operator"])
def test_there_are_never_two_owners_and_never_none_for_good(tmp_path: Path, has_operator: bool) -> None:
    report = search(tmp_path, "NONE", has_operator)
    assert "errors: 0" in report and "Search not completed" not in report and "too small" not in report, report
    # Only the ends of the processes that never end are unreached.
    assert all('"-end-"' in line for line in report.splitlines() if ".pml:" in line), report


@pytest.mark.parametrize(("bug", "operator"), BUGS, ids=[bug for bug, _ in BUGS])
def test_a_planted_bug_is_found(tmp_path: Path, bug: str, operator: str) -> None:
    assert "pan:1: assertion violated" in search(tmp_path, bug, bool(operator))
