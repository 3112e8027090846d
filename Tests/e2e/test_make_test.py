"""The scripts behind `make test`: what setup.sh installs or reports, and how stages are run and counted."""
import os
import shutil
import subprocess
import sys

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/scripts"))
import results  # noqa: E402
import selection  # noqa: E402
import stage_table as stages  # noqa: E402


class Machine:
    """A PATH on which LZ4 and RE2 are missing until the fake apt-get has installed them."""

    def __init__(self, directory, uid):
        self.directory, self.calls = directory, directory / "calls"
        self.calls.touch()
        for name in ("bash", "cat", "dirname", "env", "flock", "mkdir", "rm", "sed", "sort"):
            (directory / name).symlink_to(shutil.which(name))
        self.checkout = directory / "checkout"
        (self.checkout / "Tests/scripts").mkdir(parents=True)
        for name in ("setup.sh", "install.sh"):
            shutil.copy(ROOT / "Tests/scripts" / name, self.checkout / "Tests/scripts")
        for name in ("git", "clang"):
            self.program(name, "true")
        self.program("swift", "echo Swift version 6.3.1")
        self.program("id", f"echo {uid}")
        self.program("ldconfig", "echo 'libjemalloc.so.2 '")
        self.program("pkg-config", f'case $2 in liblz4 | re2) [[ $(<{self.calls}) == *--yes* ]] ;; esac')

    def program(self, name, script):
        (self.directory / name).write_text(f"#!{shutil.which('bash')}\n{script}\n")
        (self.directory / name).chmod(0o755)

    def add_apt(self):
        self.program("apt-get", f'echo "$*" >>{self.calls}')

    def setup(self, *groups):
        return subprocess.run([self.checkout / "Tests/scripts/setup.sh", *groups], env={"PATH": str(self.directory)},
                              capture_output=True, stdin=subprocess.DEVNULL, text=True, timeout=60)

    def installations(self):
        return [[word for word in call.split() if word.endswith("-dev")]
                for call in self.calls.read_text().splitlines() if "--yes" in call]


def test_root_installs_what_is_missing_once(tmp_path):
    machine = Machine(tmp_path, uid=0)
    machine.add_apt()
    assert [machine.setup().returncode for _ in range(2)] == [0, 0]
    assert machine.installations() == [["liblz4-dev", "libre2-dev"]]


def test_a_user_installs_through_sudo(tmp_path):
    machine = Machine(tmp_path, uid=1000)
    machine.add_apt()
    machine.program("sudo", '[ "$1" = -n ] || exec "$@"')
    assert machine.setup().returncode == 0
    assert machine.installations() == [["liblz4-dev", "libre2-dev"]]


@pytest.mark.parametrize("sudo", [None, "echo 'sudo: a password is required' >&2; exit 1"], ids=["no sudo", "password"])
def test_without_root_the_missing_packages_are_listed(tmp_path, sudo):
    machine = Machine(tmp_path, uid=1000)
    machine.add_apt()
    if sudo:
        machine.program("sudo", sudo)
    ran = machine.setup()
    assert ran.returncode == 1 and "needs root" in ran.stderr
    assert ran.stderr.endswith("apt-get install liblz4-dev libre2-dev\n")
    assert machine.calls.read_text() == ""


def test_without_apt_the_missing_packages_are_listed(tmp_path):
    ran = Machine(tmp_path, uid=0).setup()
    assert ran.returncode == 1 and "no apt" in ran.stderr
    assert "\n  liblz4-dev libre2-dev\n" in ran.stderr and "apt-get" not in ran.stderr


def test_a_package_that_stays_missing_is_reported(tmp_path):
    machine = Machine(tmp_path, uid=0)
    machine.add_apt()
    machine.program("pkg-config", '[ "$2" != liburing ]')
    ran = machine.setup()
    assert ran.returncode == 1 and "suitable version:\n\n  liburing-dev\n" in ran.stderr


def test_what_contains_the_path_is_made_again_after_a_move(tmp_path):
    machine = Machine(tmp_path, uid=0)
    for name in ("cmp", "cp"):
        (tmp_path / name).symlink_to(shutil.which(name))
    machine.program("pkg-config", "true")
    machine.program("pip", "true")
    machine.program("python3", f'[ "$2" != venv ] || {{ echo venv >>{machine.calls}; mkdir -p "$4/bin"; cp {tmp_path}/pip "$4/bin"; }}')
    for file in ("clients/python/requirements-test.txt", ".build/linux/release/ModuleCache/Glibc.pcm"):
        (machine.checkout / file).parent.mkdir(parents=True)
        (machine.checkout / file).touch()
    for made, is_cached in ((1, True), (2, False)):
        assert [machine.setup("build", "python-client").returncode for _ in range(2)] == [0, 0]
        assert machine.calls.read_text() == "venv\n" * made
        assert (machine.checkout / ".build/linux/release/ModuleCache").exists() == is_cached
        machine.checkout = machine.checkout.rename(tmp_path / f"moved {made}")


def test_a_core_case_installs_no_more_than_make_test():
    for name in ("test_kill_loop.py", "test_witness.py::test_nothing_answered_is_forgotten"):
        assert [stage.setup for stage in selection.select(name)] == ["test"]
    assert [stage.setup for stage in selection.select("test_alerts.py")] == ["e2e"]


def test_a_stage_waits_for_its_needs_and_slots_only():
    wide, late, free = (stages.Stage("wide", (), ("a",), slots=2), stages.Stage("late", (), ("b",)), stages.Stage("free", (), ()))
    assert stages.next_stage([wide, late, free], set(), 1) == free
    assert stages.next_stage([wide, late, free], {"b"}, 1) == late
    assert stages.next_stage([wide, late, free], {"a"}, 2) == wide
    assert stages.next_stage([wide, late, free], {"a"}, 1) is None


def test_a_selected_stage_brings_the_stages_that_it_needs():
    assert [stage.name for stage in stages.with_needs(selection.select("client-go"))] == ["build", "client-go-build", "client-go"]


def test_an_unknown_name_lists_similar_ones():
    with pytest.raises(LookupError, match="LogCrashTests"):
        selection.select("LogCrashTest")


def test_every_stage_has_a_program_and_a_setup_group():
    groups = (ROOT / "Tests/scripts/setup.sh").read_text()
    for stage in stages.ALL.values():
        assert stage.command[0] == "env" or os.access(ROOT / stage.command[0], os.X_OK), stage
        assert f"\ngroup_{stage.setup}()" in groups, stage


@pytest.mark.parametrize(("log", "status", "expected"), [
    ("3 passed, 0 failed\nnoise\n4 passed, 1 failed\n", 1, (7, 1, 0)),
    ("1 failed, 5 passed, 2 skipped, 9 deselected, 2 errors in 1.0s\n", 1, (5, 3, 2)),
    ("5 passed in 1.0s\n", 139, (5, 1, 0)),
    ("no tests ran in 0.1s\n", 0, (0, 1, 0)),
    ("✘ Test a() failed after 0.1 seconds.\n✘ Test run with 4 tests in 2 suites failed after 1 seconds.\n", 1, (3, 1, 0)),
])
def test_results_are_counted_from_closing_lines_and_exit_status(log, status, expected):
    result = results.parse("stage", log, status, has_tests=True)
    assert (result.passed, result.failed, result.skipped) == expected


def test_the_summary_gives_the_reason_for_each_skip():
    swift = '➜ Test a() skipped: "no msgpack"\n✔ Test run with 2 tests in 1 suite passed after 1 seconds.\n'
    python = "SKIPPED [2] test_b.py:7: no strace\n1 passed, 2 skipped in 1.0s\n"
    done = [results.parse("swift", swift, 0, True), results.parse("python", python, 0, True)]
    assert results.summary(done, 1)[-2:] == ['  swift: a() skipped: "no msgpack"', "  python: [2] test_b.py:7: no strace"]
    assert results.totals(done) == "2 passed, 0 failed, 3 skipped"
