"""The suites that LangChain and LangGraph publish for integrations, from their packages."""

import inspect

import pytest
from langchain_tests.integration_tests import VectorStoreIntegrationTests
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.conformance.capabilities import Capability

from nexadb import AsyncNexaClient
from nexadb.langchain import NexaSaver, NexaVectorStore

ASYNC_TESTS = [name for name, test in vars(VectorStoreIntegrationTests).items() if inspect.iscoroutinefunction(test)]


class TestVectorStore(VectorStoreIntegrationTests):
    @pytest.fixture
    def vectorstore(self, db, name):
        return NexaVectorStore(db, self.get_embeddings(), name)


@pytest.mark.parametrize("test", ASYNC_TESTS)
async def test_vector_store_on_the_async_client(test, node, name):
    suite = TestVectorStore()
    async with AsyncNexaClient(host="127.0.0.1", port=node.port) as client:
        await getattr(suite, test)(NexaVectorStore(client, suite.get_embeddings(), name))


class ThroughSyncMethods(NexaSaver):
    """The conformance suite calls only the async methods."""

    async def alist(self, *arguments, **options):
        for each in self.list(*arguments, **options):
            yield each


def delegate(method):
    async def call(self, *arguments, **options):
        return getattr(self, method)(*arguments, **options)

    return call


for method in ("put", "put_writes", "get_tuple", "delete_thread", "delete_for_runs", "copy_thread", "prune"):
    setattr(ThroughSyncMethods, f"a{method}", delegate(method))


async def check(saver, capability):
    @checkpointer_test(name="NexaSaver")
    async def factory():
        yield saver

    result = (await validate(factory, capabilities={capability})).results[capability]
    assert (result.detected, result.failures, result.tests_skipped) == (True, [], 0)
    assert result.tests_passed > 0


@pytest.mark.parametrize("capability", [each.value for each in Capability])
async def test_checkpointer_conforms(capability, either_client, name):
    await check(NexaSaver(either_client, name), capability)


@pytest.mark.parametrize("capability", [each.value for each in Capability])
async def test_sync_methods_conform(capability, db, name):
    await check(ThroughSyncMethods(db, name), capability)
