"""A local node lives exactly as long as the process that started it."""

import contextlib
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from rig.node import BINARY, ROOT
from rig.waiting import wait_until

import nexadb.local
from nexadb import NexaClient

#: The owner reports its node, and runs the ending when its standard input has a line.
OWNER = """
import ctypes, gc, json, os, signal, sys, threading, time
from nexadb.local import start_node
signal.signal(signal.SIGINT, lambda *_: None)
started = []
thread = threading.Thread(target=lambda: started.append(start_node(*sys.argv[1:], memory="64MiB", threads=1)))
thread.start()
thread.join()
node, = started
report = lambda: json.dumps([node.url, node.pid, str(node.directory)])
{preparation}
print(report(), flush=True)
sys.stdin.readline()
{ending}
"""
KILL = "os.kill(os.getpid(), signal.SIGKILL)"


def group_members(group):
    """The processes of a group, without zombies."""
    members = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, _, member_of = stat.read_bytes().rpartition(b")")[2].split()[:3]
            if int(member_of) == group and state != b"Z":
                members.append(stat.parent.name)
    return members


@contextlib.contextmanager
def ended_owner(tmp_path, preparation, ending, *arguments):
    """Writes to an owner's node, ends the owner without reaping it, and waits for the node and its watchdog."""
    command = [sys.executable, "-c", OWNER.format(preparation=preparation, ending=ending), *arguments]
    variables = {**os.environ, "NEXADB_BIN": str(BINARY), "TMPDIR": str(tmp_path)}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=variables, start_new_session=True) as owner:
        try:
            url, pid, directory = json.loads(owner.stdout.readline())
            with NexaClient(url) as db:
                db.collection("c").put("k", {"n": 1})
            assert str(pid) in group_members(pid)
            owner.stdin.write(b"\n")
            owner.stdin.flush()
            wait_until(lambda: not group_members(pid), "the end of the node and its watchdog", 45)
            yield Path(directory)
        finally:
            os.killpg(owner.pid, signal.SIGKILL)


@pytest.mark.parametrize(
    ("preparation", "ending"),
    [
        pytest.param("", "", id="exit"),
        pytest.param("", KILL, id="SIGKILL"),
        pytest.param("", "os.killpg(0, signal.SIGKILL)", id="SIGKILL of the group"),
        pytest.param("", "os.execvp('sleep', ['sleep', '600'])", id="exec"),
        pytest.param("os.killpg(0, signal.SIGINT)", KILL, id="handled SIGINT"),
        pytest.param("node.restart()", KILL, id="restarted node"),
        pytest.param("", f"node.kill(); {KILL}", id="crashed node"),
        pytest.param("", f"os.kill(node.pid, signal.SIGSTOP); {KILL}", id="frozen node"),
        pytest.param("if not os.fork(): time.sleep(600)", KILL, id="surviving child"),
        pytest.param("if not ctypes.PyDLL(None).fork(): time.sleep(600)", KILL, id="surviving child of C"),
        pytest.param("if not os.fork(): node.stop(); sys.exit()\nassert os.wait()[1] == 0", KILL, id="child that stops"),
        pytest.param("if not os.fork(): sys.exit()\nassert os.wait()[1] == 0", KILL, id="child that exits"),
        pytest.param("report = lambda text=report(): text; del node; started.clear(); gc.collect()", KILL, id="unreferenced node"),
    ],
)
def test_a_temporary_node_ends_with_its_owner_and_not_before(tmp_path, preparation, ending):
    with ended_owner(tmp_path, preparation, ending) as directory:
        assert directory.parent == tmp_path
        assert list(tmp_path.iterdir()) == []


def test_a_users_directory_outlives_a_killed_owner(tmp_path):
    with (
        ended_owner(tmp_path, "", KILL, tmp_path / "data") as directory,
        nexadb.local.start_node(directory, binary=BINARY, memory="64MiB") as node,
        NexaClient(node.url) as db,
    ):
        assert db.collection("c").get("k")["n"] == 1


def test_the_javascript_client_has_the_same_watchdog():
    ours = Path(nexadb.local.__file__).with_name("watchdog.sh")
    assert ours.read_text() == (ROOT / "clients/javascript/src/local/watchdog.sh").read_text()
