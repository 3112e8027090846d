"""Both clients with the same interface of coroutines, so that each test is written once. Calls of `NexaClient` block."""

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
            return attribute(*arguments, **options)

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
