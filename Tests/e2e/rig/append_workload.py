"""List-append transactions on this repository's Python client, with no options.

    append_workload.py ADDRESS SEED concurrent
    append_workload.py ADDRESS SEED sequential|interleaved COUNT [BUG]

Prints an `Attempt` as JSON for each run of a transaction's function and for each plain write.
`concurrent` runs until standard input ends. The other two depend on the seed alone: `interleaved`
commits a second client's transaction in the middle of each of the first client's.

Lists come in groups, and a predicate read selects a group. It thereby reads all lists of the
group, the missing ones as empty, which turns a phantom into an ordinary anti-dependency. Groups
are used only briefly, so many appends insert a document.
"""
import itertools
import json
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple
from unittest import mock

INDEXED, INDEX_KEYS = "indexed", {"group": 1, "length": 1}
GROUP_SIZE, ACTIVE_GROUPS, PROGRAMS_PER_GROUP = 4, 6, 8
#: What each thread of a concurrent run does.
ROLES = ("write",) * 5 + ("plain", "leader read", "follower read")
READS = ("get", "select", "range")
VERBS = {"write": ("append", "append", "append", "select", *READS), "plain": ("append",), "leader read": READS, "follower read": READS}
OPTIONS = {"write": {}, "leader read": {"read_only": True}, "follower read": {"read_only": True, "read_preference": "secondary"}}
NO_RANGE_VALIDATION, NO_RETRY_PROTECTION = "no-range-validation", "no-retry-protection"
#: "append", "get", "select" or "range", and a list's group and number.
Step = tuple[str, int, int]


class Attempt(NamedTuple):
    client: int
    role: str
    operations: list
    began: float
    ended: float
    outcome: str
    error: str | None


def collection_of(group: int) -> str:
    """Odd groups have no index. Their collections are small, and are created by the first append."""
    return f"scanned{group // 64}" if group % 2 else INDEXED


def key_of(group: int, number: int) -> str:
    return f"{group:06}.{number}"


class Client:
    """A connection to the database that records what it does."""

    programs, values, printing = itertools.count(), itertools.count(), threading.Lock()

    def __init__(self, address: str, number: int, seed: str):
        from nexadb import NexaClient

        self.db, self.number, self.rng = NexaClient(address), number, random.Random(f"{seed}/{number}")

    def program(self, verbs: tuple[str, ...]) -> list[Step]:
        first = next(self.programs) // PROGRAMS_PER_GROUP
        groups = [first + self.rng.randrange(ACTIVE_GROUPS) for _ in range(2)]
        return [(self.rng.choice(verbs), self.rng.choice(groups), self.rng.randrange(GROUP_SIZE)) for _ in range(self.rng.randint(2, 4))]

    def select(self, handle: Any, group: int, filters: dict) -> list[dict]:
        """The hint is for the start of a run, when the planner would scan so few documents."""
        return handle.query(collection_of(group), filters, hint=INDEXED if collection_of(group) == INDEXED and "group" in filters else None)

    def execute(self, handle: Any, step: Step, operations: list) -> None:
        """An append is recorded before it is sent, since it may take effect without a response."""
        verb, group, number = step
        collection, key = collection_of(group), key_of(group, number)
        if verb == "append":
            operations.append(("append", key, value := next(self.values)))
            handle.update(collection, key, {"$push": {"values": value}, "$inc": {"length": 1}, "$set": {"group": group}}, upsert=True)
        elif verb == "get":
            operations.append(("read", key, (handle.get(collection, key) or {}).get("values", [])))
        else:
            filters = {"group": group} if verb == "select" else {"_id": {"$gte": key_of(group, 0), "$lt": key_of(group + 1, 0)}}
            documents, keys = self.select(handle, group, filters), [key_of(group, each) for each in range(GROUP_SIZE)]
            found = {document["_id"]: document["values"] for document in documents}
            assert len(found) == len(documents) and found.keys() <= set(keys), f"{filters} returned {documents}"
            operations += [("read", each, found.get(each, [])) for each in keys]

    def run(self, role: str, interruption: Callable[[], None] | None = None) -> None:
        """One transaction or plain write. `interruption` runs before the first attempt commits."""
        program = self.program(VERBS[role])
        # The operations of each attempt, and a time before each one's BEGIN.
        attempts: list[list] = []
        times = [time.monotonic()]

        def body(handle: Any) -> None:
            attempts.append([])
            try:
                for step in program[:1] if role == "plain" else program:
                    self.execute(handle, step, attempts[-1])
                if interruption and len(attempts) == 1:
                    interruption()
            finally:
                times.append(time.monotonic())

        error = None
        try:
            if role == "plain":
                body(self.db)
            else:
                self.db.transaction(body, **OPTIONS[role])
        except Exception as raised:  # whatever reaches the program counts
            error = f"{type(raised).__name__}: {raised}"
        ended, attempts = time.monotonic(), attempts or [[]]
        with self.printing:
            for operations, began in zip(attempts, times, strict=False):
                outcome = ("aborted", None) if operations is not attempts[-1] else ("unknown" if error else "committed", error)
                print(json.dumps(Attempt(self.number, role, operations, began, ended, *outcome)), flush=True)


class WithoutRangeValidation(Client):
    """A planted bug: the predicate runs outside the transaction, which then reads the documents found
    and its own. So the server validates these keys, but not the gaps between them."""

    def execute(self, handle: Any, step: Step, operations: list) -> None:
        self.known_keys = {key for _, key, _ in operations}
        super().execute(handle, step, operations)

    def select(self, handle: Any, group: int, filters: dict) -> list[dict]:
        keys = {document["_id"] for document in super().select(self.db, group, filters)}
        keys |= {key for key in self.known_keys if key.startswith(f"{group:06}.")}
        return [document for key in sorted(keys) if (document := handle.get(collection_of(group), key))]


def skip_resolution(*_: object) -> None:
    """A planted bug, in place of the client's resolution of a COMMIT without a response: it assumes
    that the transaction was lost, so the function runs again."""
    from nexadb import TransactionLostError

    raise TransactionLostError("TRANSACTION_LOST", "assumed")


def run_concurrently(clients: Iterator[Client]) -> None:
    is_over = threading.Event()

    def work(client: Client, role: str) -> None:
        # The pause keeps the cheap roles from crowding out the read-write transactions.
        while not is_over.wait(0 if role == "write" else 0.004):
            client.run(role)

    threads = [threading.Thread(target=work, args=(next(clients), role), daemon=True) for role in ROLES]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    is_over.set()
    for thread in threads:
        thread.join()


def main(address: str, seed: str, schedule: str, count: str = "0", bug: str = "") -> None:
    if bug == NO_RETRY_PROTECTION:
        mock.patch("nexadb._sync.transaction.AttemptRunner._resolve", skip_resolution).start()
    kind = WithoutRangeValidation if bug == NO_RANGE_VALIDATION else Client
    clients = (kind(address, number, seed) for number in itertools.count())
    if schedule == "concurrent":
        return run_concurrently(clients)
    first, second = next(clients), next(clients)
    for _ in range(int(count)):
        first.run("write", (lambda: second.run("write")) if schedule == "interleaved" else None)


if __name__ == "__main__":
    main(*sys.argv[1:])
