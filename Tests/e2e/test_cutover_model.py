"""Model-checks Tests/Models/cutover.pml with Spin."""
import re
import shutil
import subprocess

import pytest

from rig.node import ROOT

MODEL = ROOT / "Tests/Models/cutover.pml"
BUGS = re.findall(r"^#define (\w+) \d+ +/\*", MODEL.read_text(), re.M)
pytestmark = pytest.mark.skipif(not (shutil.which("spin") and shutil.which("gcc")), reason="needs spin and gcc")


def search(directory, bug):
    for command in (["spin", f"-DBUG={bug}", "-a", MODEL], ["gcc", "-O1" if bug == "NONE" else "-O0", "-DSAFETY", "-o", "pan", "pan.c"]):
        subprocess.run(command, cwd=directory, check=True)
    return subprocess.run(["./pan", "-w24"], cwd=directory, check=True, capture_output=True, text=True).stdout


def test_there_are_never_two_owners_and_never_none_for_good(tmp_path):
    report = search(tmp_path, "NONE")
    assert "errors: 0" in report and "Search not completed" not in report and "too small" not in report, report
    # Only the ends of the processes that never end are unreached.
    assert all('"-end-"' in line for line in report.splitlines() if "cutover.pml:" in line), report


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_found(tmp_path, bug):
    assert "pan:1: assertion violated" in search(tmp_path, bug)
