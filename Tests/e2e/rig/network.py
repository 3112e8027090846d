"""Hosts on one machine: a network namespace for each, around one that routes between them and in which the test itself runs.

    host 1 (10.0.1.2) ──┐
    host 2 (10.0.2.2) ──┼── the test: its sockets, threads and child processes
    host 3 (10.0.3.2) ──┘

A partition drops packets without a word, so the kernels' TCP retransmits and times out as on a real network. The test reaches every host in
any case. The machine's own network is not changed, and nothing is left behind: a namespace ends with its last process and descriptor.
"""
import ctypes
import itertools
import os
import shutil
import subprocess

import pytest

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000


def checked(result: int):
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def present_namespace() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def new_namespace() -> int:
    """Moves the calling thread into it."""
    checked(LIBC.unshare(CLONE_NEWNET))
    return present_namespace()


def ip(*lines: str, inside: tuple[str, ...] = ()):
    done = subprocess.run([*inside, "ip", "-batch", "-"], input="\n".join(lines) + "\n", capture_output=True, text=True)
    assert done.returncode == 0, f"{lines}: {done.stderr}"


class Host:
    def __init__(self, number: int, namespace: int):
        self.address, self.namespace = f"10.0.{number}.2", namespace
        self.path = f"/proc/{os.getpid()}/fd/{namespace}"
        #: In front of a command that is to run on this host. It keeps its process id.
        self.prefix = ("nsenter", f"--net={self.path}")


class Network:
    """`with Network() as network:` the calling thread is the router until the block ends."""

    def __enter__(self):
        if not shutil.which("ip"):
            pytest.skip("no ip: `Tests/scripts/setup.sh e2e` installs iproute2")
        self.hosts: list[Host] = []
        self.rules: list[str] = []
        self.outside = present_namespace()
        try:
            self.router = new_namespace()
        except OSError as error:
            os.close(self.outside)
            pytest.skip(f"no network namespaces here: {error}")
        ip("link set lo up")
        with open("/proc/sys/net/ipv4/ip_forward", "w") as setting:
            setting.write("1")
        return self

    def __exit__(self, *_):
        checked(LIBC.setns(self.outside, CLONE_NEWNET))
        for descriptor in (self.outside, self.router, *(host.namespace for host in self.hosts)):
            os.close(descriptor)

    def add_host(self) -> Host:
        number = len(self.hosts) + 1
        host = Host(number, new_namespace())
        self.hosts.append(host)
        checked(LIBC.setns(self.router, CLONE_NEWNET))
        ip(f"link add to{number} type veth peer name eth0 netns {host.path}", f"address add 10.0.{number}.1/24 dev to{number}",
           f"link set to{number} up")
        ip("link set lo up", f"address add {host.address}/24 dev eth0", "link set eth0 up", f"route add default via 10.0.{number}.1",
           inside=host.prefix)
        return host

    def lose(self, ways: list[tuple[Host, Host]]):
        """From now on the packets of these (source, target) are lost, and no others."""
        rules = [f"from {source.address} to {target.address} blackhole" for source, target in ways]
        ip(*(f"rule add {rule}" for rule in rules if rule not in self.rules), *(f"rule delete {rule}" for rule in self.rules if rule not in rules))
        self.rules = rules

    def drop(self, sources: list[Host], targets: list[Host]):
        """Loses the packets from these hosts to those, but not in the other direction."""
        self.lose(list(itertools.product(sources, targets)))

    def split(self, *sides: list[Host]):
        """Loses the packets between hosts of different sides."""
        self.lose([way for one, other in itertools.permutations(sides, 2) for way in itertools.product(one, other)])

    def heal(self):
        self.lose([])
