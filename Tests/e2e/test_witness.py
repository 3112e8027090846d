"""A third party for two nodes: the witness by its own protocol, and clusters of two with a witness and with etcd, whose nodes die in turn."""
import threading

import pytest

from rig import wire
from rig.certificates import Authority
from rig.cluster import Cluster
from rig.node import tool
from rig.ports import free_ports
from rig.sessions import Crew
from rig.thirdparty import ETCD, PASSWORD, SHARED_RECORD, Etcd, EtcdMember, Witness, witness_tool


@pytest.fixture
def make_witness(tmp_path):
    made = []

    def make(name="witness", *options):
        made.append(Witness(tmp_path / name, *options))
        return made[-1]

    yield make
    for each in made:
        each.kill()


# The witness


def test_only_who_read_the_last_version_writes(make_witness):
    witness = make_witness().start()
    assert witness.ask(name="a").value == {"version": 0, "value": None}
    assert witness.ask(name="a", version=0, value=b"one").value == {"written": True, "version": 1}
    assert witness.ask(name="a", version=0, value=b"two").value == {"written": False, "version": None}
    assert witness.ask(name="a", version=1, value=b"two").value == {"written": True, "version": 2}
    assert witness.ask(name="a").value == {"version": 2, "value": b"two"}
    assert witness.ask(name="b").value == {"version": 0, "value": None}


def test_nothing_answered_is_forgotten(make_witness):
    """Two clients count in one record, one up after the other, while the witness is killed now and then."""
    witness = make_witness().start()
    rounds, counted, unanswered, faults = 4, [0, 0], [0, 0], []

    def count(client: int):
        seen = 0
        while counted[client] < 50 * rounds and not faults:
            try:
                with witness.wire(timeout=5) as link:
                    while counted[client] < 50 * rounds:
                        present = link.ask(SHARED_RECORD, {"name": "n"}).value
                        number = int(present["value"] or b"0")
                        if present["version"] < seen or number != present["version"]:
                            faults.append((client, seen, present))
                        unanswered[client] += 1
                        answer = link.ask(SHARED_RECORD, {"name": "n", "version": number, "value": b"%d" % (number + 1)}).value
                        unanswered[client] -= 1
                        if answer["written"]:
                            counted[client] += 1
                            seen = answer["version"]
            except (OSError, wire.Closed):
                continue

    clients = [threading.Thread(target=count, args=(client,), daemon=True) for client in range(2)]
    [client.start() for client in clients]
    for done in range(1, rounds):
        while sum(counted) < 100 * done and not faults and any(client.is_alive() for client in clients):
            clients[0].join(0.001)
        witness.kill()
        witness.start()
    [client.join(60) for client in clients]
    assert not faults and not any(client.is_alive() for client in clients)
    version = witness.ask(name="n").value["version"]
    assert sum(counted) <= version <= sum(counted) + sum(unanswered)
    assert witness.own_bytes() < 12 << 20
    assert witness.stop() == 0


def test_a_witness_says_what_is_wrong(make_witness, tmp_path):
    witness = make_witness().start()
    witness.ask(name="good", version=0, value=b"x")
    witness.ask(name="bad", version=0, value=b"x")
    for options, reason in [
            (["--port", str(witness.port), "--data-dir", str(tmp_path / "other")], "address already in use"),
            (["--port", "0", "--data-dir", str(witness.data)], f"is in use by process {witness.pid}"),
            (["--port", "0", "--data-dir", str(tmp_path / "other"), "--host", "0.0.0.0"], "--password-file")]:
        refused = witness_tool(*options)
        assert refused.returncode == 1 and reason in refused.stderr, refused
    for fields, code in [({}, "BAD_REQUEST"), ({"name": "../x"}, "BAD_REQUEST"), ({"name": "a", "value": "text"}, "BAD_REQUEST"),
                         ({"name": "a", "value": b"x"}, "BAD_REQUEST"), ({"name": "a", "version": 0, "value": b"x" * 9000}, "TOO_LARGE")]:
        assert witness.ask(**fields).code == code, fields
    with witness.wire() as link:
        assert link.ask(wire.CREATE, {"collection": "a", "data": {}}).code == "UNSUPPORTED"
        link.raw(b"GET / HTTP/1.1\r\n\r\n")
        assert link.recv().code == "BAD_FRAME" and link.at_end()
    assert witness.stop() == 0
    (witness.data / "bad.record").write_bytes(b"spoilt")
    witness.start()
    assert "bad.record is damaged" in witness.output()
    assert witness.ask(name="bad").code == "CORRUPTION"
    assert witness.ask(name="good").value["version"] == 1


def test_a_witness_with_a_password_serves_who_knows_it(make_witness, tmp_path):
    (tmp_path / "password").write_text(PASSWORD + "\n")
    witness = make_witness("witness", "--password-file", str(tmp_path / "password")).start()
    assert witness.ask(name="a").code == "UNAUTHENTICATED"
    with witness.wire() as link:
        assert link.ask(wire.CONNECT, {"password": "wrong"}).code == "UNAUTHENTICATED"
        assert link.ask(SHARED_RECORD, {"name": "a"}).code == "UNAUTHENTICATED"
        link.connect(password=PASSWORD)
        assert link.ask(SHARED_RECORD, {"name": "a"}).value["version"] == 0
    place = ("--host", "127.0.0.1", "--port", str(witness.port))
    assert tool("ping", *place, env={"NEXADB_PASSWORD": PASSWORD}).returncode == 0
    assert "witness" in tool("status", *place, env={"NEXADB_PASSWORD": PASSWORD}).stdout


# Two nodes


@pytest.fixture(params=["witness", "etcd"])
def third_party(request, tmp_path, make_witness):
    """With TLS and a password, and the flags that lead nodes there."""
    authority = Authority(tmp_path)
    (tmp_path / "password").write_text(PASSWORD + "\n")
    options = ["--coordination-tls", "--coordination-tls-ca", str(authority.ca), "--coordination-password-file", str(tmp_path / "password")]
    if request.param == "witness":
        certificate, key = authority.sign("witness")
        store = make_witness(
            "witness", "--password-file", str(tmp_path / "password"), "--tls-cert", str(certificate), "--tls-key", str(key)).start()
    else:
        if not ETCD:
            pytest.skip("no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
        store = Etcd(tmp_path / "etcd", free_ports(3), authority).start().secure("nexa")
        options += ["--coordination-user", "nexa"]
    yield store, ["--coordination", store.address, *options]
    store.kill()


def coordination(node) -> str:
    return node.replication().get("coordination") or ""


def wait_complete(c):
    """Until the record says that both have everything: from then on either can go on alone."""
    c.wait(lambda: "n1 and n2 have everything" in coordination(c.wait_leader()), "record with both nodes", 30)


def write(node, **options) -> wire.Answer:
    """A new document, for a majority."""
    with node.wire() as link:
        return link.ask(wire.CREATE, {"collection": "probe", "data": {}, "w": "majority", **options})


def test_either_of_two_nodes_goes_on_alone(cluster, third_party, rng):
    store, options = third_party
    c = cluster(2, *options)
    with Crew(c, rng) as crew:
        for _ in range(2):
            wait_complete(c)
            crew.wait(20)
            old = c.wait_leader()
            old.kill()
            c.wait(lambda: (found := c.leader()) is not None and found is not old, "another leader", 30)
            new = c.wait_leader()
            c.wait(lambda: f"{new.name} has everything" in coordination(new), "leader that goes on alone", 30)
            crew.wait(20)
            old.start()
            c.settle(new)
        # Nobody needs the third party while both are well.
        wait_complete(c)
        store.kill()
        c.wait(lambda: "cannot be used" in coordination(c.wait_leader()), "word that the third party is gone", 30)
        crew.wait(20)
        store.start()
    c.settle(c.wait_leader())
    crew.judge()


@pytest.mark.parametrize("third_party", ["witness"], indirect=True)
def test_without_the_third_party_nobody_goes_on_alone(cluster, third_party):
    store, options = third_party
    c = cluster(2, *options)
    wait_complete(c)
    leader = c.wait_leader()
    follower = next(node for node in c.nodes if node is not leader)
    store.kill()
    follower.kill()
    assert write(leader, wtimeout_ms=3000).code in ("WRITE_CONCERN_TIMEOUT", "NOT_LEADER")
    store.start()
    c.wait(lambda: write(leader, wtimeout_ms=1000).type == wire.SUCCESS, "a majority write", 30)
    # What comes back alone and lacks it does not lead.
    leader.kill()
    follower.start()
    c.wait(lambda: f"{leader.name} has everything" in coordination(follower), "look at the record", 30)
    assert follower.replication()["role"] != "leader"
    leader.start()
    c.wait(lambda: write(c.wait_leader(), wtimeout_ms=1000).type == wire.SUCCESS, "a majority write", 30)


@pytest.fixture
def pair_and_etcd(tmp_path, network):
    """Two nodes and three members of etcd, on five hosts."""
    if not ETCD:
        pytest.skip("no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
    hosts = [network.add_host() for _ in range(3)]
    members = [EtcdMember(tmp_path / f"etcd-{host.address}", host, hosts) for host in hosts]
    endpoints = ",".join(f"{host.address}:2379" for host in hosts)
    c = Cluster(tmp_path, 2, ("--coordination", f"etcd://{endpoints}/pair"), network=network)
    try:
        [member.spawn() for member in members]
        yield c.start(), hosts
    finally:
        [each.kill() for each in (c, *members)]


def test_two_nodes_lose_nothing_while_etcd_is_partitioned(pair_and_etcd, network, rng):
    c, etcd = pair_and_etcd
    with Crew(c, rng) as crew:
        # No member of etcd has a quorum: the leader goes on with its follower.
        wait_complete(c)
        old = c.wait_leader()
        new = next(node for node in c.nodes if node is not old)
        before = old.replication()["epoch"]
        network.split(*([host] for host in etcd))
        c.wait(lambda: "cannot be used" in coordination(old), "word that etcd does not answer", 60)
        crew.wait(20)
        assert write(old, wtimeout_ms=10_000).type == wire.SUCCESS and old.replication()["epoch"] == before

        # The leader keeps only the member that both nodes name first; the follower has the other two, and so the quorum.
        network.split([old.host, etcd[0]], [new.host, *etcd[1:]])
        c.wait(lambda: write(new, wtimeout_ms=1000).type == wire.SUCCESS, "a majority write on the side of etcd's quorum", 60)
        assert write(old, wtimeout_ms=1000).type != wire.SUCCESS
        crew.wait(20)
        network.heal()
        c.settle(new, within=60)
    c.settle(c.wait_leader())
    crew.judge()
