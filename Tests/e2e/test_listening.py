"""Where a node listens: addresses and ports that it cannot have, IPv6, too few file descriptors, and tools at a port that is no node's."""
import contextlib
import os
import re
import resource
import socket
import subprocess
import threading

import pytest

from rig import wire
from rig.node import BINARY, MORE_FLAGS, Node, environment, tool
from rig.ports import free_ports
from rig.waiting import ticks


def refusal(*options: str, wrapper: tuple[str, ...] = (), directory) -> str:
    command = [*wrapper, str(BINARY), "serve", "--data-dir", str(directory), "--port", "0", "--admin-port", "0", *MORE_FLAGS, *options]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=30, env=environment())
    assert ran.returncode > 0 and "listening on" not in ran.stdout, ran
    return next(line for line in ran.stderr.splitlines() if line.startswith("nexadb:"))


@pytest.mark.parametrize("setting", ["port", "admin-port", "http-port"])
def test_a_taken_port_is_told_with_its_setting(tmp_path, setting):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        said = refusal(f"--{setting}", str(port), directory=tmp_path / "n")
    assert f"127.0.0.1:{port}: address already in use" in said and f"--{setting} N" in said


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can show what others may not")
@pytest.mark.parametrize("setting", ["port", "admin-port", "http-port"])
def test_a_port_below_1024_without_the_right_to_it(tmp_path, setting):
    if int(open("/proc/sys/net/ipv4/ip_unprivileged_port_start").read()) < 1024:
        pytest.skip("this machine gives such ports to everybody")
    said = refusal(f"--{setting}", "1", wrapper=("setpriv", "--bounding-set", "-all", "--inh-caps", "-all"), directory=tmp_path / "n")
    assert "CAP_NET_BIND_SERVICE" in said and f"--{setting} N" in said


@pytest.mark.parametrize("options, said", [
    (["--host", "192.0.2.1", "--insecure"], "192.0.2.1 is not an address of this machine (--host)"),
    (["--admin-host", "192.0.2.1"], "192.0.2.1 is not an address of this machine (--admin-host)"),
    (["--http-port", "0", "--http-host", "192.0.2.1", "--insecure"], "192.0.2.1 is not an address of this machine (--http-host)"),
    (["--host", "node.invalid", "--insecure"], "cannot resolve host name node.invalid (--host;"),
    (["--admin-host", "node.invalid"], "cannot resolve host name node.invalid (--admin-host;"),
])
def test_an_address_that_is_not_here(tmp_path, options, said):
    assert said in refusal(*options, directory=tmp_path / "n")


@pytest.mark.parametrize("host, said", [("node.invalid", "cannot resolve host name node.invalid"), ("127.0.0.1", "Connection refused")])
def test_a_node_to_follow_that_cannot_be_reached_is_told_once(make_node, host, said):
    address = f"{host}:{free_ports(1)[0]}"
    node = make_node("node", "--node-name", "n1", "--follow", address).start()
    # It is tried several times a second.
    node.wait_until(lambda: node.output().count("upstream lost") >= 4, "four attempts")
    told = [line for line in node.output().splitlines() if "cannot reach a node" in line]
    assert len(told) == 1 and address in told[0] and said in told[0], node.output()


def test_the_start_line_names_the_bound_addresses(make_node):
    node = make_node("node", "--host", "localhost", "--admin-host", "localhost", "--http-port", "0")
    node.spawn()
    listening_port(node, r"(?:127\.0\.0\.1|\[::1\])")
    assert "localhost" not in node.output() and "loopback" not in node.output()


def test_a_name_that_resolves_to_loopback_is_warned_of(make_node, tmp_path):
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.1.1 db1\n")
    wrapper = ["unshare", "--mount", "sh", "-c", f'mount --bind {hosts} /etc/hosts && exec "$@"', "-"]
    if subprocess.run([*wrapper, "true"], capture_output=True).returncode:
        pytest.skip("no mount namespace for another /etc/hosts")
    node = make_node("node", "--host", "db1", "--insecure", wrapper=wrapper)
    node.spawn()
    listening_port(node, r"127\.0\.1\.1")
    assert "db1 resolves to the loopback address 127.0.1.1" in node.output()


def test_keep_alive_probes_within_a_minute(make_node):
    node = make_node("node", "--http-port", "0").start()
    for port in (node.port, node.http_port):
        with socket.create_connection(("127.0.0.1", port), timeout=15) as link, open("/proc/net/tcp") as table:
            ends = [f"0100007F:{port:04X}", f"0100007F:{link.getsockname()[1]:04X}"]
            kind, ticks = next(row.split()[5] for row in table if row.split()[1:3] == ends).split(":")
            assert kind == "02" and int(ticks, 16) <= 60 * os.sysconf("SC_CLK_TCK")


# IPv6


def listening_port(node: Node, host: str = r"\[::1\]") -> int:
    return int(node.wait_started(lambda: re.search(rf"listening on {host}:(\d+)", node.output()))[1])


@pytest.fixture
def ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")


@pytest.mark.parametrize("host", ["::1", "[::1]"])
def test_a_node_on_ipv6_and_the_ways_to_name_it(ipv6, make_node, host):
    node = make_node("node", "--host", host, "--admin-host", host, "--http-port", "0")
    node.spawn()
    port = str(listening_port(node))
    for arguments in (["--host", "::1", "--port", port], ["--host", "[::1]", "--port", port], ["--host", f"[::1]:{port}"]):
        asked = tool("ping", *arguments)
        assert asked.returncode == 0, (arguments, asked.stderr)


def test_a_cluster_on_ipv6(ipv6, make_node):
    first, second = free_ports(2)
    members = f"a=[::1]:{first}, b=[::1]:{second}"
    for name, port, more in (("a", first, []), ("b", second, ["--follow", f"[::1]:{first}"])):
        make_node(name, "--host", "::1", "--port", str(port), "--node-name", name, "--members", members,
                  "--advertise", f"[::1]:{port}", *more).spawn()
    for _ in ticks(30, every=0.1):
        if (shown := tool("cluster", "status", f"[::1]:{first}", f"[::1]:{second}")).returncode == 0:
            break
    assert shown.returncode == 0, shown.stdout + shown.stderr
    assert sorted(line.split()[2] for line in shown.stdout.splitlines()[1:]) == ["follower", "leader"], shown.stdout


# File descriptors


def accepts(node: Node, seconds: float) -> int:
    """How often the node asked for a connection in that time."""
    traced = subprocess.run(["timeout", "--signal=INT", str(seconds), "strace", "-f", "-e", "trace=accept4,accept", "-p", str(node.pid)],
                            capture_output=True, text=True, timeout=30)
    return len(re.findall(r"accept4?\(", traced.stderr))


@pytest.mark.parametrize("which", ["port", "admin-port", "http-port"])
def test_a_node_without_descriptors_rests_and_goes_on(make_node, which):
    node = make_node("node", "--http-port", "0").start()
    port = {"port": node.port, "admin-port": node.admin_port, "http-port": node.http_port}[which]
    with node.wire() as inside:
        assert inside.ask(wire.PING, {}).type == wire.PONG
        before = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (node.descriptors(), before[1]))
        # The first one may have been waited for already; the second one finds the node resting.
        waiting = [socket.create_connection(("127.0.0.1", port), timeout=20) for _ in range(3)]
        assert accepts(node, 1.5) < 20
        assert inside.ask(wire.PING, {}).type == wire.PONG, "who is in is served"
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, before)
        request = wire.request(wire.PING, {}) if which == "port" else b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
        for each in waiting:
            each.sendall(request)
            assert each.recv(1), "who waited is served when there are descriptors again"
            each.close()
    assert node.output().count("out of file descriptors") == 1, node.output()


@pytest.mark.exclusive
def test_connections_leave_descriptors_to_the_log_and_the_tables(make_node):
    node = make_node("node", "--memory", "16MiB", descriptor_limit=200).start()
    with contextlib.ExitStack() as stack:
        flood = [stack.enter_context(wire.Wire(node.port, timeout=20)) for _ in range(300)]
        # More than a segment of the log, and several tables.
        for number in range(100):
            flood[0].ok(wire.CREATE, {"collection": "c", "data": {"_id": str(number), "pad": os.urandom(500_000).hex()}})
        assert node.http("/health") == (200, "ok\n"), "a crowded node can still be looked at"
    with node.wire() as after:
        assert after.ask(wire.COUNT, {"collection": "c"}).value["count"] == 100
    assert sum("out of file descriptors" in line and "listener=port" in line for line in node.output().splitlines()) == 1


# Tools at another server's port


@pytest.mark.parametrize("greeting, said", [
    (b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", "is this another server?"), (b"SSH-2.0-OpenSSH_9.2p1\r\n", "is this another server?"),
    (b"-ERR unknown command 'NEXA'\r\n", "is this another server?"), (b"NEXA\x01\x10\0\0\xff\xff\xff\xff", "a response of 4294967295 bytes"),
    (b"", "timed out while")], ids=["HTTP", "SSH", "Redis", "a length without end", "silence"])
def test_tools_say_that_a_port_is_no_nodes(greeting, said):
    with socket.create_server(("127.0.0.1", 0)) as server:
        held = []

        def serve():
            with contextlib.suppress(OSError):
                while True:
                    held.append(server.accept()[0])
                    held[-1].sendall(greeting)

        threading.Thread(target=serve, daemon=True).start()
        port = server.getsockname()[1]
        for command in (["ping", "--port", str(port)], ["status", "--port", str(port)], ["promote", f"127.0.0.1:{port}"]):
            ran = tool(*command, "--timeout", "1", timeout=20)
            assert ran.returncode > 0 and said in ran.stderr and ran.stderr.count("\n") == 1, (command, ran)
        [each.close() for each in held]
