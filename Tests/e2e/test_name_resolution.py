"""Members that know each other by host names, which are slow, fail or change their addresses."""
import subprocess
from pathlib import Path

import pytest

from rig.cluster import Cluster, create
from rig.node import ROOT, Node, tool_ok
from rig.pagecache import COMPILER, needs_compiler

pytestmark = needs_compiler
HANGS, FAILS = "", "-"


class Named(Cluster):
    def __init__(self, directory: Path):
        super().__init__(directory)
        self.names, library = directory / "names", directory / "resolver.so"
        self.names.mkdir()
        source = ROOT / "clients/conformance/resolver.c"
        subprocess.run([str(COMPILER), "-shared", "-fPIC", "-Wall", "-Werror", "-o", library, source, "-ldl"], check=True)
        self.env = {"LD_PRELOAD": str(library), "NEXA_TEST_NAMES": str(self.names), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        for node in self.nodes:
            self.resolve(node, node.ip)
            node.env, node.advertised = self.env, f"{node.name}.test:{node.fixed_port}"
            for other in self.nodes:
                other.options = [option.replace(node.address, node.advertised) for option in other.options]
        for node in self.nodes[1:]:
            node.follows = self.nodes[0].advertised

    def resolve(self, node, address: str):
        (self.names / "new").write_text(address)
        (self.names / "new").rename(self.names / f"{node.name}.test")

    def write_on_successor(self):
        with self.wait(lambda: next(filter(Node.takes_writes, self.nodes[1:]), None), "a leader").wire() as link:
            create(link, "c", "after")


@pytest.fixture
def named(tmp_path):
    c = Named(tmp_path)
    try:
        yield c.start()
    finally:
        c.kill()


def test_the_hanging_name_of_a_dead_leader_delays_no_election(named):
    named.resolve(named[0], HANGS)
    # This process has never resolved the name.
    named[2].kill()
    named[2].start()
    named[0].kill()
    named.write_on_successor()


@pytest.mark.parametrize("result", [FAILS, HANGS], ids=["fails", "hangs"])
def test_members_elect_a_leader_while_the_name_server_is_down(named, result):
    for node in named.nodes:
        named.resolve(node, result)
    named[0].kill()
    named.write_on_successor()


def test_members_and_tools_follow_a_name_to_its_new_address(named):
    moved = named[2]
    moved.stop()
    moved.ip = "127.0.0.2"
    named.resolve(moved, moved.ip)
    moved.start()
    named.settle(named[0])
    tool_ok("switchover", named[0].advertised, "--to", "n3", env=named.env)
    named.wait_followers(named[0], named[1], leader=moved)
    named.settle(moved)
    tool_ok("cluster", "status", moved.advertised, env=named.env)
