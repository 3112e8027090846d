"""Writers of both clients that run through faults, and the check of what they wrote."""

import asyncio
import itertools
import threading
import time

from faces import FLAVOURS

from nexadb import AsyncNexaClient, NexaClient, NexaError


class Load:
    """Workers of both clients that create documents without a key, each with a different number, as fast as possible."""

    def __init__(self, collection, *arguments, workers=3, **options):
        self.collection, self.arguments, self.options, self.workers = collection, arguments, options, workers
        self.numbers = itertools.count()
        self.acknowledged: dict[int, str] = {}
        self.unknown: set[int] = set()
        self.failures: list[NexaError] = []
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(flavour,), daemon=True) for flavour in FLAVOURS]

    def __enter__(self):
        [thread.start() for thread in self.threads]
        return self

    def __exit__(self, *_):
        self.done.set()
        [thread.join(40) for thread in self.threads]
        assert not any(thread.is_alive() for thread in self.threads), "a client hangs"

    def run(self, flavour):
        if flavour == "async":
            asyncio.run(self.run_async())
            return
        with NexaClient(*self.arguments, **self.options) as db:
            threads = [threading.Thread(target=asyncio.run, args=(self.work(Shared(db)),), daemon=True) for _ in range(self.workers)]
            [thread.start() for thread in threads]
            [thread.join() for thread in threads]

    async def run_async(self):
        async with AsyncNexaClient(*self.arguments, **self.options) as db:
            await asyncio.gather(*(self.work(db) for _ in range(self.workers)))

    async def work(self, db):
        while not self.done.is_set():
            number = next(self.numbers)
            try:
                document = await db.create(self.collection, {"number": number})
            except NexaError as error:
                self.failures.append(error)
                self.unknown.add(number)
            else:
                self.acknowledged[number] = document["_id"]

    def wait(self, more, within=20.0):
        target, until = len(self.acknowledged) + more, time.monotonic() + within
        while len(self.acknowledged) < target:
            assert time.monotonic() < until, f"no {more} writes within {within} s: {self.failures[-3:]}"
            time.sleep(0.005)

    def judge(self, documents):
        """Checks that every acknowledged write exists with the returned key, and that no write exists twice."""
        found: dict[int, list[str]] = {}
        for document in documents:
            found.setdefault(document["number"], []).append(document["_id"])
        lost = [number for number, key in self.acknowledged.items() if found.get(number) != [key] and key not in found.get(number, [])]
        assert not lost, f"{len(lost)} acknowledged writes are lost, such as number {lost[0]}"
        twice = [number for number, keys in found.items() if len(keys) > 1]
        assert not twice, f"{len(twice)} writes were done twice, such as number {twice[0]}"


class Shared:
    """A blocking client that many threads use."""

    def __init__(self, db):
        self.db = db

    async def create(self, *arguments):
        return self.db.create(*arguments)
