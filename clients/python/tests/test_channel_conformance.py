"""The cases for ingest channels that the clients share, with both clients of this package."""

import asyncio
import itertools
import json
import subprocess
import sys

import pytest
from faces import FLAVOURS, client
from hostile_node import SHARED

from nexadb import NexaError

CASES = json.loads((SHARED / "channels.json").read_text())
OPTIONS = {"deadLetters": "dead_letters", "batchSize": "batch_size", "batchBytes": "batch_bytes"}
numbers = itertools.count(1)


class Runner:
    def __init__(self, db, proxy):
        self.db, self.events, self.proxy, self.channel = db, db.collection("events"), proxy, None

    async def perform(self, op, step):
        channel, other = self.channel, {"collection": step.get("collection")}
        match op:
            case "open":
                self.channel = await self.events.channel("main", batch_ms=600_000, **{OPTIONS[name]: step[name] for name in step})
            case "insert":
                await channel.insert(step["data"], **other)
            case "put":
                await channel.put(step["key"], step["data"], **other)
            case "update":
                await channel.update(step["key"], step["updates"], upsert=step["upsert"], **other)
            case "delete":
                await channel.delete(step["key"], **other)
            case "reject":
                await channel.reject(step["record"], step["reason"])
            case "advance":
                await channel.advance(step["offset"] * step.get("repeat", 1))
            case "flush" | "close":
                await getattr(channel, op)()
            case "fill":
                for _ in range(step["count"]):
                    await channel.insert({"text": "x" * step["bytes"]})
            case "load":
                for n in range(step["first"], step["last"] + 1):
                    await channel.insert({"n": n})
                    await channel.update("all", {"$inc": {"sum": n}}, upsert=True, collection="totals")
                    await channel.advance(str(n))
            case "steal":
                await self.events.channel("main")
            case "drop":
                return await self.events.drop_channel("main")
            case "state":
                return [channel.offset, channel.written, channel.rejected]
            case "list":
                return [f"{each['name']} {each['source_offset']}" for each in await self.events.list_channels()]
            case "count":
                return await self.db.collection(step["collection"]).count(step["filters"])
            case "batches":
                print(file=self.proxy.stdin, flush=True)
                return self.proxy.stdout.readline().strip()
            case _:
                raise AssertionError(f"unknown step {op}")

    async def check(self, step):
        step = dict(step)
        op, expected, error = step.pop("op"), step.pop("expect", None), step.pop("error", None)
        if error is None:
            assert await self.perform(op, step) == expected, op
            return
        with pytest.raises(NexaError) as raised:
            await self.perform(op, step)
        assert raised.type.__name__ == error["kind"] + "Error"
        assert error["mentions"] in str(raised.value)


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("case", CASES, ids=[each["name"] for each in CASES])
def test_case(case, flavour, node):
    async def play(proxy, port):
        async with client(flavour, f"nexadb://127.0.0.1:{port}/channels_{next(numbers)}?poolSize=3") as db:
            runner = Runner(db, proxy)
            for step in case["steps"]:
                await runner.check(step)

    command = [sys.executable, SHARED / "channel_proxy.py", case["fault"], str(node.port)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as proxy:
        asyncio.run(play(proxy, int(proxy.stdout.readline())))
