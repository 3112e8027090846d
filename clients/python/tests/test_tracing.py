"""The trace context that requests carry, the slow-query log and the load by collection."""

import asyncio

import pytest
from faces import FLAVOURS, client
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from scripted_node import Scripted, answer

from nexadb import NexaClient, trace_context
from nexadb.telemetry import OpenTelemetryListener

TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
PARENT = f"00-{TRACE_ID}-00f067aa0ba902b7-01"


def found(send, ids):
    send(answer(ids[-1], {"_id": "a"}))


def sent(node):
    return [payload[-1].get("traceparent") for payload in node.payloads]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_valid_context_goes_to_the_node(flavour):
    async def main(node):
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            await db.get("c", "first")
            for value in (PARENT, None, PARENT + "\n", PARENT + "-more", "cc" + PARENT[2:] + "-more"):
                with trace_context(value):
                    await db.get("c", "a")
            await db.get("c", "a")

    with Scripted(found) as node:
        asyncio.run(main(node))
    assert sent(node) == [PARENT, None, None, None, "cc" + PARENT[2:], None]


def test_the_span_of_an_operation_is_the_parent_unless_one_is_named():
    spans, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    with Scripted(found) as node, NexaClient(host="127.0.0.1", port=node.port) as db:
        db.get("c", "first")
        db.add_listener(OpenTelemetryListener(provider))
        with provider.get_tracer("test").start_as_current_span("request") as request:
            db.get("c", "a")
        with trace_context(PARENT):
            db.get("c", "a")
    read, _, _ = spans.get_finished_spans()
    assert (read.name, read.parent.span_id) == ("read c", request.context.span_id)
    assert sent(node) == [f"00-{read.context.trace_id:032x}-{read.context.span_id:016x}-{read.context.trace_flags:02x}", PARENT]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_slow_queries_and_load(make_node, flavour):
    node = make_node("node", "--slow-query-threshold", "1ms").start()
    join = [{"$lookup": {"from": "pairs", "localField": "k", "foreignField": "k", "as": "other"}}, {"$unwind": "$other"}]

    async def main():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            await db.batch_write("pairs", [{"k": 1}] * 50)
            with trace_context(PARENT):
                assert [row async for row in db.collection("pairs").aggregate([*join, *join, {"$count": "n"}])] == [{"n": 50**3}]
            return await db.slow_queries(), await db.slow_queries(limit=1), await db.collection_load(f"127.0.0.1:{node.port}")

    log, limited, load = asyncio.run(main())
    assert (log["threshold_ms"], log["node"], len(limited["queries"])) == (1, f"127.0.0.1:{node.port}", 1)
    assert [query["trace_id"] for query in log["queries"] if query["type"] == "AGGREGATE"] == [TRACE_ID]
    assert [(each["collection"], each["writes"], each["queries"]) for each in load["collections"]] == [("pairs", 1, 1)]
