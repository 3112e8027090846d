"""What `cluster/systemd/nexadb.service` allows is enough for a node: the unit's own lines are read and put around one."""
import os
import shutil
import signal
import socket
import subprocess
import sys

import pytest

from rig import wire
from rig.certificates import Authority
from rig.node import ROOT, tool_ok
from rig.sandbox import allowed

UNIT = ROOT / "cluster/systemd/nexadb.service"
SANDBOX = [sys.executable, str(ROOT / "Tests/e2e/rig/sandbox.py"), str(UNIT)]

pytestmark = pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd-analyze is not installed")


def test_lines_of_a_filter_add_and_take_away():
    left = allowed(["@file-system read", "~@file-system"])
    assert "read" in left and "openat" not in left and "futex" in left


def test_a_call_that_the_unit_forbids_ends_the_command():
    ran = subprocess.run([*SANDBOX, sys.executable, "-c", "import os; os.setuid(0)"], capture_output=True, timeout=30)
    assert ran.returncode == -signal.SIGSYS, ran


@pytest.mark.parametrize("prefix", ["", "@"])
def test_a_node_reports_readiness(make_node, tmp_path, prefix):
    name = f"{prefix}{tmp_path}/n"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(name.replace("@", "\0"))
        manager.settimeout(30)
        make_node("node", wrapper=["env", f"NOTIFY_SOCKET={name}", *SANDBOX]).start()
        assert manager.recv(100) == b"READY=1"


def test_a_node_lives_under_the_rules_of_its_unit(make_node, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = map(str, authority.sign("node"))
    node = make_node("node", "--memory", "16MiB", "--http-port", "0", "--tls-cert", certificate, "--tls-key", key, wrapper=SANDBOX).start()
    with node.wire(timeout=30, tls=authority.context()) as c:
        # More than memory takes: tables are written and merged by threads that give way to requests.
        for number in range(60):
            assert c.ask(wire.CREATE, {"collection": "c", "data": {"n": number, "pad": os.urandom(500_000).hex()}}).type == wire.SUCCESS
        assert c.ask(wire.COUNT, {"collection": "c", "filter": {"n": {"$gte": 30}}}).value["count"] == 30
    tool_ok("backup", "create", str(tmp_path / "backups"), "--port", str(node.port), "--tls-ca", str(authority.ca))
    os.kill(node.pid, signal.SIGHUP)
    node.wait_until(lambda: "certificate reloaded" in node.output(), "the reload")
    assert node.stop() == 0, node.output()

