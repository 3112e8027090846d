import pytest
from replica_set import ReplicaSet
from rig.differential.mongodb import RELEASE_PACKAGE, program
from tool import Tool

from nexadb import NexaClient


@pytest.fixture(scope="session")
def make_replica_set(tmp_path_factory):
    try:
        program(RELEASE_PACKAGE)
    except SystemExit as missing:
        pytest.skip(str(missing))
    made = []

    def make(count=1, *options, **settings):
        made.append(ReplicaSet(tmp_path_factory.mktemp("mongodb"), count, *options, **settings))
        return made[-1].start()

    yield make
    for each in made:
        each.kill()


@pytest.fixture(scope="session")
def replica_set(make_replica_set):
    return make_replica_set(1, "--setParameter", "enableTestCommands=true", "--setParameter", "ttlMonitorEnabled=false")


@pytest.fixture
def source(replica_set, name):
    """A database of MongoDB for this test."""
    return replica_set.client[name[-60:].lstrip("_0123456789")]


@pytest.fixture
def target(node, source):
    """The database of that name on the node."""
    with NexaClient(host="127.0.0.1", port=node.port, database=source.name, verbatim=True) as client:
        yield client


@pytest.fixture
def start(tmp_path):
    """Starts the command with these arguments. It is killed when the test ends."""
    made = []

    def start(*arguments, **settings):
        made.append(Tool(tmp_path / f"run-{len(made)}.log", *arguments, **settings))
        return made[-1]

    yield start
    for each in made:
        each.kill()


@pytest.fixture
def migrate(start, replica_set, node, source):
    """Starts a migration, by default of `source`."""
    return lambda *flags, names=(source.name,): start("--from", replica_set.uri, "--to", f"nexadb://127.0.0.1:{node.port}", *names, *flags)
