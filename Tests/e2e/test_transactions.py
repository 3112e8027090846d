"""Transactions on the raw protocol: their life cycle, what they refuse, and the rest of the node beside them."""
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.changes import Watcher
from rig.node import metric, tool
from rig.transaction_link import Link, new_op_id
from rig.waiting import wait_until

NODE_OPTIONS = ("--memory", "64MiB", "--transaction-timeout", "10m")


@pytest.fixture
def own(node):
    with Link(node) as link:
        yield link


@pytest.fixture
def other(node, name):
    """A second connection, which has stored the documents `a` and `b`."""
    with Link(node) as link:
        link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": "a", "n": 1}, {"_id": "b", "n": 2}])
        yield link


# The life cycle

def test_a_commit_spans_databases_and_counts_final_versions(own, other, name):
    transaction = own.begin()
    for n in range(3):
        transaction.put(name, "a", n=n)
    transaction.ok(wire.DELETE, collection=name, key="b")
    generated = transaction.ok(wire.CREATE, database="elsewhere", collection=name, data={"n": 9})["_id"]
    assert transaction.committed() == 3
    assert other.documents(name) == [{"_id": "a", "n": 2}]
    assert other.ids(name, database="elsewhere") == [generated]


def test_only_the_commit_has_a_token_and_it_is_the_revision(own, other, name):
    transaction = own.begin()
    written = own.link.ask(wire.UPDATE, {**transaction.fields, "collection": name, "key": "a", "updates": {"n": 5}, "rev": True}, flags=wire.TOKEN)
    assert (written.position, written.value["_rev"]) == (None, 0)
    transaction.put(name, "c")
    _, lsn = own.link.ask(wire.COMMIT, transaction.fields, flags=wire.TOKEN).position
    revisions = {each["_id"]: each["_rev"] for each in other.documents(name, rev=True)}
    assert revisions["a"] == revisions["c"] == lsn > revisions["b"]


def test_a_document_written_by_filter_has_no_revision_yet(own, other, name):
    transaction = own.begin()
    for returned in ("after", "before"):
        response = transaction.ok(wire.UPDATE_BY_FILTER, collection=name, filters={"_id": "a"}, updates={"$inc": {"x": 1}}, rev=True,
                                  **{"return": returned})
        assert response["document"]["_rev"] == 0


def test_if_match_compares_the_revision_at_the_snapshot(own, other, name):
    revision = other.ok(wire.READ, collection=name, key="a", rev=True)["_rev"]
    transaction = own.begin()
    transaction.ok(wire.UPDATE, collection=name, key="a", updates={"n": 5}, if_match=revision)
    assert transaction.ask(wire.UPDATE, collection=name, key="a", updates={"n": 6}, if_match=revision).code == "CONFLICT"


def test_a_number_is_in_use_until_commit_or_abort(own, other, name):
    transaction = own.begin()
    assert transaction.ask(wire.BEGIN).code == "BAD_REQUEST"
    assert other.ask(wire.CREATE, collection=name, data={}, **transaction.fields).code == "TRANSACTION_ABORTED"
    assert (transaction.abort(), transaction.abort()) == (True, False)
    assert transaction.ask(wire.CREATE, collection=name, data={}).code == transaction.commit().code == "TRANSACTION_ABORTED"
    transaction.ok(wire.BEGIN)
    assert transaction.committed() == 0
    assert other.ids(name) == ["a", "b"]


def test_transactions_of_one_connection_are_isolated_and_a_conflict_names_the_document(own, other, name):
    first, second = own.begin(), own.begin()
    for transaction in (first, second):
        assert transaction.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})["n"] == 2
    assert own.get(name, "a")["n"] == 1
    first.committed()
    conflict = second.commit().value
    assert [conflict[field] for field in ("code", "database", "collection", "id")] == ["TRANSACTION_CONFLICT", "default", name, "a"]
    again = own.begin(retry=conflict["retry"])
    again.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})
    again.committed()
    assert other.get(name, "a")["n"] == 3


def test_a_conflict_in_a_range_names_the_index(own, other, name):
    other.ok(wire.CREATE_INDEX, collection=name, keys="n", name="by_n")
    for n, code in [(20, None), (7, "TRANSACTION_CONFLICT")]:
        transaction = own.begin()
        assert transaction.ok(wire.COUNT, collection=name, filters={"n": {"$gt": 5, "$lt": 10}}, hint="by_n")["count"] == 0
        transaction.put(name, "a", n=-n)
        other.put(name, f"new{n}", n=n)
        response = transaction.commit()
        assert response.code == code
    assert (response.value["collection"], response.value["index"]) == (name, "by_n")


def test_two_transactions_cannot_take_one_unique_value(own, other, name):
    other.ok(wire.CREATE_INDEX, collection=name, keys="n", unique=True)
    first, second = own.begin(), own.begin()
    first.put(name, "c", n=3)
    second.put(name, "d", n=3)
    first.committed()
    assert second.commit().code == "TRANSACTION_CONFLICT"
    assert other.ids(name) == ["a", "b", "c"]


def test_a_repeated_commit_is_resolved_by_its_op_id(own, other, name):
    done, late = new_op_id(), new_op_id()
    transaction = own.begin()
    transaction.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})
    assert transaction.committed(op_id=done) == other.ok(wire.COMMIT, op_id=done)["written"] == 1
    # A resolution that overtakes its COMMIT stays true.
    transaction = own.begin()
    transaction.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})
    assert other.ask(wire.COMMIT, op_id=late).code == transaction.commit(op_id=late).code == "TRANSACTION_LOST"
    assert other.get(name, "a")["n"] == 2
    assert other.ask(wire.COMMIT).code == "BAD_REQUEST"


# Refusals and failures

@pytest.mark.parametrize("request_name, fields", [
    ("CREATE_INDEX", {"keys": "n"}), ("DROP_INDEX", {"name": "n_1"}), ("DROP_COLLECTION", {}), ("CREATE_COLLECTION", {}),
    ("DROP_DATABASE", {"database": "default"}), ("LIST_INDEXES", {}), ("COLLECTION_STATS", {}), ("SUBSCRIBE_CHANGES", {}),
    ("VECTOR_SEARCH", {"vector": [1, 0]}), ("TEXT_SEARCH", {"text": "a"}), ("HYBRID_SEARCH", {"text": "a", "vector": [1, 0]}),
    ("QUERY_TOON", {}), ("IMPORT_TOON", {"toon_data": "[1]{n}:\n  1"}), ("COMPACT", {}),
    ("CREATE_USER", {"username": "ann", "password": "correct horse"}),
])
def test_other_requests_are_refused_by_name(own, other, name, request_name, fields):
    refusal = own.begin().ask(getattr(wire, request_name), collection=name, **fields)
    assert refusal.code == "UNSUPPORTED" and request_name in refusal.value["error"], refusal.value
    assert other.ids(name) == ["a", "b"]


@pytest.mark.parametrize("kind, fields", [
    (wire.AGGREGATE, {"pipeline": [{"$vectorSearch": {"vector": [1, 0], "limit": 1}}]}),
    (wire.AGGREGATE, {"pipeline": [{"$textSearch": {"text": "a", "limit": 1}}]}),
    (wire.EXPLAIN, {"vector": [1, 0]}), (wire.EXPLAIN, {"text": "a"}),
])
def test_searches_within_other_requests_are_refused(own, other, name, kind, fields):
    other.ok(wire.CREATE_INDEX, collection=name, keys="title", text={})
    other.ok(kind, collection=name, **fields)
    assert own.begin().ask(kind, collection=name, **fields).code == "UNSUPPORTED"


@pytest.mark.parametrize("kind, option, value", [
    (wire.READ, "after", [0, 1]), (wire.READ, "max_staleness_ms", 100), (wire.READ, "read_concern", "local"),
    (wire.DELETE, "op_id", bytes(24)), (wire.DELETE, "w", 1), (wire.DELETE, "durability", "os"),
], ids=["after", "staleness", "concern", "op_id", "w", "durability"])
def test_options_of_begin_and_commit_are_refused_by_name(own, other, name, kind, option, value):
    refusal = own.begin().ask(kind, collection=name, key="a", **{option: value})
    assert (refusal.code, refusal.value.get("field")) == ("BAD_REQUEST", option), refusal.value


@pytest.mark.parametrize("number", [-1, "1", 1.5, [1], True], ids=["negative", "string", "float", "array", "bool"])
def test_a_malformed_number_does_not_make_a_plain_write(own, other, name, number):
    own.begin()
    assert own.ask(wire.DELETE, collection=name, key="a", txn=number).code == "BAD_REQUEST"
    assert other.ids(name) == ["a", "b"]


def test_a_connection_needs_the_feature(node, other, name):
    with Link(node, features=[]) as plain:
        assert plain.ask(wire.BEGIN, txn=1).type == plain.ask(wire.DELETE, collection=name, key="a", txn=1).type == wire.ERROR
    assert other.ids(name) == ["a", "b"]


def test_begin_rejects_an_unknown_field(own):
    assert own.ask(wire.BEGIN, txn=1, readonly=True).code == "BAD_REQUEST"


def test_a_read_only_transaction_cannot_write_and_never_conflicts(own, other, name):
    reader, writer = own.begin(read_only=True), own.begin(read_only=True)
    assert writer.ask(wire.CREATE, collection=name + "_new", data={}).type == wire.ERROR
    assert name + "_new" not in other.ok(wire.LIST_COLLECTIONS)["collections"]
    other.ok(wire.DELETE, collection=name, key="a")
    assert reader.ids(name) == ["a", "b"] and reader.ok(wire.COUNT, collection=name)["count"] == 2
    assert reader.committed() == 0


@pytest.mark.parametrize("kind, fields", [
    (wire.CREATE, {"data": {"_id": "a"}}), (wire.CREATE, {"data": 7}), (wire.UPDATE, {"key": "a", "updates": {"$inc": {"n": "x"}}}),
    (wire.DELETE, {"key": "a", "if_match": 1}), (wire.DELETE, {"key": "a", "w": 1}), (wire.DELETE_BY_FILTER, {"filters": {"$bad": 1}}),
    (wire.BATCH_WRITE, {"operations": [{"op": "delete", "key": "b"}, {"op": "delete", "key": "a", "filters": {"n": 9}}]}),
    (wire.DROP_COLLECTION, {}),
])
def test_a_failed_write_aborts(own, other, name, kind, fields):
    transaction = own.begin()
    transaction.put(name, "c")
    assert transaction.ask(kind, collection=name, **fields).type != wire.SUCCESS
    assert transaction.ask(wire.READ, collection=name, key="a").code == "TRANSACTION_ABORTED"
    assert transaction.ask(wire.CREATE, collection=name, data={}).code == transaction.commit().code == "TRANSACTION_ABORTED"
    assert other.ids(name) == ["a", "b"]


def test_a_failed_read_does_not_abort(own, other, name):
    transaction = own.begin()
    transaction.put(name, "c")
    assert transaction.ask(wire.READ, collection=name, key="missing").type == wire.NOT_FOUND
    assert transaction.ask(wire.QUERY, collection=name, filters={"$bad": 1}).code == "BAD_FILTER"
    assert transaction.committed() == 1


# Pipelining and streams

@pytest.mark.parametrize("has_ids", [False, True])
def test_pipelined_requests_run_in_order(own, other, name, has_ids):
    """Pipelines and large batches run on other threads than the requests around them."""
    def increment():
        return [(wire.UPDATE, {"collection": name, "key": "a", "updates": {"$inc": {"n": 1}}}),
                (wire.AGGREGATE, {"collection": name, "pipeline": [{"$match": {"_id": "a"}}]}),
                (wire.BATCH_WRITE, {"collection": name, "operations": [{"op": "put", "key": "big", "data": {"pad": "x" * 20_000}}]})]

    def pipelined(statements):
        requests = [(wire.BEGIN, {}), *statements, (wire.COMMIT, {})]
        own.link.raw(b"".join(wire.request(kind, {**fields, "txn": 1}, request_id=place if has_ids else None)
                              for place, (kind, fields) in enumerate(requests)))
        responses = [own.link.recv() for _ in requests]
        return sorted(responses, key=lambda each: each.request_id) if has_ids else responses

    responses = pipelined([statement for _ in range(20) for statement in increment()])
    assert {each.type for each in responses} == {wire.SUCCESS}
    assert [each.value[0]["n"] for each in responses[2:-1:3]] == list(range(2, 22))
    responses = pipelined([*increment(), (wire.CREATE, {"collection": name, "data": {"_id": "b"}}), *increment()])
    assert [each.code for each in responses[4:]] == ["DUPLICATE"] + ["TRANSACTION_ABORTED"] * 4
    assert other.get(name, "a")["n"] == 21


def open_stream(transaction, name):
    """Returns the stream and its first documents, once it waits for credit."""
    start = transaction.link.ask(wire.QUERY, {**transaction.fields, "collection": name, "stream": True, "batch_size": 2}, request_id=1)
    return start.value["stream"], [each for _ in range(2) for each in transaction.link.recv().value["documents"]]


def test_an_open_stream_shows_the_state_at_its_start(own, other, name):
    transaction = own.begin()
    keys = [f"k{n:02}" for n in range(30)]
    transaction.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": key, "n": 0} for key in keys])
    stream, first = open_stream(transaction, name)
    for kind, fields in [(wire.DELETE, {"key": "k20"}), (wire.CREATE, {"data": {"_id": "k21x"}}), (wire.UPDATE, {"key": "k22", "updates": {"n": 9}})]:
        assert own.link.ask(kind, {**transaction.fields, "collection": name, **fields}, request_id=2).type == wire.SUCCESS
    own.link.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 1})
    rest, end = transaction.rest_of_stream(stream)
    assert end.type == wire.STREAM_END
    assert [(each["_id"], each["n"]) for each in first + rest] == [("a", 1), ("b", 2)] + [(key, 0) for key in keys]
    assert transaction.committed() == 30


def test_what_an_unfinished_stream_has_returned_is_validated(own, other, name):
    other.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": f"k{n:02}"} for n in range(30)])
    transaction = own.begin()
    transaction.put(name + "_result", "x")
    open_stream(transaction, name)
    other.put(name, "a", n=9)
    own.link.send(wire.COMMIT, transaction.fields, request_id=2)
    while (response := own.link.recv()).request_id != 2:
        pass
    assert response.code == "TRANSACTION_CONFLICT"


def test_a_scan_that_is_long_enough_for_helper_threads_sees_the_writes_and_is_validated(own, other, name):
    other.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": f"k{n:05}", "n": 0} for n in range(20_000)])
    transaction = own.begin()
    transaction.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": f"k{n:05}x", "n": -1} for n in range(0, 20_000, 100)])
    assert transaction.ok(wire.COUNT, collection=name, filters={"n": {"$lt": 0}})["count"] == 200
    other.put(name, "k19000y", n=-1)
    assert transaction.commit().value["id"] == "k19000y"


# Beside other clients

def test_a_stalled_transaction_blocks_nobody(own, other, name):
    stalled = own.begin()
    stalled.ok(wire.UPDATE_BY_FILTER, collection=name, filters={}, updates={"n": 0}, many=True)
    other.put(name, "a", n=5)
    second = other.begin()
    second.put(name, "b", n=6)
    second.committed()
    assert other.ok(wire.CREATE_INDEX, collection=name, keys="n")["state"] == "ready"
    assert other.documents(name) == [{"_id": "a", "n": 5}, {"_id": "b", "n": 6}]
    assert stalled.commit().code == "TRANSACTION_CONFLICT"


def test_an_open_transaction_is_listed_and_can_be_killed(own, other, name):
    wait_until(lambda: not other.open_transactions(), "the transactions of closed connections to end")
    transaction = own.begin()
    transaction.put(name, "c", pad="x" * 3_000_000)
    entry, = other.open_transactions()
    assert entry["memory_bytes"] >= 3_000_000 and 0 < entry["timeout_ms"] <= 600_000 and entry["client"].startswith("127.0.0.1:")
    assert other.ok(wire.KILL_OPERATION, operation=entry["id"])["killed"]
    wait_until(lambda: not other.open_transactions(), "the killed transaction to end")
    refusal = transaction.commit()
    assert refusal.code == "TRANSACTION_ABORTED" and refusal.value["cause"], refusal.value
    assert other.ids(name) == ["a", "b"]


def test_a_closed_connection_frees_its_transactions(node, other, name):
    def is_idle():
        return metric(node, "nexadb_transactions_open") == 0 and metric(node, "nexadb_work_memory_bytes") < 1_000_000

    wait_until(is_idle, "the transactions of closed connections to end")
    aborted = metric(node, 'nexadb_transactions_total{result="aborted"}')
    with Link(node) as leaving:
        for _ in range(3):
            leaving.begin().put(name, "c", pad="x" * 3_000_000)
        assert metric(node, "nexadb_transactions_open") == 3 and metric(node, "nexadb_work_memory_bytes") >= 9_000_000
    wait_until(is_idle, "the memory to be freed")
    assert metric(node, 'nexadb_transactions_total{result="aborted"}') == aborted + 3
    assert other.ids(name) == ["a", "b"] and not other.open_transactions()


def test_commits_and_conflicts_are_counted(node, own, other, name):
    def counts():
        return [metric(node, f'nexadb_transactions_total{{result="{result}"}}') for result in ("committed", "conflict")]

    committed, conflicts = counts()
    transactions = [own.begin() for _ in range(3)]
    for transaction in transactions:
        transaction.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})
    for transaction in transactions:
        transaction.commit()
    assert counts() == [committed + 1, conflicts + 2]


def test_a_change_stream_shows_the_final_versions_at_one_position(node, own, other, name):
    with Watcher(node, collection=name) as watcher:
        aborted, transaction = own.begin(), own.begin()
        aborted.put(name, "never")
        aborted.abort()
        transaction.put(name, "transient")
        for n in (5, 6):
            transaction.ok(wire.UPDATE, collection=name, key="a", updates={"n": n})
            transaction.put(name, "c", n=n)
        for key in ("b", "transient"):
            transaction.ok(wire.DELETE, collection=name, key=key)
        transaction.committed()
        other.put(name, "last")
        events = watcher.wait(lambda events: any(each.get("documentKey") == {"_id": "last"} for each in events), "the last event")
    events = [each for each in events if each["operationType"] != "heartbeat"][:-1]
    shown = sorted((each["documentKey"]["_id"], each["operationType"], (each.get("fullDocument") or {}).get("n")) for each in events)
    assert shown == [("a", "update", 6), ("b", "delete", None), ("c", "insert", 6)]
    assert len({each["lsn"] for each in events}) == 1


def test_expiry_is_judged_at_begin(own, other, name):
    other.ok(wire.CREATE_INDEX, collection=name, keys="at", expire_after=0)
    other.ok(wire.CREATE_INDEX, collection=name, keys="u", unique=True, sparse=True)
    other.put(name, "expired", at="2001-01-01T00:00:00Z", u=1)

    def takes_the_unique_value():
        transaction = own.begin()
        transaction.ok(wire.CREATE, collection=name, data={"_id": "heir", "u": 1})
        assert transaction.ids(name, filters={"u": 1}) == ["heir"]
        # The background deletion of the expired document can cause one conflict.
        return transaction.commit().code != "TRANSACTION_CONFLICT"

    assert takes_the_unique_value() or takes_the_unique_value()
    assert other.ids(name) == ["a", "b", "heir"]

    def sees_a_short_lived_document():
        other.put(name, "brief", at=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1.3)))
        reader = own.begin(read_only=True)
        return reader if reader.get(name, "brief") else None

    reader = wait_until(sees_a_short_lived_document)
    wait_until(lambda: other.get(name, "brief") is None, "the document to expire", every=0.1)
    assert reader.ids(name) == ["a", "b", "brief", "heir"] and reader.ok(wire.COUNT, collection=name)["count"] == 4


# Changes of the catalog

def test_an_index_built_meanwhile_is_not_read_and_gets_the_committed_documents(own, other, name):
    transaction = own.begin()
    transaction.put(name, "c", n=3)
    other.ok(wire.CREATE_INDEX, collection=name, keys="n", name="by_n")
    transaction.put(name, "a", n=4)
    # The snapshot has none of the index's entries.
    found = transaction.ids(name, filters={"n": {"$in": [2, 3]}})
    assert found == ["b", "c"]
    transaction.committed()
    assert other.ids(name, filters={"n": {"$gte": 2}}, hint="by_n") == ["a", "b", "c"]


def test_a_unique_index_built_meanwhile_holds(own, other, name):
    transaction = own.begin()
    transaction.put(name, "c", n=1)
    other.ok(wire.CREATE_INDEX, collection=name, keys="n", unique=True)
    assert transaction.commit().code in ("TRANSACTION_CONFLICT", "DUPLICATE")
    assert other.ids(name) == ["a", "b"]


@pytest.mark.parametrize("kind, fields", [(wire.DROP_INDEX, {"name": "by_n"}), (wire.DROP_COLLECTION, {})], ids=["index", "collection"])
def test_dropping_what_was_read_is_a_conflict(own, other, name, kind, fields):
    other.ok(wire.CREATE_INDEX, collection=name, keys="n", name="by_n")
    transaction = own.begin()
    assert transaction.ids(name, filters={"n": 1}, hint="by_n") == ["a"]
    transaction.put(name + "_result", "x")
    other.ok(kind, collection=name, **fields)
    assert transaction.commit().code == "TRANSACTION_CONFLICT"
    assert other.ids(name + "_result") == []


def test_an_unchanged_invalid_vector_is_accepted_whatever_index_is_created(own, other, name):
    other.put(name, "a", v=[1, 2, 3])
    other.ok(wire.CREATE_INDEX, collection=name, keys="v", vector={"dimensions": 2})
    for collection in (name + "_unrelated", name):
        transaction = own.begin()
        transaction.ok(wire.UPDATE, collection=name, key="a", updates={"$inc": {"n": 1}})
        other.ok(wire.CREATE_INDEX, collection=collection, keys="x")
        assert transaction.committed() == 1
    assert other.get(name, "a") == {"_id": "a", "v": [1, 2, 3], "n": 2}


BY_N = (wire.CREATE_INDEX, {"keys": "n", "name": "i"})
DROP = (wire.DROP_INDEX, {"name": "i"})
TTL = (wire.CREATE_INDEX, {"keys": "at", "name": "i", "expire_after": 0})
HINTED = (wire.QUERY, {"filters": {"n": 1}, "hint": "i"})
TOUCH = (wire.UPDATE, {"key": "b", "updates": {"n": 5}})


@pytest.mark.parametrize("before, change, statement", [
    ([], [BY_N], HINTED),
    ([BY_N], [DROP, BY_N], HINTED),
    ([], [(wire.UPDATE, {"key": "b", "updates": {"m": 1}}), (wire.ALTER_COLLECTION, {"validator": {"$jsonSchema": {"required": ["m"]}}})], TOUCH),
    ([(wire.CREATE, {"data": {"at": "2001-01-01T00:00:00Z"}})], [TTL], (wire.COUNT, {})),
    ([(wire.CREATE_INDEX, {"keys": "s", "name": "i", "text": {}})], [DROP, (wire.CREATE_INDEX, {"keys": "t", "name": "i", "text": {}})],
     (wire.COUNT, {"filters": {"$text": {"$search": "word"}}})),
], ids=["new index", "rebuilt index", "migration", "ttl", "text fields"])
def test_a_statement_that_a_catalog_change_affects_conflicts_and_its_retry_succeeds(own, other, name, before, change, statement):
    for kind, fields in before:
        other.ok(kind, collection=name, **fields)
    transaction = own.begin()
    for kind, fields in change:
        other.ok(kind, collection=name, **fields)
    conflict = transaction.ask(statement[0], collection=name, **statement[1])
    assert conflict.code == "TRANSACTION_CONFLICT" and conflict.value["retryable"]
    own.begin().ok(statement[0], collection=name, **statement[1])


def test_a_commit_does_not_revive_a_document_that_a_new_ttl_has_expired(own, other, name):
    other.put(name, "old", at="2001-01-01T00:00:00Z")
    transaction = own.begin()
    transaction.ok(wire.UPDATE, collection=name, key="old", updates={"$unset": {"at": 1}})
    other.ok(TTL[0], collection=name, **TTL[1])
    assert transaction.commit().code == "TRANSACTION_CONFLICT"
    assert other.ids(name) == ["a", "b"]


def test_a_collection_that_is_swapped_under_transactions_is_never_missing_or_empty(node, other, name):
    def swap():
        for _ in range(40):
            other.put(name + "_next", "a")
            other.ok(wire.RENAME_COLLECTION, collection=name + "_next", to=name, drop_target=True)

    def write(key):
        with Link(node) as link:
            while not swaps.done():
                transaction = link.begin()
                found = transaction.ask(wire.READ, collection=name, key="a")
                written = transaction.ask(wire.UPDATE, collection=name, key=key, updates={"n": 1}, upsert=True)
                for response in (found, written, transaction.commit()):
                    assert response.type == wire.SUCCESS or response.code == "TRANSACTION_CONFLICT", response.value

    with ThreadPoolExecutor() as pool:
        swaps = pool.submit(swap)
        list(pool.map(write, "xyz"))
        swaps.result()


def test_a_replaced_collection_is_neither_read_nor_written(own, other, name):
    writer, reader, late_reader = own.begin(), own.begin(read_only=True), own.begin(read_only=True)
    writer.put(name, "c")
    assert reader.ids(name) == ["a", "b"]
    other.ok(wire.DROP_COLLECTION, collection=name)
    other.put(name, "new")
    for transaction in (reader, late_reader):
        found = transaction.ask(wire.QUERY, collection=name)
        assert found.code == "TRANSACTION_CONFLICT" or [each["_id"] for each in found.value] == ["a", "b"], found.value
    assert writer.commit().code == "TRANSACTION_CONFLICT"
    assert other.ids(name) == ["new"]


@pytest.mark.parametrize("kind, fields", [
    (wire.READ, {"key": "x"}), (wire.MULTI_READ, {"keys": ["x"]}), (wire.QUERY, {}), (wire.COUNT, {}), (wire.DISTINCT, {"field": "n"}),
    (wire.AGGREGATE, {"pipeline": [{"$count": "n"}]}), (wire.DELETE_BY_FILTER, {"filters": {}}),
    (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"n": 2}}), (wire.AGGREGATE, None),
])
def test_filling_a_collection_that_was_missing_is_a_conflict(own, other, name, kind, fields):
    missing = name + "_missing"
    lookup = {"collection": name, "pipeline": [{"$lookup": {"from": missing, "localField": "n", "foreignField": "n", "as": "j"}}]}
    transaction = own.begin()
    assert transaction.ask(kind, **(lookup if fields is None else {"collection": missing, **fields})).type in (wire.SUCCESS, wire.NOT_FOUND)
    transaction.put(name, "c")
    other.put(missing, "x", n=1)
    assert transaction.commit().code == "TRANSACTION_CONFLICT"


def test_a_collection_that_a_write_created_stays_empty_after_an_abort(own, name):
    transaction = own.begin()
    transaction.put(name, "a")
    transaction.abort()
    assert own.ok(wire.COLLECTION_STATS, collection=name)["documents_count"] == 0


# Crashes

def test_a_crash_keeps_all_or_nothing_of_each_transaction(make_node, rng):
    node = make_node("crashing", "--memory", "64MiB").start()
    with Link(node) as link:
        link.ok(wire.CREATE_INDEX, collection="left", keys="txn")
        link.begin().put("left", "never")
        op_ids = [new_op_id() for _ in range(60)]
        for number, op_id in enumerate(op_ids, start=100):
            link.link.send(wire.BEGIN, {"txn": number})
            for collection in ("left", "right"):
                link.link.send(wire.CREATE, {"txn": number, "collection": collection, "data": {"_id": str(number), "txn": number}})
            link.link.send(wire.COMMIT, {"txn": number, "op_id": op_id})
        acknowledged = rng.randrange(1, 30)
        assert {link.link.recv().type for _ in range(4 * acknowledged)} == {wire.SUCCESS}
        node.kill()
    with Link(node.start()) as link:
        resolved = {str(number): link.ask(wire.COMMIT, op_id=op_id).code for number, op_id in enumerate(op_ids, start=100)}
        committed = [key for key, code in resolved.items() if code is None]
        assert set(resolved.values()) <= {None, "TRANSACTION_LOST"} and committed[:acknowledged] == list(resolved)[:acknowledged]
        assert link.ids("left") == link.ids("right") == link.ids("left", filters={"txn": {"$gt": 0}}, hint="txn_1") == committed
    assert node.stop() == 0 and tool("check", str(node.data)).returncode == 0
