"""Real forks in C, each in a process of its own, while another thread waits for the GIL."""

import subprocess
import sys
import threading
import types

import pytest

from nexadb import NexaClient

PROGRAM = """
import asyncio, ctypes, logging, os, signal, sys, threading
from nexadb import AsyncNexaClient, NexaClient

address, name, use = sys.argv[1:]
libc = ctypes.PyDLL(None)  # its calls keep the GIL
db = NexaClient(address)

def blocking():
    db.create(name, {})

def bulk():
    with db.collection(name).bulk_writer() as writer:
        writer.insert({})

def event_loop():
    async def write():
        async with AsyncNexaClient(address) as other:
            await other.create(name, {})
    asyncio.run(write())

def log_handler():
    handler = logging.Handler()
    handler.emit = lambda record: blocking()
    handler.handle(logging.makeLogRecord({}))

def is_asleep(thread):
    text = ctypes.create_string_buffer(1024)
    descriptor = libc.open(b"/proc/self/task/%d/stat" % thread.native_id, os.O_RDONLY)
    libc.read(descriptor, text, 1023)
    libc.close(descriptor)
    return b") S " in text.value

sys.setswitchinterval(1000)
gate = threading.Lock()
gate.acquire()
waiter = threading.Thread(target=gate.acquire)
waiter.start()
while not is_asleep(waiter): pass
gate.release()
while not is_asleep(waiter): pass
if (child := libc.fork()) == 0:
    signal.alarm(30)
    sys.setswitchinterval(0.005)
    globals()[use]()
    for _ in range(20):
        with NexaClient(address) as further:
            further.ping()
    os._exit(0)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
"""


@pytest.mark.parametrize("use", ["blocking", "bulk", "event_loop", "log_handler"])
def test_a_child_that_inherits_a_waiter_for_the_gil_does_not_hang(node, db, name, use):
    command = [sys.executable, "-c", PROGRAM, f"nexadb://localhost:{node.port}", name, use]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=50)
    assert (ran.returncode, ran.stderr) == (0, "")
    assert db.collection(name).count() == 1


def test_no_thread_starts_until_uwsgi_has_loaded_the_application(make_cluster, monkeypatch):
    cluster = make_cluster()
    uwsgi = types.SimpleNamespace(worker_id=lambda: 0, mule_id=lambda: 0)
    monkeypatch.setitem(sys.modules, "uwsgi", uwsgi)
    before = set(threading.enumerate())
    with NexaClient("nexadb://" + ",".join(node.address for node in cluster.nodes)) as db:
        db.create("c", {"_id": "k"})
        assert not set(threading.enumerate()) - before
        # Without a master, the loading process becomes the first worker.
        uwsgi.worker_id = lambda: 1
        assert db.get("c", "k")["_id"] == "k"
        assert "nexadb-poll" in {thread.name for thread in set(threading.enumerate()) - before}
