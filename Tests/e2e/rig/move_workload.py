"""Transfers, a channel, changes by filter and a named consumer on this repository's Python client,
with no options: move_workload.py ADDRESS.

Each role prints a `Step` as JSON for each round, and runs until standard input ends. The consumer
then goes on until it has seen all that the channel has written.
"""
import itertools
import json
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

ACCOUNTS, BALANCE, COUNTERS = 20, 100, 2_500
ROLES = ("transfer", "channel", "consumer", "by filter")


class Step(NamedTuple):
    role: str
    #: What the round has written or received.
    value: Any
    began: float
    ended: float
    error: str | None


def transfers(db: Any) -> Iterator[int]:
    def transfer(handle: Any) -> int:
        accounts = handle.query("accounts", {}, limit=ACCOUNTS)
        for account, amount in zip(random.sample(accounts, 2), (-7, 7), strict=True):
            handle.update("accounts", account["_id"], {"balance": account["balance"] + amount})
        handle.update("totals", "transfers", {"$inc": {"n": 1}}, upsert=True)
        return sum(account["balance"] for account in accounts)
    while True:
        yield db.transaction(transfer)


def feed(db: Any, is_over: threading.Event) -> Iterator[int]:
    with db.collection("feed").channel("numbers") as channel:
        for number in itertools.count():
            channel.insert({"n": number})
            channel.advance(str(number))
            yield number
            if is_over.is_set():
                break
    db.create("feed", {"n": "end"})


def consume(db: Any) -> Iterator[int]:
    with db.collection("feed").watch(consumer="reader") as stream:
        for event in stream:
            if event.document["n"] == "end":
                return
            if event.document["n"] % 10 == 0:
                stream.ack()
            yield event.document["n"]


def increments(db: Any) -> Iterator[int]:
    while True:
        yield db.collection("counters").update_many({}, {"$inc": {"n": 1}}).modified
        time.sleep(0.2)


def main(address: str) -> None:
    from nexadb import NexaClient

    is_over, printing = threading.Event(), threading.Lock()

    def run(role: str, rounds: Iterator[int], goes_on: Callable[[], bool]) -> None:
        while goes_on():
            began, value, error = time.monotonic(), None, None
            try:
                value = next(rounds)
            except StopIteration:
                return
            except Exception as raised:  # whatever reaches the program counts
                error = f"{type(raised).__name__}: {raised}"
            with printing:
                print(json.dumps(Step(role, value, began, time.monotonic(), error)), flush=True)
            time.sleep(0 if role == "consumer" else 0.01)

    # One client, so that a role learns of a move while another has a write in doubt.
    db = NexaClient(address)
    work = [(transfers(db), False), (feed(db, is_over), True), (consume(db), True), (increments(db), False)]
    threads = [threading.Thread(target=run, args=(role, rounds, lambda ends=ends: ends or not is_over.is_set()), daemon=True)
               for role, (rounds, ends) in zip(ROLES, work, strict=True)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    is_over.set()
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main(sys.argv[1])
