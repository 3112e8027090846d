"""The decisions of the core without a socket or a clock: nodes, retries, slower writes, batches."""

import dataclasses
import logging
import random

import pytest

from nexadb import (
    BulkResult,
    ClientOptions,
    ConnectionError,
    NotLeaderError,
    ProtocolError,
    ServerError,
    ServerSelectionError,
    UnknownOutcomeError,
)
from nexadb._core import engine as engine_module
from nexadb._core import requests
from nexadb._core.batching import Batcher
from nexadb._core.calls import Call
from nexadb._core.codec import encode
from nexadb._core.engine import Engine
from nexadb._core.identity import SEED_WAIT_SECONDS
from nexadb._core.link import Link, ServerInfo
from nexadb._core.messages import Request
from nexadb._core.pace import Pace
from nexadb._core.retry import NotSent, Sent, after_failure, after_unsuccessful_selection
from nexadb._core.topology import Server, Topology
from nexadb._core.transaction import Attempt, TransactionState
from nexadb.errors import OverloadedError

HOSTS = (("a", 1), ("b", 2), ("c", 3))


def info(role, epoch=1, node_id="", leader=None):
    return ServerInfo("1", node_id, role, leader, epoch, 1 << 20, 600)


def topology(*roles, trips=(0.001, 0.001, 0.001), **options):
    made = Topology(ClientOptions(hosts=HOSTS[: len(roles)], **options), random.Random(5))
    for host, role, trip in zip(HOSTS, roles, trips, strict=False):
        if role:
            made.greeted(made.servers[host], info(role, node_id=host[0]), 10.0)
            made.measured(made.servers[host], trip)
    made.settle(10.0 + SEED_WAIT_SECONDS)
    return made


def address(server):
    return server and server.address[0]


@pytest.mark.parametrize(
    ("preference", "roles", "chosen"),
    [
        ("primary", ("follower", "leader", "follower"), {"b"}),
        ("primary", ("follower", None, "follower"), {None}),
        ("primary", ("single",), {"a"}),
        ("primaryPreferred", ("follower", "leader", "follower"), {"b"}),
        ("primaryPreferred", ("follower", None, "follower"), {"a", "c"}),
        ("secondary", ("follower", "leader", "follower"), {"a", "c"}),
        ("secondary", (None, "leader", None), {None}),
        ("secondary", ("single",), {"a"}),
        ("secondaryPreferred", ("follower", "leader", "follower"), {"a", "c"}),
        ("secondaryPreferred", (None, "leader", None), {"b"}),
        ("nearest", ("follower", "leader", "follower"), {"a", "b", "c"}),
    ],
)
def test_who_serves(preference, roles, chosen):
    made = topology(*roles)
    assert {address(made.choose(preference)) for _ in range(60)} == chosen


def test_only_nodes_within_the_window_of_the_fastest_serve():
    made = topology("follower", "leader", "follower", trips=(0.001, 0.002, 0.030))
    assert {address(made.choose("nearest")) for _ in range(60)} == {"a", "b"}


def test_of_two_nodes_the_one_with_less_to_do_serves():
    made = topology("follower", "leader", "follower")
    made.servers[HOSTS[0]].in_flight = 9
    assert {address(made.choose("secondary")) for _ in range(60)} == {"c"}


def test_of_two_leaders_the_one_of_the_newer_epoch_is_it():
    made = topology("leader", "leader")
    made.greeted(made.servers[HOSTS[1]], info("leader", epoch=2, node_id="b"), 11.0)
    assert address(made.choose("primary")) == "b"


def test_the_distance_of_a_node_is_an_average_that_moves_a_fifth_at_a_time():
    made = topology("leader", trips=(0.010,))
    made.measured(made.servers[HOSTS[0]], 0.020)
    assert made.servers[HOSTS[0]].round_trip == pytest.approx(0.012)


def test_a_queue_is_no_distance_and_an_unmeasured_node_displaces_none():
    made = topology("follower", "follower", "follower", trips=(0.040, 0.040, 0))
    for server in made.servers.values():
        server.in_flight = 9
    made.measured(made.servers[HOSTS[0]], 1.0)
    assert {address(made.choose("secondary")) for _ in range(60)} == {"a", "b", "c"}


def test_a_far_node_is_measured_again_and_one_fast_sample_returns_it_to_the_window():
    made = topology("follower", "follower", trips=(0.001, 0.080))
    made.wants("secondary")
    assert [made.measured(made.servers[HOSTS[1]], 0.080) for _ in range(5)] == [True] * 4 + [False]
    assert not made.measured(made.servers[HOSTS[1]], 0.001)
    assert {address(made.choose("secondary")) for _ in range(60)} == {"a", "b"}


def test_a_restarted_follower_is_reconnected_although_another_serves():
    made = topology("follower", "leader", "follower")
    made.lost(made.servers[HOSTS[0]], OSError("closed"))
    assert made.to_refresh(11.0) == []
    made.wants("secondary")
    assert [address(each) for each in made.to_refresh(11.0)] == ["a"]


def test_a_node_that_cannot_be_reached_waits_longer_each_time_and_half_a_second_at_most():
    made = topology(None)
    server, waits = made.servers[HOSTS[0]], []
    for _ in range(12):
        made.failed(server, OSError("no"), 100.0)
        waits.append(server.retry_at - 100.0)
    assert waits[0] < 0.05
    assert max(waits) <= 0.5
    assert min(waits[6:]) >= 0.25
    assert not made.to_look_at(100.0, True)
    assert made.to_look_at(100.6, True) == [server]


def test_a_refusal_makes_the_leader_known():
    made = topology("leader")
    made.refused(made.servers[HOSTS[0]], ("d", 4), 10.0)
    assert made.choose("primary") is None
    assert ("d", 4) in {each.address for each in made.to_look_at(10.0, True)}


def test_while_nobody_leads_the_roles_of_nodes_are_asked_for_again():
    made = topology("follower")
    assert not made.to_look_at(10.05, True)
    assert made.to_look_at(10.2, True)
    assert not made.to_look_at(10.2, False)


def test_while_a_leader_is_silent_the_others_are_asked_whether_one_of_them_leads():
    servers = topology("leader", "follower", "follower")
    a, b, c = (servers.servers[host] for host in HOSTS)
    assert [address(each) for each in servers.to_ask_instead(a, 10.4)] == []
    assert [address(each) for each in servers.to_ask_instead(a, 10.5)] == ["b", "c"]
    servers.connecting(b)
    assert [address(each) for each in servers.to_ask_instead(a, 10.5)] == ["c"]
    assert not servers.is_replaced(a)
    servers.greeted(b, info("leader", epoch=2, node_id="b"), 10.6)
    assert servers.is_replaced(a)
    assert not servers.is_replaced(b)
    assert not servers.is_replaced(c), "a follower that is silent has no place to lose"


def status(*hosts, role="leader"):
    return {"role_in_cluster": role, "replication": {"members": [{"address": f"{host}:{port}"} for host, port in hosts]}}


def test_the_only_member_of_a_cluster_is_polled_more_often_than_larger_clusters():
    made = topology("leader")
    first = made.servers[HOSTS[0]]
    made.learned(first, status(HOSTS[0]), 10.0)
    assert made.to_poll(10.5) == [first]
    made.learned(first, status(*HOSTS), 10.5)
    assert made.to_poll(20.0) == []
    assert made.to_poll(20.5) == [first]
    made.learned(first, status(*HOSTS, role="follower"), 20.5)
    assert made.choose("primary") is None


def test_an_unreachable_node_is_forgotten_only_when_it_is_not_a_member():
    made = topology("leader")
    made.learned(made.servers[HOSTS[0]], status(*HOSTS), 10.0)
    for _ in range(10):
        made.failed(made.servers[HOSTS[1]], OSError("no"), 10.0)
    made.learned(made.servers[HOSTS[0]], status(HOSTS[0], HOSTS[2]), 11.0)
    assert tuple(made.servers) == HOSTS
    made.failed(made.servers[HOSTS[1]], OSError("no"), 11.0)
    assert HOSTS[1] not in made.servers


def test_a_second_address_of_a_node_is_kept_and_the_configured_one_preferred():
    made = topology("leader")
    made.discovered(("localhost", 1))
    other = made.servers["localhost", 1]
    made.greeted(other, info("leader", node_id="a"), 11.0)
    assert made.choose("primary") is made.servers[HOSTS[0]]
    made.lost(made.servers[HOSTS[0]], OSError())
    assert made.choose("primary") is other


def test_what_is_said_when_nobody_serves_names_everyone():
    made = topology("follower", None)
    made.failed(made.servers[HOSTS[1]], OSError("no route"), 10.0)
    error = made.explain("primary", 5.0)
    assert error.hosts == {"a:1": "ready as follower", "b:2": "OSError: no route"}
    assert "no route" in str(error)


# Retries


def lost(cause=None):
    error = Sent("gone")
    error.__cause__ = cause
    return error


def call(is_write=False, attempts=1, op_id=None):
    made = Call(2 if is_write else 3, None, "c", ())
    made.is_write, made.attempts, made.op_id, made.first_sent_at = is_write, attempts, op_id, 100.0
    return made


def decide(made, error, now=101.0, **options):
    return after_failure(made, error, ClientOptions(**options), 600.0, now, random.Random(1))


def test_a_read_is_tried_once_more():
    assert decide(call(), lost()) == 0.0
    with pytest.raises(ConnectionError):
        decide(call(attempts=2), lost())
    with pytest.raises(ConnectionError):
        decide(call(), lost(), retry_reads=False)


def test_a_write_is_sent_again_only_where_its_repetition_is_recognised():
    assert decide(call(True, op_id=b"x"), lost()) == 0.0
    for case in [
        lambda: decide(call(True), lost()),
        lambda: decide(call(True, op_id=b"x"), lost(), retry_writes=False),
        lambda: decide(call(True, op_id=b"x"), lost(), now=100.0 + 301),
        lambda: decide(call(True, op_id=b"x", attempts=4), lost()),
    ]:
        with pytest.raises(UnknownOutcomeError):
            case()


def test_a_refusal_after_a_lost_attempt_leaves_the_outcome_unknown():
    engine = Engine(ClientOptions())
    selection = ServerSelectionError("nobody leads", {})
    for refusal in (NotLeaderError("NOT_LEADER", "not me"), OverloadedError("OVERLOADED", "busy"), ServerError("SHUTTING_DOWN", "bye")):
        made = engine.call(requests.create(encode({})), "c")
        made.attempts, made.first_sent_at, made.deadline = 1, 100.0, 130.0
        engine.failed(made, None, refusal, 100.0)
        assert after_unsuccessful_selection(made, selection) is selection, "nothing was done"
        made.attempts, made.first_sent_at = 2, 100.1
        engine.failed(made, None, lost(), 100.1)
        made.attempts = 3
        engine.failed(made, None, refusal, 100.2)
        assert isinstance(after_unsuccessful_selection(made, selection), UnknownOutcomeError)
        made.attempts = 41
        with pytest.raises(UnknownOutcomeError):
            engine.failed(made, None, refusal, 100.3)
        made.attempts = 3
        with pytest.raises(UnknownOutcomeError):
            engine.failed(made, None, refusal, made.deadline)


def test_a_lost_write_is_not_sent_to_a_node_that_would_take_it_for_another():
    engine, link = Engine(ClientOptions()), Link(ClientOptions())
    link.told(info("leader"))
    made = engine.call(requests.create(encode({})), "c")
    made.attempts, made.first_sent_at, made.deadline = 1, 100.0, 1000.0
    engine.failed(made, None, lost(), 100.0)
    with pytest.raises(UnknownOutcomeError):
        engine.submit(link, made, None, 401.0)
    assert not link.pending


def test_a_write_is_not_repeated_when_the_machine_has_slept_until_nodes_forgot_it(monkeypatch):
    asleep = [7.0]
    monkeypatch.setattr(engine_module, "slept", lambda: asleep[0])
    engine, link = Engine(ClientOptions()), Link(ClientOptions())
    link.told(info("leader"))
    link.has_op_ids = True
    leader = Server(("h", 1), info=info("leader"))
    made = engine.call(requests.create(encode({})), "c")
    made.deadline = 1000.0
    engine.submit(link, made, None, 100.0)
    assert engine.failed(made, leader, lost(), 100.1) == 0.0
    asleep[0] += 3600
    with pytest.raises(UnknownOutcomeError):
        engine.failed(made, leader, lost(), 100.2)
    with pytest.raises(UnknownOutcomeError):
        engine.submit(link, made, None, 100.2)


@pytest.mark.parametrize(
    ("code", "role", "retries"),
    [("CORRUPTION", "single", 0), ("CORRUPTION", "leader", 5), ("STALE_READ", "single", 1), ("STALE_READ", "leader", 3), ("", "leader", 3)],
)
def test_a_read_that_fails_on_a_cluster_member_is_retried_a_few_times(code, role, retries):
    engine, server = Engine(ClientOptions()), Server(("h", 1), info=info(role))
    made, error = engine.call(requests.read(encode("k")), "c"), ServerError(code, "no") if code else lost()
    made.attempts, made.deadline = 1, 1000.0
    engine.failed(made, server, ServerError("SHUTTING_DOWN", "counts against no other limit"), 100.0)
    for _ in range(retries):
        made.attempts += 1
        engine.failed(made, server, error, 100.0)
    made.attempts += 1
    with pytest.raises(ServerError if code else ConnectionError):
        engine.failed(made, server, error, 100.0)


def test_a_lost_position_is_an_error_only_if_it_is_that_of_a_write():
    engine, link = Engine(ClientOptions()), Link(ClientOptions())
    link.told(info("follower"))
    engine.answered(engine.call(requests.create(encode({})), "c"), (0, 0, b"", (1, 5)))
    read = engine.call(requests.read(encode("k")), "c", preference="nearest")
    engine.answered(read, (0, 0, b"", (1, 9)))
    read.deadline, error = 1000.0, ServerError("TOKEN_LOST", "rolled back")
    engine.submit(link, read, None, 100.0)
    assert engine.failed(read, None, error, 100.0) == 0.0
    assert engine.position == (1, 5)
    engine.submit(link, read, None, 100.0)
    with pytest.raises(ServerError, match="rolled back"):
        engine.failed(read, None, error, 100.0)
    assert engine.position is None


@pytest.mark.parametrize("is_lost_write", [True, False], ids=["of a write", "of a read"])
@pytest.mark.parametrize("is_newer_write", [True, False], ids=["write", "read"])
@pytest.mark.parametrize("is_transaction", [False, True], ids=["call", "transaction"])
def test_a_lost_position_does_not_erase_a_newer_one(is_lost_write, is_newer_write, is_transaction):
    engine, link = Engine(ClientOptions()), Link(ClientOptions())
    link.told(info("follower"))

    def respond(is_write, position):
        engine.answered(engine.call((requests.create if is_write else requests.read)(encode({})), "c"), (0, 0, b"", position))

    respond(is_lost_write, (1, 5))
    if is_transaction:
        state = TransactionState(engine, True, None, {}, None, None)
        Attempt(state).prepare(info("follower"))
        read = state.route
    else:
        read = engine.call(requests.read(encode("k")), "c", preference="nearest")
        engine.submit(link, read, None, 100.0)
    respond(is_newer_write, (2, 4))
    engine.observe(read, None, ServerError("TOKEN_LOST", "rolled back"), 100.0)
    assert (engine.position, engine.required) == ((2, 4), (2, 4) if is_newer_write else None)
    assert read.follows_read != is_lost_write


def test_token_lost_for_a_request_without_a_position_erases_nothing():
    engine = Engine(ClientOptions())
    engine.answered(engine.call(requests.create(encode({})), "c"), (0, 0, b"", (1, 5)))
    engine.observe(Call(Request.QUERY, None, "c"), None, ServerError("TOKEN_LOST", "of another history"), 100.0)
    assert engine.position == engine.required == (1, 5)


def test_what_never_left_is_sent_again():
    assert decide(call(True), NotSent("gone")) == 0.0


def test_a_node_that_speaks_nonsense_is_not_asked_again():
    with pytest.raises(ProtocolError):
        decide(call(), lost(ProtocolError("nonsense")))


def test_an_overloaded_node_is_asked_again_later_and_not_for_ever():
    error = OverloadedError("OVERLOADED", "busy")
    waits = [decide(call(attempts=attempt), error) for attempt in (1, 2, 3)]
    assert 0.02 < waits[0] < waits[1] < waits[2] < 0.3
    with pytest.raises(OverloadedError):
        decide(call(attempts=4), error)
    assert 3.0 <= decide(call(), OverloadedError("OVERLOADED", "busy", {"retry_after_ms": 6000})) <= 6.0


def test_a_node_that_looks_at_no_log_in_for_a_while_is_left_alone_so_long():
    made = topology(None)
    made.failed(made.servers[HOSTS[0]], OverloadedError("OVERLOADED", "too many failures", {"retry_after_ms": 3000}), 100.0)
    assert not made.to_look_at(102.9, True)
    assert made.to_look_at(103.6, True)


def test_an_error_that_says_what_is_wrong_is_not_tried_again():
    with pytest.raises(ServerError):
        decide(call(), ServerError("BAD_FILTER", "no"))


# Pace


def test_writes_slow_down_while_they_are_asked_to_and_recover():
    pace, now, pauses = Pace(), 0.0, []
    for _ in range(12):
        now += 1.0
        pace.observe(True, now)
        pauses.append(pace.pause)
    assert pauses[:4] == [0.001, 0.002, 0.004, 0.008]
    assert max(pauses) == 0.25
    for _ in range(12):
        now += 1.0
        pace.observe(False, now)
    assert pace.pause == 0.0


def test_many_answers_at_once_slow_down_once():
    pace = Pace()
    for _ in range(50):
        pace.observe(True, 1.0)
    assert pace.pause == 0.001


# Batches


def test_a_batch_closes_by_number_by_size_and_by_age():
    batcher = Batcher(3, 100, 0.05)
    assert batcher.add(b"a", 0.0) is None
    assert batcher.add(b"b", 0.0) is None
    assert batcher.add(b"c", 0.0) == [b"a", b"b", b"c"]
    assert batcher.add(b"x" * 60, 1.0) is None
    assert batcher.add(b"y" * 60, 1.0) == [b"x" * 60]
    assert batcher.due_in(1.04) > 0
    assert batcher.due_in(1.06) <= 0
    assert batcher.close() == [b"y" * 60]
    assert batcher.due_in(9.0) is None


def test_an_item_above_the_size_is_a_batch_of_its_own():
    batcher = Batcher(10, 100, 1)
    assert batcher.add(b"x" * 500, 0.0) == [b"x" * 500]


def test_results_of_batches_are_numbered_throughout():
    result = BulkResult()
    result.take(3, {"ids": ["a", "b", "c"], "count": 3}, False)
    result.take(3, {"ids": ["d", "f"], "count": 2, "errors": [{"index": 1, "code": "DUPLICATE", "error": "there"}]}, False)
    assert result.ids == ["a", "b", "c", "d", None, "f"]
    assert [(error.index, error.code) for error in result.errors] == [(4, "DUPLICATE")]
    assert (result.acknowledged, result.count) == (6, 5)


def test_an_ordered_batch_is_settled_up_to_its_failure():
    result = BulkResult()
    result.take(5, {"ids": ["a"], "errors": [{"index": 1, "code": "DUPLICATE", "error": "there"}]}, True)
    assert (result.ids, result.acknowledged) == (["a", None], 2)


@pytest.mark.parametrize("answer", [None, 5, {}, {"ids": 5}, {"ids": [], "errors": [{"index": 9}]}, {"ids": [], "errors": [5]}])
def test_a_batch_that_is_answered_with_nonsense_is_a_protocol_error(answer):
    with pytest.raises(ProtocolError):
        BulkResult().take(3, answer, False)


def test_a_node_that_is_gone_is_told_of_once_for_each_reason():
    servers = topology("leader")
    server = servers.servers[HOSTS[0]]
    levels = []
    for error in [ConnectionError("refused"), ConnectionError("refused"), ConnectionError("timed out"), ConnectionError("timed out")]:
        levels.append(server.log_level(error))
        servers.failed(server, error, 10.0)
    assert levels == [logging.WARNING, logging.DEBUG, logging.WARNING, logging.DEBUG]
    servers.discovered(("named by others", 1))
    assert servers.servers["named by others", 1].log_level(ConnectionError("refused")) == logging.DEBUG


def test_the_pinned_cluster_survives_new_connections():
    engine = Engine(ClientOptions(hosts=HOSTS[:1]))
    for cluster_id, expected in (("ours", "a"), ("other", None)):
        made = engine.topology
        made.greeted(made.servers[HOSTS[0]], dataclasses.replace(info("leader"), cluster_id=cluster_id), 10.0)
        assert address(made.choose("primary")) == expected
        engine.forget_nodes()


def test_a_tie_between_clusters_ends_with_a_third_seed():
    made = Topology(ClientOptions(hosts=HOSTS))
    for host, role, cluster_id in zip(HOSTS, ("leader", "leader", "follower"), ("other", "ours", "ours"), strict=True):
        assert made.choose("nearest") is None
        made.greeted(made.servers[host], dataclasses.replace(info(role, node_id=host[0]), cluster_id=cluster_id), 10.0)
        if host == HOSTS[1]:
            made.settle(12.0)
            assert "different clusters" in str(made.explain("primary", 2.0))
    assert address(made.choose("primary")) == "b"


def test_replicas_are_connected_only_for_follower_reads_and_are_not_waited_for():
    made = topology("leader", "follower")
    leader, follower = made.servers.values()
    made.learned(leader, {"replication": {"replicas": [{"name": "r", "address": "r:9"}]}}, 10.0)
    made.wants("primary")
    assert made.to_refresh(10.0) == []
    made.wants("secondary")
    assert [address(each) for each in made.to_refresh(10.0)] == ["r"]
    assert not made.is_preferred_missing("secondary", 10.0)
    assert made.to_look_at(10.0, True) == []
    assert made.learned(follower, {"replication": {"replicas": []}}, 10.0) == []
    assert [address(each) for each in made.learned(leader, {"replication": {"replicas": []}}, 10.0)] == ["r"]


def test_a_write_that_is_not_retried_still_asks_for_its_position():
    call = Engine(ClientOptions()).call((Request.MATERIALIZE, (), {"pipeline": [{"$out": "b"}]}, ()), "a")
    assert call.wants_position
    assert call.op_id is None
