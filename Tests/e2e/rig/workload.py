"""An application on this repository's Python client, with no options: workload.py ADDRESS.

It runs as a process of its own, because the tests' environment has a published client of the same
name. Each client is shared by a writer and by a reader of that writer's documents. Every operation
prints one line of JSON: an `Event`. The program ends when its standard input does.
"""
import itertools
import json
import os
import random
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

CLIENTS, PAUSE_SECONDS, COLLECTION = 3, 0.01, "workload"
SOURCES = Path(__file__).resolve().parents[3] / "clients/python/src"


class Event(NamedTuple):
    operation: str  # "write" or "read"
    client: int
    #: Of the document that is written or read; unique in a run.
    label: str
    #: By time.monotonic(), which all processes of a machine share.
    began: float
    ended: float
    error: str | None


class Workload:
    """The program as a child process, and its events so far. `prefix` puts it on another host."""

    program, event = __file__, Event

    def __init__(self, addresses: list[str], output: Path, prefix: tuple[str, ...] = (), arguments: tuple[str, ...] = ()):
        self.output, self.offset, self.seen = output, 0, []
        with open(output, "wb") as lines:
            self.process = subprocess.Popen([*prefix, sys.executable, self.program, "nexadb://" + ",".join(addresses), *arguments],
                                            stdin=subprocess.PIPE, stdout=lines, env={**os.environ, "PYTHONPATH": str(SOURCES)})

    def __enter__(self) -> "Workload":
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def events(self) -> list[Event]:
        with open(self.output, "rb") as lines:
            lines.seek(self.offset)
            whole, end, _ = lines.read().rpartition(b"\n")
        self.offset += len(whole + end)
        self.seen += [self.event(*json.loads(line)) for line in whole.splitlines()]
        return self.seen

    def has_progressed(self, since: float) -> bool:
        """Whether each writer and each reader has succeeded in an operation that began after `since`."""
        assert self.process.poll() is None, "the workload has ended"
        recent = itertools.takewhile(lambda event: event.ended > since, reversed(self.events()))
        return len({event[:2] for event in recent if event.began > since and not event.error}) == 2 * CLIENTS

    def finish(self) -> list[Event]:
        """Lets the operations in flight end."""
        self.process.communicate(timeout=60)
        assert self.process.returncode == 0
        return self.events()


def main(address: str):
    from nexadb import NexaClient

    is_over, printing = threading.Event(), threading.Lock()

    def record(operation: str, client: int, label: str, action):
        began, error = time.monotonic(), None
        try:
            action()
        except Exception as raised:  # whatever reaches the program counts
            error = f"{type(raised).__name__}: {raised}"
        with printing:
            print(json.dumps(Event(operation, client, label, began, time.monotonic(), error)), flush=True)

    def write(db: NexaClient, client: int, written: list[tuple[str, str]]):
        # The node chooses the key, so a write that is applied twice leaves two documents.
        for number in itertools.count():
            if is_over.wait(PAUSE_SECONDS):
                return
            label = f"{client}-{number}"
            document = {"label": label, "padding": os.urandom(100)}
            record("write", client, label, lambda: written.append((db.create(COLLECTION, document)["_id"], label)))

    def read(db: NexaClient, client: int, written: list[tuple[str, str]]):
        def check(key: str, label: str):
            found = db.get(COLLECTION, key)
            assert found and found["label"] == label, f"the acknowledged write {label} is read as {found}"

        while not is_over.wait(PAUSE_SECONDS):
            if written:
                key, label = random.choice([written[-1], random.choice(written)])
                record("read", client, label, lambda: check(key, label))

    threads = []
    for client in range(CLIENTS):
        shared = (NexaClient(address), client, [])
        threads += [threading.Thread(target=work, args=shared, daemon=True) for work in (write, read)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    is_over.set()
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main(sys.argv[1])
