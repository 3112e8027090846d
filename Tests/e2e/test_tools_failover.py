"""The shell, an import and `nexadb watch` with default options, while leaders fail and authentication is switched on."""
import base64
import json
import subprocess
from pathlib import Path

import pytest

from rig import wire
from rig.cluster import Cluster, create, ids
from rig.node import BINARY, environment, tool, tool_ok

# An import from a pipe waits for 64 KiB and for whole batches.
BATCH = 500
PADDING = "x" * 150


class Running:
    """A tool that reads a pipe and writes to files."""

    def __init__(self, directory: Path, node, *command: str, env: dict | None = None):
        self.output, self.errors = directory / f"{command[0]}.out", directory / f"{command[0]}.err"
        with open(self.output, "w") as output, open(self.errors, "w") as errors:
            self.process = subprocess.Popen([str(BINARY), *command, "--port", str(node.port)], stdin=subprocess.PIPE, stdout=output,
                                            stderr=errors, text=True, env=environment(env))

    def feed(self, text: str):
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def lines(self) -> list[str]:
        assert self.process.poll() in (None, 0), self.errors.read_text()
        return self.output.read_text().split("\n")[:-1]

    def finish(self):
        self.process.stdin.close()
        assert self.process.wait(30) == 0, self.errors.read_text()


class Tools:
    """The three tools at one node. Each round the shell inserts a document, which `watch` prints, and the import a batch."""

    def __init__(self, c: Cluster, directory: Path, env: dict | None = None):
        self.c, self.rounds = c, 0
        self.watch = Running(directory, c[0], "watch", "typed", env=env)
        self.shell = Running(directory, c[0], "shell", env=env)
        self.load = Running(directory, c[0], "import", "loaded", "-", "--format", "jsonl", env=env)

    def begin(self):
        self.c.wait(lambda: self.c[0].status()["subscriptions"] == 1, "a subscription")
        self.send()
        self.wait(self.c[0])

    def send(self):
        self.shell.feed(f'db.typed.insert({{_id: "{self.rounds}"}})\n')
        self.load.feed("".join(json.dumps({"_id": f"{self.rounds}-{n}", "pad": PADDING}) + "\n" for n in range(BATCH)))
        self.rounds += 1

    def wait(self, node, **log_in):
        """Until every round is on `node`: sooner than the 30 s after which a tool gives up on a silent node."""
        def loaded() -> bool:
            self.load.lines()
            with node.wire() as link:
                link.connect(**log_in)
                return link.ask(wire.COUNT, {"collection": "loaded"}).value.get("count") == self.rounds * BATCH
        self.c.wait(lambda: len(self.shell.lines()) == len(self.watch.lines()) == self.rounds and loaded(), "all rounds", within=25)

    def finish(self):
        self.shell.finish()
        self.load.finish()
        assert [json.loads(line)["documentKey"]["_id"] for line in self.watch.lines()] == [str(n) for n in range(self.rounds)]


@pytest.fixture
def start_tools(tmp_path):
    made = []

    def start(c: Cluster, env: dict | None = None) -> Tools:
        made.append(Tools(c, tmp_path, env))
        made[-1].begin()
        return made[-1]

    yield start
    for tools in made:
        for each in (tools.watch, tools.shell, tools.load):
            each.process.kill()
            each.process.wait()


def wait_for_successor(c: Cluster, old):
    others = [node for node in c.nodes if node is not old]
    c.wait(lambda: any(node.takes_writes() for node in others), "a new leader", within=30)
    return next(node for node in others if node.takes_writes())


def test_tools_ride_through_frozen_and_killed_leaders(cluster, start_tools):
    c = cluster(3)
    tools = start_tools(c)
    leader = c[0]
    for fault in ("frozen", "thawed after the election", "killed"):
        c.settle(leader)
        old = leader
        if fault == "killed":
            old.kill()
        else:
            old.freeze()
        tools.send()
        leader = wait_for_successor(c, old)
        if fault == "thawed after the election":
            old.thaw()
        tools.wait(leader)
        if fault == "frozen":
            old.thaw()
    tools.finish()
    assert ids(leader, "typed") == ["0", "1", "2", "3"]


def test_idle_tools_learn_members_that_are_added_later(cluster, start_tools):
    c = cluster(3, with_members=False)
    tools = start_tools(c)
    for node in c.nodes[1:]:
        tool_ok("cluster", "add", c[0].address, "--name", node.name, "--address", node.address)
    c.settle(c[0])

    def polls() -> float:
        return c[0].metric('nexadb_requests_total{type="STATUS"')
    # Three monitors poll once a second and `watch` twice: twelve polls take more than two seconds.
    seen = polls()
    c.wait(lambda: polls() >= seen + 12, "polls of the members")
    c[0].kill()
    tools.send()
    tools.wait(wait_for_successor(c, c[0]))
    tools.finish()


def test_tools_log_in_when_the_first_user_is_created(cluster, start_tools):
    c = cluster(1)
    log_in = {"username": "root", "password": "a long enough password"}
    tools = start_tools(c, {"NEXADB_USER": "root", "NEXADB_PASSWORD": log_in["password"]})
    with c[0].wire() as link:
        assert link.ask(wire.CREATE_USER, {**log_in, "role": "admin"}).type == wire.SUCCESS
    tools.send()
    tools.wait(c[0], **log_in)
    tools.finish()


def test_tools_send_a_write_concern_only_when_asked(cluster, tmp_path):
    c = cluster(3, "--failover", "off", "--default-write-concern", "majority", "--request-timeout", "300ms")
    with c[0].wire() as link:
        create(link, "bench", "first", options={"w": 3, "wtimeout_ms": 20_000})
    c[1].kill()
    c[2].kill()
    file = tmp_path / "in.jsonl"
    file.write_text("{}\n")
    at = ("--port", str(c[0].port))
    load = ("import", "bench", str(file), "--no-state", "--retry-for", "0", *at)
    bench = ("bench", "--mix", "create", "-c", "1", "--requests", "1", "--warm-up", "0", *at)
    for command in (("shell", "-e", "db.bench.insert({}, {wtimeout_ms: 100})", *at), load, bench):
        done = tool(*command)
        assert done.returncode != 0 and "WRITE_CONCERN_TIMEOUT" in done.stdout + done.stderr, done
    for command in (("shell", "-e", "db.bench.insert({}, {w: 1})", *at), (*load, "--write-concern", "1"), (*bench, "--write-concern", "1")):
        done = tool_ok(*command)


def test_watch_leaves_a_node_that_is_cut_off_from_the_cluster(proxied, tmp_path):
    c = proxied(3, "--failover", "off")
    watch = Running(tmp_path, c[2], "watch", "c", "--count", "2")
    try:
        c.wait(lambda: c[2].status()["subscriptions"] == 1, "a subscription")
        with c[0].wire() as link:
            create(link, "c", "before", options={"w": "majority"})
            c.wait(watch.lines, "the first event")
            c.proxy.hold(*c.ways(c[2]))
            create(link, "c", "after", options={"w": "majority"})
        watch.finish()
        assert [json.loads(line)["documentKey"]["_id"] for line in watch.lines()] == ["before", "after"]
    finally:
        watch.process.kill()


def test_watch_resumes_on_another_node_if_one_was_rebuilt_from_a_snapshot(cluster):
    c = cluster()
    with c[0].wire() as link:
        token = base64.b64encode(link.ok(wire.SUBSCRIBE_CHANGES, collection="c")["resume_token"]).decode()
    with c[0].wire() as link:
        create(link, "c", "missed")
    tool_ok("resync", c[2].address)
    c.wait(lambda: "snapshot received" in c[2].output() and c[2].output().count("data open") == 2, "a snapshot")
    c.settle(c[0])
    ran = tool_ok("watch", "c", "--resume", token, "--count", "1", "--port", str(c[2].port))
    assert json.loads(ran.stdout)["documentKey"]["_id"] == "missed" and "resuming on" in ran.stderr
