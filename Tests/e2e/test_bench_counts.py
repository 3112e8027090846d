"""How `make bench-counts` reads callgrind's profiles and judges the counts. No node is started."""
import sys

import msgpack
import pytest

from rig import wire
from rig.node import ROOT

sys.path.insert(0, str(ROOT / "Tests/bench"))
from counts_rig import callgrind, client, compare, data, streams  # noqa: E402

DUMP = """\
version: 1
positions: line
events: Ir sysCount sysTime

fl=(1) a.swift
fn=(1) serve
10 100
cob=(2) libc.so.6
cfn=(2) realloc@@GLIBC_2.2.5
calls=3 20
+1 1050
cfn=(3) send
calls=2 30
* 40 2 7
fn=(2)
20 50
cfn=(4) malloc
calls=1 40
-2 1000
fn=(3)
30 40
* 0 2 7
fn=(4)
40 1000
cfn=(5) counts_hold_baton
calls=1 50
* 25 1
fn=(5)
50 5
cob=(2)
cfn=(6) pthread_mutex_unlock
calls=1 60
* 20 1
fn=(6)
60 50 2
fn=(1)
cob=(2)
cfn=(6)
calls=1 60
12 30 1

totals: 1245 4 7
"""


def counts(instructions: float = 1000, allocations: float = 0, system_calls: float = 3) -> compare.Counts:
    return {"instructions": instructions, "allocations": allocations, "system_calls": system_calls}


def test_profiles_sum_self_costs_without_nested_allocations_lock_contention_and_the_baton():
    assert callgrind.parse([DUMP, DUMP]) == {
        "instructions": {"serve": 200, "realloc": 100, "send": 80, "malloc": 2000, "pthread_mutex_unlock": 100, "counts_hold_baton": -40},
        "allocations": {"serve": 6},
        "system_calls": {"send": 4, "pthread_mutex_unlock": 2, "counts_hold_baton": -2},
    }


def test_threads_are_found_in_the_scheduler_report():
    report = "Thread 1: status = VgTs_WaitSys syscall 202 (lwpid 70)\n==70==    at 0x1: f\nThread 12: status = VgTs_Runnable (lwpid 85)\n"
    assert callgrind.thread_ids(report) == {1: 70, 12: 85}


@pytest.mark.parametrize("before, after, direction", [
    (1000, 1029, 0), (1000, 1031, 1), (1000, 971, 0), (1000, 969, -1), (0, 0.01, 0), (0, 1 / 16, 1), (3 / 16, 4 / 16, 1), (1, 0, -1),
])
def test_a_change_must_exceed_three_percent_and_the_noise_near_zero(before, after, direction):
    assert compare.direction(before, after) == direction


def test_only_rises_are_regressions():
    before = {"create": counts(), "update": counts(), "absent": counts()}
    after = {"create": counts(system_calls=4), "update": counts(instructions=900), "new": counts()}
    assert compare.regressions(before, after) == ["create: system_calls rose from 3.00 to 4.00"]
    rows = compare.table(before, after).splitlines()
    assert "4.00 (+33.3%) WORSE" in rows[1] and "900 (-10.0%) better" in rows[2] and "(" not in rows[3]


def test_a_read_from_memory_must_not_allocate_whatever_the_baseline():
    same = {"read-cached": counts(allocations=1), "read-uncached": counts(allocations=1)}
    assert compare.regressions(same, same) == ["read-cached: a READ from memory must not allocate"]


def test_functions_are_listed_by_the_size_of_their_difference():
    lines = compare.by_function({"same": 500, "gone": 30, "grew": 10}, {"same": 500, "grew": 15, "new": 40}, 10)
    assert [line.split() for line in lines] == [["+40.00", "40.00", "new"], ["-30.00", "0.00", "gone"], ["+5.00", "15.00", "grew"]]


def test_a_write_beside_streams_may_cost_a_fifth_more():
    rows, failures = streams.report({streams.ALONE: {"create": 1000, "batch": 2000}, "others": {"create": 1200, "batch": 2402}})
    assert rows[1:] == [["create", "1,000", "1,200 (1.200)"], ["batch", "2,000", "2,402 (1.201)"]]
    assert failures == ["batch, others: 1.201 exceeds 1.2"]


def test_requests_are_valid_messagepack():
    value = {"order": data.order(7), "article": data.article(7), "others": [True, False, 127, 128, 65_536, 2**40]}
    assert client.frame(wire.CREATE, **value)[wire.HEADER.size:] == msgpack.packb(value)
