"""Fixtures of the end-to-end tests: nodes with directories of their own, a seed that is printed, and a report at the end of the run."""
import os
import random
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from rig import cluster as rig_cluster
from rig import network as rig_network
from rig import node as rig_node
from rig import proxy as rig_proxy
from rig.archive import Repository
from rig.certificates import Authority
from rig.directory import Directory
from rig.gateway import Http
from rig.plain import PlainClient, connect
from rig.ports import free_ports
from rig.scale import IS_SOAK, scaled
from rig.slow_disk import loaded, slow  # noqa: F401
from rig.thirdparty import ETCD, Etcd

REPORT: list[str] = []
CORE = {line for line in (Path(__file__).parent / "core.txt").read_text().splitlines() if line.startswith("test_")}
# `make test` draws the same inputs every time, so its result depends on the change under test.
SEED = scaled(1, time.time_ns() % 1_000_000_007, "NEXA_TEST_SEED")
# The workers of pytest-xdist inherit it.
os.environ["NEXA_TEST_SEED"] = str(SEED)


def pytest_addoption(parser):
    parser.addoption("--kill-rounds", type=int, default=scaled(6, 12, "NEXA_KILL_ROUNDS"), help="rounds of the random SIGKILL loop")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Marks the cases of core.txt. Leaves out those marked `soak`, unless NEXA_SOAK is set or functions are selected by name."""
    unmatched = set(CORE)
    for item in items:
        names = CORE.intersection((item.path.name, f"{item.path.name}::{item.originalname}", f"{item.path.name}::{item.name}"))
        unmatched -= names
        if names:
            item.add_marker("core")
    if config.option.markexpr == "core" and unmatched:
        # After `pytest.exit`, xdist would restart its workers for minutes and never show the message.
        raise LookupError(f"core.txt names tests that do not exist: {', '.join(sorted(unmatched))}")
    if IS_SOAK or any("::" in argument for argument in config.args):
        return
    config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("soak")])
    items[:] = [item for item in items if not item.get_closest_marker("soak")]


def pytest_runtest_logreport(report):
    if report.when == "teardown":
        REPORT.extend(line for name, line in report.user_properties if name == "report")


def pytest_report_header():
    return f"node: {' '.join([str(rig_node.BINARY), *rig_node.MORE_FLAGS])}   seed: NEXA_TEST_SEED={SEED}"


def pytest_sessionstart():
    if not rig_node.BINARY.exists():
        pytest.exit(f"no node to test at {rig_node.BINARY}: build it (make build) or set NEXADB_BIN", returncode=2)


def pytest_terminal_summary(terminalreporter, exitstatus):
    if exitstatus:
        terminalreporter.write_line(f"random tests play the same again with NEXA_TEST_SEED={SEED}")
    if REPORT:
        terminalreporter.section("what was measured")
        for line in REPORT:
            terminalreporter.write_line(line)


@pytest.fixture(autouse=True)
def no_event_loop_stalls():
    """Fails a test in which one turn of an event loop used too much CPU time. Unlike elapsed time,
    that hardly depends on the machine's load."""
    yield
    stalls = rig_node.take_stalls(int(os.environ.get("NEXA_TURN_MILLISECONDS", "250")))
    assert not stalls, "\n".join(stalls)


@pytest.fixture
def report(record_property):
    """Takes lines that the run prints at its end, whatever pytest captures."""
    return lambda line: record_property("report", line)


@pytest.fixture
def rng(request):
    """Random numbers that depend on the run's seed and the test's name, so that one test can be run again alone."""
    return random.Random(f"{SEED}/{request.node.name}")


@pytest.fixture
def make_node(tmp_path):
    """Makes nodes that are surely gone when the test ends; `make_node("a", "--memory", "64MiB")` is not started yet."""
    made = []

    def make(name="node", *options, **settings):
        made.append(rig_node.Node(tmp_path / name, *options, **settings))
        return made[-1]

    yield make
    for each in made:
        each.kill()


@pytest.fixture
def cluster(tmp_path):
    """Starts a leader and followers; `cluster(3, "--memory", "16MiB")` with two followers. Surely gone when the test ends."""
    made = []

    def make(count=3, *options, **settings):
        made.append(rig_cluster.Cluster(tmp_path, count, options, **settings))
        return made[-1].start()

    yield make
    for each in made:
        each.kill()


@pytest.fixture
def directory(tmp_path, make_node):
    if not ETCD:
        pytest.skip("no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
    authority = Authority(tmp_path)
    with Etcd(tmp_path / "etcd", free_ports(3), authority) as etcd:
        yield Directory(etcd, authority, make_node)


@pytest.fixture
def proxied(tmp_path, rng):
    """As `cluster`, with a proxy in front of every node: `proxied(3).proxy.hold(...)`."""
    made = []

    def make(count=3, *options, **settings):
        made.append(rig_cluster.Cluster(tmp_path, count, options, proxy=rig_proxy.Proxy(rng), **settings))
        return made[-1].start()

    yield make
    for each in made:
        each.kill()
        each.proxy.close()


@pytest.fixture
def throttled(rng):
    """`throttled(node).port` leads to the node at 2 MB/s. An import saves its position and draws its
    progress after 0.2 s, by when a fast machine has otherwise finished."""
    proxy = rig_proxy.Proxy(rng)
    proxy.way(rig_proxy.CLIENT, "node").bytes_per_second = 2_000_000

    def front(node):
        (port,) = free_ports(1)
        proxy.front("node", port, node.port)
        return SimpleNamespace(port=port)
    yield front
    proxy.close()


@pytest.fixture
def network():
    """The test runs in a network of its own, to which it adds hosts; or a skip that says why not."""
    with rig_network.Network() as made:
        yield made


@pytest.fixture
def make_disk(tmp_path):
    """`make_disk("a", 256)` is a file system of 256 MiB of its own, or a skip that says why not."""
    made = []

    def make(name, mebibytes):
        place = tmp_path / name
        place.mkdir()
        mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", str(place)], capture_output=True, text=True)
        if mounted.returncode:
            pytest.skip(f"no small file system to fill: {mounted.stderr.strip()}")
        made.append(place)
        return place

    yield make
    for place in made:
        subprocess.run(["umount", "-l", str(place)], check=True)


@pytest.fixture
def small_disk(make_disk):
    return make_disk("small", 256)


@pytest.fixture(scope="session")
def chaos_rounds():
    """How often the tests of clusters in trouble do their worst: 1 is what continuous integration takes, a soak takes more."""
    return float(os.environ.get("NEXA_CHAOS_ROUNDS", "1"))


@pytest.fixture(scope="module")
def node(request, tmp_path_factory):
    """One running node for the tests of a module, with the module's NODE_OPTIONS. It must survive
    them and stop cleanly. If the module sets CHECKS_DATA, `nexadb check` must then pass."""
    options = getattr(request.module, "NODE_OPTIONS", ())
    with rig_node.Node(tmp_path_factory.mktemp("module") / "node", *options) as one:
        yield one
        assert one.alive, f"the node died:\n{one.output()[-3000:]}"
        assert one.stop() == 0, one.output()[-3000:]
    if getattr(request.module, "CHECKS_DATA", False):
        rig_node.tool_ok("check", str(one.data))


@pytest.fixture
def link(node):
    with connect(node) as one:
        yield one


@pytest.fixture
def db(node):
    with PlainClient(node.port) as client:
        yield client


@pytest.fixture
def api(node):
    return Http(node)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path / "backups")


@pytest.fixture
def name(request):
    """A collection name of the test's own."""
    return "".join(c if c.isalnum() else "_" for c in request.node.name)[:100]
