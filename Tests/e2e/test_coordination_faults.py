"""A witness or etcd that is restored from a backup, refuses writes, or is slow."""
import shutil
import socket
import socketserver
import threading
import time

import pytest

from rig.certificates import Authority
from rig.cluster import create, ids
from rig.ports import free_ports
from rig.thirdparty import ETCD, Etcd, Witness


@pytest.fixture
def witness(tmp_path):
    with Witness(tmp_path / "witness") as started:
        yield started


@pytest.fixture
def etcd(tmp_path):
    if not ETCD:
        pytest.skip("no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
    authority = Authority(tmp_path)
    with Etcd(tmp_path / "etcd", free_ports(3), authority) as started:
        yield started, ("--coordination-tls", "--coordination-tls-ca", str(authority.ca))


def wait_record(c, node, text: str):
    c.wait(lambda: text in (node.replication().get("coordination") or ""), f"record that says '{text}'", 60)


def write(node, key: str):
    with node.wire(timeout=40) as link:
        create(link, "c", key)


def back_up(witness: Witness):
    shutil.copy(witness.data / "pair.record", witness.data.with_name("backup"))


def restore(witness: Witness):
    witness.kill()
    shutil.copy(witness.data.with_name("backup"), witness.data / "pair.record")
    witness.start()


def test_the_leader_rewrites_a_record_from_a_backup(cluster, witness):
    c = cluster(2, "--coordination", witness.address)
    wait_record(c, c[0], "n1 and n2 have everything")
    back_up(witness)
    assert c[1].stop() == 0
    write(c[0], "a")
    restore(witness)
    write(c[0], "b")
    c.wait(lambda: b"voters n1\n" in witness.ask(name="pair").value["value"], "repaired record")
    assert "rolled back" in c[0].output()
    c[0].kill()
    c[1].start()
    wait_record(c, c[1], "n1 has everything")
    c[0].start()
    c.settle(c.wait_leader())
    assert ids(c[1], "c") == ["a", "b"]


def test_a_record_from_an_earlier_epoch_elects_nobody_alone(cluster, witness):
    c = cluster(2, "--coordination", witness.address)
    wait_record(c, c[0], "n1 and n2 have everything")
    back_up(witness)
    c.switchover()
    # Once n1 has a record of the new epoch on disk, it knows that epoch after a restart.
    c.wait(c[1].takes_writes, "writes")
    with c[1].wire(timeout=40) as link:
        create(link, "before", "a", options={"w": 2})
    c[0].kill()
    write(c[1], "a")
    c[1].kill()
    restore(witness)
    c[0].start()
    c.wait(lambda: "not elected" in c[0].output(), "failed candidacy of n1")
    c[1].start()
    c.settle(c.wait_leader())
    assert ids(c[0], "c") == ["a"]


def test_an_etcd_without_space_is_reported(cluster, etcd):
    store, options = etcd
    c = cluster(2, "--coordination", f"etcd://127.0.0.1:{store.port}/pair", *options)
    wait_record(c, c[0], "n1 and n2 have everything")
    header = store.call("maintenance/status")["header"]
    for action, up in [("ACTIVATE", 0), ("DEACTIVATE", 1)]:
        store.call("maintenance/alarm", action=action, alarm="NOSPACE", memberID=header["member_id"])
        c.wait(lambda up=up: c[0].metric("nexadb_coordination_up") == up, f"nexadb_coordination_up {up}")
    assert "space exceeded" in c[0].output()
    assert store.call("maintenance/status")["header"]["revision"] == header["revision"], "a probe must not fill etcd"


def test_failover_with_a_slow_etcd(cluster, etcd):
    store, options = etcd

    def pump(source: socket.socket, target: socket.socket):
        try:
            while data := source.recv(65_536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    class Slow(socketserver.BaseRequestHandler):
        """Each request has a connection of its own."""

        def handle(self):
            time.sleep(0.52)
            with socket.create_connection(("127.0.0.1", store.port)) as far:
                threading.Thread(target=pump, args=(self.request, far), daemon=True).start()
                pump(far, self.request)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Slow) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            c = cluster(2, "--coordination", f"etcd://127.0.0.1:{proxy.server_address[1]}/pair", *options)
            wait_record(c, c[0], "n1 and n2 have everything")
            write(c[0], "a")
            c[0].kill()
            wait_record(c, c[1], "n2 has everything")
            c.wait(c[1].takes_writes, "writes")
            write(c[1], "b")
            assert ids(c[1], "c") == ["a", "b"]
        finally:
            proxy.shutdown()
