"""The clients with misbehaving nodes, as described in the shared scenarios."""

import asyncio
import gc
import json
import resource
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from faces import FLAVOURS, client
from hostile_node import SHARED, Hostile

from nexadb import NexaError
from nexadb.options import BY_URI_NAME

CASES = json.loads((SHARED / "hostile.json").read_text())
GROWTH_MAX = 64 << 20


def resident() -> int:
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize()


async def perform(db, step):
    if step["op"] == "get":
        return await db.get("c", "k")
    if step["op"] == "create":
        return await db.create("c", {"n": 1})
    if step["op"] == "query":
        return await db.query("c")
    if step["op"] == "distinct":
        return await db.collection("c").distinct("n")
    if step["op"] == "deleteMany":
        return await db.collection("c").delete_many({})
    if step["op"] == "bulk":
        async with db.collection("c").bulk_writer(batch_size=1) as writer:
            for version in ("first", "second"):
                await writer.put("k", {"v": version})
            return (await writer.flush()).count
    if step["op"] == "watch":
        async with db.collection("c").watch() as changes:
            return (await anext(changes)).document
    async with db.find("c") as cursor:
        return await cursor.to_list(step["take"])


async def do(db, step):
    started = time.monotonic()
    try:
        result = await perform(db, step)
    except NexaError as error:
        kind = type(error).__name__.removesuffix("Error")
        assert kind in step.get("kinds", ()), f"{step['op']}: {error!r}"
        assert step.get("mentions", "") in str(error)
        if "progress" in step:
            assert error.modified == step["progress"]
    else:
        assert "kinds" not in step or step.get("answered"), f"{step['op']} succeeded with {result!r:.200}"
        assert step.get("expect") in (None, result)
        if step.get("answered"):
            assert result["_id"] == "k"
    took = (time.monotonic() - started) * 1000
    assert took < step["within"], f"{step['op']} took {took:.0f} ms"


def options_of(case):
    return {BY_URI_NAME[name].name if name in BY_URI_NAME else name: value for name, value in case["options"].items()}


def play(case, flavour, unheard):
    """Runs one test case with a separate node."""

    async def run(ports):
        asyncio.get_running_loop().set_exception_handler(lambda _, context: unheard.append(context))
        db = client(flavour, "nexadb://" + ",".join(f"127.0.0.1:{port}" for port in ports), **options_of(case))
        try:
            for step in case["steps"]:
                await do(db, step)
        finally:
            await db.disconnect()

    with Hostile(case["scenario"]) as hostile:
        asyncio.run(run(hostile.ports))
        until = time.monotonic() + 20
        while (stats := hostile.stats())["open"] and time.monotonic() < until:
            time.sleep(0.01)
        assert stats["open"] == 0, "a connection is held after the client was closed"
        assert stats["requests"] <= case.get("requestsAtMost", sys.maxsize)


@pytest.mark.parametrize("case", CASES, ids=[case["name"] for case in CASES])
def test_scenario(case):
    before, unheard = resident(), []
    with ThreadPoolExecutor() as threads:
        both = [threads.submit(play, case, flavour, unheard) for flavour in FLAVOURS]
        for each in both:
            each.result()
    gc.collect()
    assert not unheard, f"an error went to nobody: {unheard}"
    assert resident() - before < GROWTH_MAX
