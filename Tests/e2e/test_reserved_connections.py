"""Members, tools, the admin port and the engine keep working while clients hold all connections or descriptors."""
import contextlib
import http.client
import json
import resource
import selectors
import socket
import threading

import pytest

from rig import wire
from rig.certificates import Authority
from rig.cluster import Cluster
from rig.node import tool, tool_ok
from rig.waiting import wait_until

ANN = {"username": "ann", "password": "made-up"}


def fill(stack: contextlib.ExitStack, node, tls=None, **login) -> tuple[list[wire.Wire], wire.Answer]:
    """Connects until the node refuses. Returns the connections and the refusal."""
    held = []
    while True:
        link = stack.enter_context(wire.Wire(node.port, tls=tls))
        if (answer := link.ask(wire.CONNECT, login)).type != wire.SUCCESS:
            assert answer.code == "OVERLOADED" and link.at_end(), answer
            return held, answer
        held.append(link)


@contextlib.contextmanager
def silent_clients(port: int, count: int):
    """Clients that send nothing, and reconnect as soon as they are disconnected."""
    selector, ends = selectors.DefaultSelector(), threading.Event()

    def connect():
        peer = socket.socket()
        peer.setblocking(False)
        peer.connect_ex(("127.0.0.1", port))
        selector.register(peer, selectors.EVENT_READ)

    def run():
        while not ends.is_set():
            for key, _ in selector.select(0.05):
                selector.unregister(key.fileobj)
                key.fileobj.close()
                connect()

    for _ in range(count):
        connect()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()
        for key in list(selector.get_map().values()):
            key.fileobj.close()
        selector.close()


@pytest.mark.parametrize("limit", ["max-connections", "open files"])
def test_a_full_cluster_elects_a_leader_and_is_administered(tmp_path, limit):
    """The limit on open files is tested with TLS and authentication, and with an application that logs in as an admin."""
    options, env, tls, login = ("--max-connections", "10"), {}, None, {}
    if limit == "open files":
        authority = Authority(tmp_path)
        certificate, key = authority.sign("node")
        (tmp_path / "password").write_text(ANN["password"])
        options = ("--tls-cert", str(certificate), "--tls-key", str(key), "--tls-mode", "allow", "--replication-tls",
                   "--replication-tls-ca", str(authority.ca), "--replication-user", "ann",
                   "--replication-password-file", str(tmp_path / "password"))
        env = {"NEXADB_TLS": "1", "NEXADB_TLS_AUTHORITY": str(authority.ca), "NEXADB_USER": "ann", "NEXADB_PASSWORD": ANN["password"]}
        tls, login = authority.context(), ANN
    group = Cluster(tmp_path, 3, options)
    with contextlib.ExitStack() as stack:
        stack.callback(group.kill)
        for node in group.nodes:
            node.descriptor_limit = 256
        first, *others = group.start().nodes
        if login:
            with first.wire() as link:
                assert link.ask(wire.CREATE_USER, {**ANN, "role": "admin", "w": 3}).type == wire.SUCCESS
        for node in others:
            assert limit in fill(stack, node, tls, **login)[1].value["error"]
            stack.enter_context(silent_clients(node.port, 100))
        stack.enter_context(silent_clients(others[0].admin_port, 20))
        first.kill()
        leader = wait_until(lambda: next((node for node in others if node.takes_writes()), None), "a leader", 30)
        follower = next(node for node in others if node is not leader)
        first.start()
        wait_until(lambda: tool("cluster", "status", *[node.address for node in group.nodes], env=env).returncode == 0, "a healthy cluster")
        moved = tool("switchover", leader.address, "--to", follower.name, env=env)
        assert moved.returncode == 0 and f"done: {follower.name} leads" in moved.stdout, moved


def test_only_an_administrator_with_a_tool_gets_a_reserved_connection(make_node):
    node = make_node("node", "--max-connections", "2").start()
    with contextlib.ExitStack() as stack:
        (admin, other), _ = fill(stack, node)
        assert admin.ask(wire.CREATE_USER, {**ANN, "role": "admin"}).type == wire.SUCCESS
        admin.connect(**ANN)
        assert admin.ask(wire.CREATE_USER, {"username": "bob", "password": "made-up"}).type == wire.SUCCESS
        for fields, code in (({**ANN, "client": "shop"}, "OVERLOADED"),
                             ({**ANN, "client": "nexadb-status", "username": "bob"}, "OVERLOADED"),
                             ({**ANN, "client": "nexadb-status", "password": "wrong"}, "UNAUTHENTICATED"),
                             ({"client": "nexadb-status"}, "UNAUTHENTICATED")):
            with node.wire() as link:
                assert link.ask(wire.CONNECT, fields).code == code and link.at_end(), fields
        tool_ok("status", "--port", str(node.port), env={"NEXADB_USER": "ann", "NEXADB_PASSWORD": ANN["password"]})


def test_http_clients_share_the_descriptors_and_give_them_back(make_node):
    node = make_node("node", "--http-port", "0", descriptor_limit=256).start()
    with contextlib.ExitStack() as stack:
        while True:
            web = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=15)))
            web.request("GET", "/status")
            response = web.getresponse()
            body = json.loads(response.read())
            if response.status != 200:
                break
        assert (response.status, body["code"]) == (429, "OVERLOADED") and "open files is 256" in body["detail"]
        assert node.descriptors() <= 256 - 64 and node.http("/health")[0] == 200
        assert tool("status", "--port", str(node.port)).returncode == 0
        # A lower limit shrinks the clients' share as new tables do.
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (176, 256))
        node.wait_until(lambda: node.descriptors() <= 176 - 64, "descriptors for the engine")


def test_clients_give_descriptors_back_to_the_engine(make_node):
    node = make_node("node", descriptor_limit=256).start()
    with contextlib.ExitStack() as stack:
        held, _ = fill(stack, node)
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (176, 256))
        node.wait_until(lambda: node.descriptors() <= 176 - 64, "descriptors for the engine")
        selector = stack.enter_context(selectors.DefaultSelector())
        for link in held:
            selector.register(link.socket, selectors.EVENT_READ, link)
        evicted = [key.data for key, _ in selector.select(0)]
        assert 0 < len(evicted) < len(held) and all("open files" in link.recv().value["error"] for link in evicted)
