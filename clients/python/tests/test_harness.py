"""The driver of clients/conformance/harness.sh, for both clients of this package."""

import asyncio
import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from faces import FLAVOURS, client, finish
from hostile_node import SHARED

from nexadb import NexaClient

#: The calls that are methods of a collection, without the word `collection`.
ON_COLLECTION = ("describe_collection", "alter_collection", "rename_collection", "split_points", "alter_index", "drop_index", "list_indexes")
ON_COLLECTION += ("list_channels", "drop_channel")


async def administer(db, collection, step):
    name, arguments = step["call"], dict(step["arguments"])
    if "resume_after" in arguments:
        arguments["resume_after"] = bytes.fromhex(arguments["resume_after"])
    if name == "list_channels" and "all_databases" in arguments:
        return await db.list_channels(**arguments)
    if name in ON_COLLECTION:
        return await getattr(collection, name.removesuffix("_collection"))(**arguments)
    if name == "kill_operation":
        return await db.kill_operation({"id": arguments["operation"], "node": (await db.collection_load())["node"]})
    if "collection" in step:
        arguments["name"] = step["collection"]
    if "database" in step:
        arguments["database" if "database" in getattr(NexaClient, name).__annotations__ else "name"] = step["database"]
    return await getattr(db, name)(**arguments)


class Driver:
    def __init__(self, flavour):
        self.flavour, self.clients, self.streams, self.writers = flavour, {}, {}, {}

    async def reply(self, step):
        try:
            return {"id": step["id"], "result": await self.perform(self.clients.get(step["client"]), step)}
        except Exception as error:
            return {"id": step["id"], "error": {"code": getattr(error, "code", None), "message": f"{type(error).__name__}: {error}"}}

    async def perform(self, db, step):
        collection = db.collection(step["collection"], database=step.get("database")) if "collection" in step else None
        match step["op"]:
            case "connect":
                self.clients[step["client"]] = client(self.flavour, step["uri"])
            case "close":
                await db.close()
            case "get":
                return await collection.get(step["key"])
            case "getMany":
                return await collection.get_many(step["keys"])
            case "create":
                return await collection.insert_one(step["data"])
            case "update":
                return await collection.update(step["key"], step["updates"])
            case "updateMany":
                result = await collection.update_many(step["filters"], step["updates"])
                return {"matched": result.matched, "modified": result.modified}
            case "count":
                return await collection.count(step.get("filters"))
            case "find":
                return await collection.find(batch_size=step.get("batchSize")).to_list()
            case "pages":
                return [[each["_id"] for each in page.documents] async for page in collection.pages(size=step["size"])]
            case "aggregate":
                return await collection.aggregate(step["pipeline"]).to_list()
            case "textSearch":
                return await collection.text_search(step["text"])
            case "vectorSearch":
                return await collection.vector_search(step["vector"])
            case "createIndex":
                await collection.create_index(step["field"])
            case "transaction":

                async def body(tx):
                    return [await self.perform(tx, each) for each in step["steps"]]

                return await db.transaction(body, read_only=step.get("readOnly", False))
            case "feed" | "load":
                await self.write(collection, step)
            case "openStream":
                stream = collection.watch(consumer=step.get("consumer"), live=step.get("live", False), event_filters=step.get("eventFilters"))
                await stream.open()
                self.streams[step["stream"]] = stream
            case "next":
                event = await anext(self.streams[step["stream"]])
                return {"operation": event.operation, "key": event.key, "document": event.document}
            case "ack":
                await self.streams[step["stream"]].ack()
            case "closeStream":
                await self.streams.pop(step["stream"]).close()
            case "call":
                return await administer(db, collection, step)
            case op:
                raise AssertionError(f"no such op: {op}")

    async def write(self, collection, step):
        name, key, is_channel = (step["client"], step["op"]), step["key"], step["op"] == "feed"
        if name not in self.writers:
            self.writers[name] = await collection.channel("main", batch_size=2) if is_channel else collection.bulk_writer(batch_size=2)
        writer = self.writers.pop(name) if step["last"] else self.writers[name]
        if is_channel:
            await writer.insert({"_id": key})
            await writer.advance(key)
        else:
            await writer.put(key, {})
        if step["last"]:
            await writer.__aexit__(None, None, None)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("suite", ["moves", "administration"])
def test_suite(suite, flavour):
    driver, lock = Driver(flavour), threading.Lock()

    async def serve(step):
        reply = json.dumps(await driver.reply(step), default=repr)
        with lock:
            print(reply, file=harness.stdin, flush=True)

    async def serve_all():
        tasks = []
        while line := await asyncio.to_thread(harness.stdout.readline):
            step = serve(json.loads(line))
            tasks.append(asyncio.create_task(step) if flavour == "async" else asyncio.wrap_future(threads.submit(finish, step)))
        await asyncio.gather(*tasks)

    command = [SHARED / "harness.sh", suite, "--lacks", "maxAttempts"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as harness, ThreadPoolExecutor(16) as threads:
        asyncio.run(serve_all())
    assert harness.returncode == 0
