"""Restores and retention on a single node whose clock is wrong for a while."""
import re
import shutil
import time

import pytest

from rig import wire
from rig.archive import Repository, backup_status, moment, wait_restorable
from rig.gray import gray_box
from rig.transaction_link import Link
from rig.waiting import wait_until

HOUR, YEAR = 3600, 365 * 86400


class Lab:
    def __init__(self, make_node, directory, *options, clock=0):
        self.make_node, self.repository = make_node, Repository(directory / "backups")
        env, self.knobs = gray_box(directory, "data")
        self.knobs[1] = clock
        self.node = make_node("data", *self.repository.settings(), *options, env=env).start()
        wait_restorable(self.node)

    def steps(self):
        return [*self.repository.segments()[0].parent.glob("*.step")]

    def set_clock(self, seconds):
        count = len(self.steps())
        self.knobs[1] = seconds
        wait_until(lambda: len(self.steps()) > count, "a recorded step")

    def write(self, key):
        """Returns the LSN, and the true time after the write is archived."""
        with Link(self.node) as link:
            lsn = link.link.ask(wire.UPDATE, {"collection": "c", "key": key, "updates": {"$inc": {"n": 1}}, "upsert": True}, flags=wire.TOKEN).position[1]
        wait_until(lambda: backup_status(self.node)["archived_lsn"] >= lsn, "the archive")
        return lsn, time.time()

    def restored(self, *target):
        node = self.make_node("restored")
        shutil.rmtree(node.data, ignore_errors=True)
        self.repository.ok("restore", node.data, *target)
        with node, Link(node) as link:
            return "".join(document["_id"] * document["n"] for document in link.documents("c"))

    def choices(self, seconds):
        """The LSNs that the refusal of a time offers."""
        output = self.repository.fails(4, "restore", self.node.data.parent / "none", "--to", moment(seconds))
        assert "clock" in output and not (self.node.data.parent / "none").exists()
        return [int(lsn) - (option == "before") for option, lsn in re.findall(r"--(to|before)-lsn (\d+)", output)]


@pytest.fixture
def lab(make_node, tmp_path):
    lab = Lab(make_node, tmp_path)
    lab.write("a")
    return lab


@pytest.mark.parametrize("error", [HOUR, -HOUR, *(pytest.param(error, marks=pytest.mark.soak) for error in (10 * YEAR, -50 * YEAR))])
def test_a_clock_that_is_wrong_for_a_while_shortens_nothing(lab, error):
    before, after_b = lab.write("b")
    lab.write("c")
    lab.set_clock(error)
    _, during = lab.write("d")
    lab.set_clock(0)
    _, after_e = lab.write("e")
    # Its `_created_at` may be in the future.
    lab.write("d")
    _, after_f = lab.write("f")
    lab.write("g")
    assert [lab.restored("--to", moment(each)) for each in (after_b, after_f)] == ["ab", "abcddef"]
    assert lab.choices(during) == [before + (1 if error > 0 else 2)]
    if error < 0:
        assert lab.restored("--to", moment(after_e)) == "abcde"
    rows = lab.repository.ok("log", "--records", "--from", moment(after_e), "--to", moment(), "--operation", "insert")
    assert [row["lsn"] for row in rows] == [before + 5, before + 6]
    assert sum(row["count"] for row in lab.repository.ok("log", "--operation", "insert")) == 7
    assert lab.repository.ok("verify")["ok"] and wait_restorable(lab.node)


def test_supplied_times_do_not_date_a_write(lab):
    moments = []
    for key, time_of_document in [("b", "2999-01-01"), ("c", "2001-01-01"), ("c", "2998-01-01"), ("d", "2002-01-01")]:
        with Link(lab.node) as link:
            link.put("c", key, n=1, _created_at=time_of_document, _updated_at=time_of_document)
        moments.append(time.time())
    lab.write("e")
    assert [lab.restored("--to", moment(each)) for each in moments] == ["ab", "abc", "abc", "abcd"]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_time_that_the_clock_showed_twice_is_refused_with_both_positions(lab, restarts):
    first, twice = lab.write("b")
    wait_until(lambda: time.time() > twice + 0.3, "a later reading of the clock")
    lab.write("c")
    if restarts:
        lab.node.stop()
        lab.knobs[1] = -4
        lab.node.start()
        wait_until(lab.steps, "a recorded step")
    else:
        lab.set_clock(-4)
    second, _ = lab.write("d")
    wait_until(lambda: time.time() - 4 > twice + 0.2, "that time again")
    lab.write("e")
    lab.write("f")
    assert lab.choices(twice) == [first, second]


@pytest.mark.parametrize("takes_backup", [False, True])
def test_a_restore_has_no_later_write_if_the_clock_went_back_a_little(lab, takes_backup):
    start = time.time()
    wait_until(lambda: time.time() > start + 2, "a time that is well after the first backup")
    _, target = lab.write("b")
    with Link(lab.node) as link:
        link.put("c", "c", n=1)
        lab.knobs[1] = -1
    for key in "dd":
        lab.write(key)
    if takes_backup:
        lab.repository.ok("create", "--port", lab.node.port)
    wait_until(lambda: time.time() - 1 > target + 0.2, "that time again")
    lab.write("e")
    assert not lab.steps() and lab.restored("--to", moment(target)) == "ab"


def test_a_node_that_starts_or_is_restored_after_a_jump_can_be_restored_to_a_time(lab):
    lab.set_clock(YEAR)
    lsn, _ = lab.write("b")
    lab.write("c")
    lab.node.stop()
    shutil.rmtree(lab.node.data)
    lab.repository.ok("restore", lab.node.data, "--to-lsn", lsn)
    lab.knobs[1] = 0
    lab.node.start()
    _, after_d = lab.write("d")
    lab.write("e")
    assert lab.restored("--to", moment(after_d)) == "abd"


def test_without_recorded_steps_a_restore_is_complete_or_refused(lab):
    """As in a repository of an older version, or in a node's own WAL."""
    lab.set_clock(HOUR)
    wrong, _ = lab.write("b")
    lab.set_clock(0)
    moments = [lab.write(key)[1] for key in "cdefg"]
    lab.node.stop()
    for step in lab.steps():
        step.unlink()
    for count, each in enumerate(moments[:-1], 3):
        if lab.repository.run("restore", lab.node.data.parent / f"try{count}", "--to", moment(each)).returncode:
            assert lab.choices(each)[0] == wrong - 1
        else:
            assert lab.restored("--to", moment(each)) == "abcdefg"[:count]
    oldest = lab.repository.ok("list")[0]["name"]
    shutil.rmtree(lab.repository.segments()[0].parent)
    output = lab.repository.fails(4, "restore", oldest, lab.node.data.parent / "none", "--to", moment(moments[2]), "--log-from", lab.node.data)
    assert f"--before-lsn {wrong}" in output


def test_a_clock_that_was_ahead_from_the_start_makes_no_later_time_ambiguous(make_node, tmp_path):
    lab = Lab(make_node, tmp_path, clock=YEAR)
    lab.write("a")
    lab.set_clock(0)
    _, after_b = lab.write("b")
    lab.write("c")
    assert lab.restored("--to", moment(after_b)) == "ab"


@pytest.mark.parametrize("error", [YEAR, 30 * HOUR, -YEAR])
def test_a_wrong_clock_removes_no_backup(make_node, tmp_path, error):
    lab = Lab(make_node, tmp_path, "--backup-retention", "1d")
    _, early = lab.write("a")
    lab.write("b")
    for count in (2, 3):
        lab.set_clock(error * (count - 1))
        lab.write("c")
        lab.node.stop()
        lab.node.start()
        wait_until(lambda: backup_status(lab.node)["backups"] == count and lab.node.output().count("backup taken"), "another backup")
    # The retention runs before the repository is released.
    wait_until(lambda: lab.repository.run("delete", "--keep", 9).returncode == 0, "the lock")
    assert len(lab.repository.ok("list")) == 3
    if error > 0:
        assert lab.restored("--to", moment(early)) == "a"
