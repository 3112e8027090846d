"""The limits of transactions, the rights of their users, and transactions on followers."""
import pytest

from rig import wire
from rig.transaction_link import Link
from rig.waiting import wait_until

LIMITS = ("--transaction-write-bytes", "1MiB", "--transaction-read-bytes", "1MiB", "--max-transactions", "8")
NODE_OPTIONS = ("--memory", "64MiB", *LIMITS)


@pytest.fixture
def link(node):
    with Link(node) as made:
        wait_until(lambda: not made.open_transactions(), "the transactions of closed connections to end")
        yield made


def first_error(responses) -> tuple[str, str]:
    refusal = next(each for each in responses if each.type == wire.ERROR)
    assert refusal.value["setting"] in refusal.value["error"]
    return refusal.code, refusal.value["setting"]


def test_the_write_set_is_limited(link, name):
    transaction = link.begin()
    writes = (transaction.ask(wire.CREATE, collection=name, data={"pad": "x" * 100_000}) for _ in range(11))
    assert first_error(writes) == ("TRANSACTION_TOO_LARGE", "transaction-write-bytes")
    assert transaction.commit().type == wire.ERROR and link.ids(name) == []


def test_a_write_by_filter_fails_instead_of_stopping_early(link, name):
    link.ok(wire.BATCH_WRITE, collection=name, documents=[{"pad": "x" * 1000} for _ in range(2000)])
    transaction = link.begin()
    change = transaction.ask(wire.UPDATE_BY_FILTER, collection=name, filters={}, updates={"n": 1}, many=True)
    assert first_error([change]) == ("TRANSACTION_TOO_LARGE", "transaction-write-bytes")
    assert transaction.commit().type == wire.ERROR and link.ids(name, filters={"n": 1}) == []


def test_the_read_set_is_limited_unless_the_transaction_is_read_only(link, name):
    link.put(name, "a")
    batches = [[f"{batch}/{n:0500}" for n in range(500)] for batch in range(5)]
    reader, transaction = link.begin(read_only=True), link.begin()
    for keys in batches:
        reader.ok(wire.MULTI_READ, collection=name, keys=keys)
    transaction.put(name, "b")
    reads = (transaction.ask(wire.MULTI_READ, collection=name, keys=keys) for keys in batches)
    assert first_error(reads) == ("TRANSACTION_TOO_LARGE", "transaction-read-bytes")
    assert transaction.commit().type == wire.ERROR and link.ids(name) == ["a"]


def test_keys_that_are_read_again_count_once(link, name):
    link.put(name, "a")
    transaction = link.begin()
    for _ in range(5):
        transaction.ok(wire.MULTI_READ, collection=name, keys=[f"{n:01000}" for n in range(300)])
    transaction.put(name, "b")
    link.put(name, f"{7:01000}")
    assert transaction.commit().code == "TRANSACTION_CONFLICT"


def test_a_scan_is_one_range_of_the_read_set(link, name):
    link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": f"{n:01000}", "n": n} for n in range(1500)])
    transaction = link.begin()
    assert transaction.ok(wire.COUNT, collection=name, filters={"n": {"$gte": 0}})["count"] == 1500
    transaction.put(name, "a")
    assert transaction.committed() == 1


def test_open_transactions_are_limited_for_the_node(node, link):
    transactions = [link.begin() for _ in range(8)]
    with Link(node) as second:
        assert first_error([second.ask(wire.BEGIN, txn=1)]) == ("OVERLOADED", "max-transactions")
        transactions[0].abort()
        second.begin()


def test_aborted_transactions_of_a_stalled_client_are_not_counted_and_few_are_kept(node, link, name):
    def aborted():
        transaction = link.begin()
        assert transaction.ask(wire.CREATE, collection=name, data=7).type == wire.ERROR
        return transaction

    transactions = [aborted() for _ in range(600)]
    with Link(node) as second:
        for _ in range(8):
            second.begin()
    assert [transactions[0].abort(), transactions[-1].commit().value["cause"]] == [False, "BAD_REQUEST"]


@pytest.mark.parametrize("options, begin", [(("--transaction-timeout", "100ms"), {"timeout_ms": 3_600_000}), ((), {"timeout_ms": 100})])
def test_an_idle_transaction_ends_at_the_shorter_timeout(make_node, options, begin):
    with Link(make_node("node", "--memory", "64MiB", "--transaction-timeout", "1h", *options).start()) as link:
        transaction = link.begin(**begin)
        # On a slow machine this write is already too late.
        write = transaction.ask(wire.CREATE, collection="c", data={})
        wait_until(lambda: not link.open_transactions(), "the transaction to time out")
        refusal = write if write.type == wire.ERROR else transaction.commit()
        assert refusal.code == "TRANSACTION_TIMEOUT" and refusal.value["setting"] in ("transaction-timeout", "timeout_ms")
        assert link.ids("c") == []


def test_transactions_together_stay_within_work_memory(make_node):
    node = make_node("node", "--memory", "64MiB", "--transaction-timeout", "10m").start()
    with Link(node) as link:
        limit = link.ok(wire.LIST_OPERATIONS)["memory"]["limit_bytes"]
        transactions = [link.begin() for _ in range(limit // 4_000_000 + 1)]
        writes = (each.ask(wire.CREATE, collection="c", data={"pad": "x" * 4_000_000}, timeout_ms=500, **{"return": "id"}) for each in transactions)
        refusal = next(each for each in writes if each.type == wire.ERROR)
        # A transaction that may not keep its write is aborted, and names the cause.
        assert refusal.value.get("cause", refusal.code) in ("OVERLOADED", "TRANSACTION_TOO_LARGE")
        link.put("c", "plain")
        for transaction in transactions:
            transaction.abort()
        transaction = link.begin()
        transaction.put("c", "large", pad="x" * 4_000_000)
        assert transaction.committed() == 1


def test_each_statement_needs_the_rights_of_its_request(make_node):
    node = make_node("node", "--memory", "64MiB").start()
    password = "a long password"
    with Link(node) as first:
        first.ok(wire.CREATE_USER, username="root", password=password, role="admin")
    with Link(node, username="root", password=password) as root:
        root.ok(wire.CREATE_USER, username="reader", password=password, role="read")
        root.ok(wire.CREATE_USER, username="clerk", password=password, role="write", databases={"shop": "write", "archive": "read"})
        for database in ("shop", "archive", "secret"):
            root.ok(wire.CREATE, database=database, collection="c", data={"_id": "a"})
        with Link(node, username="reader", password=password) as reader, Link(node, username="clerk", password=password) as clerk:
            transaction = reader.begin(read_only=True)
            assert transaction.ids("c", database="shop") == ["a"] and transaction.committed() == 0
            assert reader.begin().ask(wire.DELETE, database="shop", collection="c", key="a").code == "FORBIDDEN"
            # A resolution writes to the log.
            assert reader.ask(wire.COMMIT, op_id=bytes(24)).code == "FORBIDDEN"

            # The clerk has no rights in the connection's own database.
            transaction = clerk.begin()
            assert [entry["user"] for entry in clerk.open_transactions()] == ["clerk"]
            assert transaction.ask(wire.READ, database="secret", collection="c", key="a").code == "FORBIDDEN"
            assert transaction.ids("c", database="archive") == ["a"]
            transaction.ok(wire.CREATE, database="shop", collection="c", data={"_id": "b"})
            assert transaction.committed(op_id=b"1" * 24) == clerk.ok(wire.COMMIT, op_id=b"1" * 24)["written"] == 1

            transaction = clerk.begin()
            transaction.ok(wire.DELETE, database="shop", collection="c", key="a")
            assert transaction.ask(wire.DELETE, database="archive", collection="c", key="a").code == "FORBIDDEN"
            assert transaction.commit().code == "TRANSACTION_ABORTED"

            transaction = clerk.begin()
            transaction.ok(wire.DELETE, database="shop", collection="c", key="a")
            root.ok(wire.DELETE_USER, username="clerk")
            assert transaction.commit().type == wire.ERROR
        assert root.ids("c", database="shop") == ["a", "b"] and root.ids("c", database="archive") == ["a"]
    with node.wire() as stranger:
        assert stranger.ask(wire.BEGIN, {"txn": 1}).code == "UNAUTHENTICATED"


def test_followers_serve_read_only_transactions_and_a_switchover_loses_the_others(cluster):
    nodes = cluster(3, "--transaction-timeout", "10m")
    with Link(nodes[0]) as leader, Link(nodes[1]) as follower:
        def transfer(amount: int) -> list[int]:
            transaction = leader.begin()
            for key, change in (("a", -amount), ("b", amount)):
                transaction.ok(wire.UPDATE, collection="accounts", key=key, updates={"$inc": {"n": change}}, upsert=True)
            return list(leader.link.ask(wire.COMMIT, transaction.fields, flags=wire.TOKEN).position)

        assert follower.ask(wire.BEGIN, txn=99).code == "NOT_LEADER"
        assert follower.ask(wire.BEGIN, txn=99, read_only=True, require_leader=True).code == "NOT_LEADER"
        assert leader.begin(read_only=True, require_leader=True).committed() == 0
        early = follower.begin(read_only=True, after=transfer(1), wait_ms=30_000)
        assert early.get("accounts", "a")["n"] == -1
        late = follower.begin(read_only=True, after=transfer(10), wait_ms=30_000)
        assert [each["n"] for each in early.documents("accounts") + late.documents("accounts")] == [-1, 1, -11, 11]
        assert early.committed() == late.committed() == 0

        transaction = leader.begin()
        transaction.put("accounts", "lost")
        nodes.switchover()
        assert transaction.commit().code in ("TRANSACTION_LOST", "NOT_LEADER")
    with Link(nodes.wait_leader()) as heir:
        assert heir.ids("accounts") == ["a", "b"]
