"""The commands for clusters: what they report about unhealthy members, and member changes through any node."""
import json
import re
import shlex
import shutil

from rig.cluster import Cluster, admin, create, ids
from rig.damage import EAGER, Rot, compact, fill
from rig.node import ROOT, tool, tool_ok


def status(*nodes) -> tuple[int, dict[str, tuple[str, str]]]:
    """The exit code, and VOTER and HEALTH by name."""
    done = tool("cluster", "status", *(node.address for node in nodes))
    header, *rows = done.stdout.splitlines()
    voter, health = header.index("VOTER"), header.index("HEALTH")
    return done.returncode, {row.split()[0]: (row[voter:health].strip(), row[health:]) for row in rows}


HEALTHY = (0, dict.fromkeys(["n1", "n2", "n3"], ("yes", "ok")))


def test_a_dead_member_shows_in_status_lag_and_metrics(cluster):
    c = cluster(3, "--failover", "off")
    c.wait(lambda: status(c[1]) == HEALTHY, "a healthy cluster")
    assert admin(c[0], "cluster", "lag").returncode == 0
    assert c[0].metric('nexadb_repl_connected{peer="n3"}') == 1

    c[2].kill()
    c.wait(lambda: c[0].metric('nexadb_repl_connected{peer="n3"}') == 0, "a sample of 0")
    assert c[0].metric('nexadb_repl_sync_member{peer="n3"}') == c[0].metric('nexadb_repl_peer_durable_lsn{peer="n3"}') == 0
    lag = admin(c[0], "cluster", "lag")
    assert lag.returncode == 1 and re.search(r"^n3 +disconnected", lag.stdout, re.M), lag
    code, rows = status(c[1])
    assert code == 1 and rows["n3"][0] == "yes" and rows["n3"][1].startswith("down: ") and rows["n2"] == ("yes", "ok"), rows
    assert status(c[0], c[1])[0] == 0, "with several addresses only those are checked"

    c[0].kill()
    c.wait(lambda: status(c[1])[1]["n2"] == ("yes", "not following"), "a follower without a leader")


def test_status_names_a_member_that_has_founded_another_cluster(cluster):
    c = cluster(3)
    c.wait(lambda: status(c[0]) == HEALTHY, "a healthy cluster")
    c[2].kill()
    shutil.rmtree(c[2].data)
    members = c[2].options.index("--members")
    del c[2].options[members:members + 2]
    c[2].follows = None
    c[2].start()
    # It leads its own cluster only until the leader reaches it, which may be before any poll.
    c.wait(lambda: status(c[1])[1]["n3"][1] == "belongs to another cluster", "a second cluster")
    for seeds in ([c[1]], c.nodes):
        code, rows = status(*seeds)
        assert code == 1 and rows["n3"][1] == "belongs to another cluster", rows


def test_status_shows_the_ailment_of_a_member(cluster):
    # A sole member has nobody to repair itself from, so the damage stays.
    c = cluster(1, *EAGER)
    fill(c[0])
    assert status(c[0]) == (0, {"n1": ("yes", "ok")})
    compact(c[0])
    Rot(c[0]).until_found()
    c.wait(lambda: c[0].http("/health")[0] == 503, "a failing health check")
    code, rows = status(c[0])
    assert code == 1 and "damaged" in rows["n1"][1], rows


def test_the_leader_is_removed_through_a_follower(cluster):
    c = cluster(3)
    c.wait(lambda: status(c[0]) == HEALTHY, "a healthy cluster")
    tool_ok("cluster", "remove", c[1].address, "--name", "n1")
    leader = c.wait_leader()
    assert leader is not c[0]
    c.wait(lambda: status(c[0]) == (0, {**HEALTHY[1], "n1": ("no", "ok")}), "a follower without a vote")
    follower = next(node for node in c.nodes[1:] if node is not leader)
    added = tool("cluster", "add", follower.address, "--name", "n1", "--address", c[0].address)
    assert added.returncode == 0 and f"the leader is {leader.address}" in added.stderr, added.stderr
    c.wait(lambda: status(c[0]) == HEALTHY, "three voters")


def test_verify_names_indexes(cluster):
    c = cluster(2)
    tool_ok("shell", "--port", str(c[0].port), "-e", 'db.users.insert({email: "a"})', "-e", "db.users.createIndex({email: 1})")
    verified = tool("cluster", "verify", c[0].address, c[1].address)
    assert verified.returncode == 0 and "default.users index email_1" in verified.stdout and "key space" not in verified.stdout, verified


def test_verify_fails_for_a_repository_without_backups(node, tmp_path):
    repository = str(tmp_path / "backups")
    assert tool("backup", "create", repository, "--port", str(node.port), "--name", "only").returncode == 0
    (tmp_path / "backups/backups/only.json").unlink()
    empty = tool("backup", "verify", repository, "--json")
    assert empty.returncode == 3 and "holds no backup" in empty.stderr and json.loads(empty.stdout)["ok"] is False, empty


def test_one_node_grows_into_three_as_documented(tmp_path, make_node):
    section = (ROOT / "docs/operating/operations.md").read_text().split("### From one node to three\n")[1]
    commands = re.findall(r"^db(\d)\$ nexadb (.*)$", section.split("```")[1], re.M)
    assert len(commands) == 6
    c = Cluster(tmp_path, 3, with_members=False)
    with make_node("n1") as single, single.wire() as link:
        create(link, "c", "before")
    try:
        for host, command in commands:
            # Each machine of the page is a port and a data directory here.
            command = re.sub(r"db(\d):6970", lambda found: c[int(found[1]) - 1].address, command)
            words = shlex.split(re.sub(r"--host \S+", "--host 127.0.0.1", command))
            if words[0] == "serve":
                node = c[int(host) - 1]
                node.follows = None
                node.options += words[1:]
                node.start()
            else:
                done = tool(*words)
                assert done.returncode == 0 or words[:2] == ["cluster", "status"], (command, done.stderr)
        c.wait(lambda: status(c[0]) == HEALTHY, "three voters")
        c[0].kill()
        leader = c.wait_leader()
        c.wait(leader.takes_writes, "writes")
        with leader.wire() as link:
            create(link, "c", "after", options={"w": "majority"})
        assert ids(leader, "c") == ["after", "before"]
    finally:
        c.kill()


def test_seconds_out_of_range_are_a_usage_error(node):
    address = f"127.0.0.1:{node.port}"
    for arguments in (["promote", address, "--timeout=nan"], ["cluster", "status", address, "--timeout=inf"],
                      ["cluster", "verify", address, address, "--wait=-1"]):
        done = tool(*arguments)
        assert done.returncode == 64 and "seconds" in done.stderr, done
