"""Both clients with the same interface of coroutines, so that each test is written once. Calls of `NexaClient` block."""

import asyncio
import time

from nexadb import AsyncNexaClient, NexaClient

FLAVOURS = ["sync", "async"]


def finish(coroutine):
    """Runs a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value
    raise AssertionError("suspended")


class Blocking:
    """Wraps the methods of an object in coroutines."""

    def __init__(self, inner):
        self.inner = inner

    def __getattr__(self, name):
        attribute = getattr(self.inner, name)
        if not callable(attribute):
            return attribute
        if name in ("find", "aggregate", "collection", "bulk_writer", "watch", "pages", "with_options", "add_listener"):
            return lambda *arguments, **options: Blocking(attribute(*arguments, **options))

        async def call(*arguments, **options):
            result = attribute(*arguments, **options)
            return Blocking(result) if name == "channel" else result

        return call

    async def transaction(self, function, **options):
        return self.inner.transaction(lambda tx: finish(function(Blocking(tx))), **options)

    async def __aenter__(self):
        return Blocking(self.inner.__enter__())

    async def __aexit__(self, *reason):
        self.inner.__exit__(*reason)

    def __aiter__(self):
        return self

    async def __anext__(self):
        for each in self.inner:
            return each
        raise StopAsyncIteration


def client(flavour, *arguments, **options):
    if flavour == "async":
        return AsyncNexaClient(*arguments, **options)
    return Blocking(NexaClient(*arguments, **options))


def run(flavour, node, body):
    async def with_client():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            return await body(db)

    return asyncio.run(with_client())


def with_collection(flavour, node, body):
    return run(flavour, node, lambda db: body(db.collection("c")))


async def coming_true(condition):
    for _ in range(10_000):
        if condition():
            return
        await asyncio.sleep(0.002)
    raise AssertionError("it did not come to that")


def until(condition, seconds=20):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "it did not come to that"
        time.sleep(0.002)
