"""The ObjectIds of one process ascend, and those of different processes differ."""

import subprocess
import sys
import types
from concurrent.futures import ThreadPoolExecutor

import pytest

from nexadb import ObjectId, objectid


def ascends(ids):
    return ids == sorted(set(ids))


@pytest.fixture
def clock(monkeypatch):
    """A new generator, whose time the test sets."""
    clock = types.SimpleNamespace(now=1_800_000_000)
    monkeypatch.setattr(objectid, "time", types.SimpleNamespace(time=lambda: clock.now))
    monkeypatch.setattr(objectid, "_generator", objectid._Generator())
    return clock


def test_the_layout_is_that_of_the_specification(clock):
    first, second = ObjectId().binary, ObjectId().binary
    assert first[:4] == clock.now.to_bytes(4, "big")
    assert first[4:9] == second[4:9]
    assert int.from_bytes(second[9:], "big") == (int.from_bytes(first[9:], "big") + 1) % 2**24


def test_ids_ascend_across_a_counter_wrap_and_a_clock_set_back(clock):
    objectid._generator._last = 2**24 - 3
    ids = []
    for step in (0, 1, -3600, 7200):
        clock.now += step
        ids += [ObjectId() for _ in range(4)]
    assert [each.binary[9:].hex() for each in ids[:3]] == ["fffffe", "ffffff", "000000"]
    assert ascends(ids)
    assert ids[-1].generation_time.timestamp() == clock.now


def test_ids_ascend_across_threads():
    before = ObjectId()
    with ThreadPoolExecutor(4) as pool:
        runs = list(pool.map(lambda _: [ObjectId() for _ in range(10_000)], range(4)))
    after = ObjectId()
    assert all(ascends([before, *each, after]) for each in runs)
    assert len({each for run in runs for each in run}) == 40_000


FORK = """
import ctypes, os
from nexadb import ObjectId
ObjectId()
child = {}.fork()
os.write(1, str(ObjectId()).encode() + b" ")
os.waitpid(child, 0) if child else os._exit(0)
"""


@pytest.mark.parametrize("module", ["os", "ctypes.PyDLL(None)"], ids=["with hooks", "without hooks"])
def test_a_child_process_has_another_random_value(module):
    one, other = subprocess.run([sys.executable, "-c", FORK.format(module)], capture_output=True, text=True, check=True).stdout.split()
    assert one[8:18] != other[8:18]
