"""The test cases that all clients share, with both clients of this package."""

import asyncio
import copy
import itertools
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from faces import FLAVOURS, Blocking, client, finish
from hostile_node import SHARED
from shared_values import holds, value_of

from nexadb import DeleteOne, InsertOne, NexaError, UpdateOne, UpdateResult

CASES = json.loads((SHARED / "cases.json").read_text())
numbers = itertools.count(1)
BY_FILTER = {
    "updateOne": "update_one",
    "updateMany": "update_many",
    "replaceOne": "replace_one",
    "deleteOne": "delete_one",
    "deleteMany": "delete_many",
    "findOneAndUpdate": "find_one_and_update",
    "findOneAndReplace": "find_one_and_replace",
    "findOneAndDelete": "find_one_and_delete",
    "distinct": "distinct",
    "pages": "pages",
}
NAMES = {"batchSize": "batch_size", "ifMatch": "if_match", "beforeImages": "before_images"}
WRITES = {"insertOne": InsertOne, "updateOne": UpdateOne, "deleteOne": DeleteOne}


def arguments_of(operation):
    return [operation[name] for name in ("key", "filters", "updates", "data") if name in operation]


def written_result(result):
    fields = {name: getattr(result, name, None) for name in ("ids", "count", "inserted", "matched", "modified", "deleted")}
    return fields | {"errors": [{"index": each.index, "code": each.code} for each in result.errors]}


def written_event(event):
    fields = {name: getattr(event, name) for name in ("operation", "key", "cause", "document", "before")}
    fields |= {"updatedFields": event.updated_fields, "removedFields": event.removed_fields, "truncatedArrays": event.truncated_arrays}
    return {name: value for name, value in fields.items() if value not in (None, [], {})}


class Runner:
    def __init__(self, db):
        self.db, self.saved, self.number = db, {}, next(numbers)

    def collection(self, written):
        return f"case_{self.number}_{written[1:]}" if written.startswith("$") else written

    async def do(self, step):
        step = dict(step)
        op = step.pop("op")
        expected = {key: step.pop(key) for key in ("expect", "error", "save", "path") if key in step}
        if op == "repeat":
            for _ in range(step["times"]):
                for each in step["steps"]:
                    await self.do(each)
            return
        if op == "withCursors":
            held = [self.db.find(self.collection(step["collection"]), batch_size=1) for _ in range(step["count"])]
            for cursor in held:
                await cursor.next()
            await self.do({**step, "op": "repeat", "times": 1})
            return
        if op == "concurrently":
            tasks = [self.do({**step, "op": "repeat", "times": 1}) for _ in range(step["times"])]
            if isinstance(self.db, Blocking):
                with ThreadPoolExecutor(len(tasks)) as pool:
                    list(pool.map(finish, tasks))
            else:
                await asyncio.gather(*tasks)
            return
        try:
            result = await self.perform(op, step)
        except NexaError as error:
            assert "error" in expected, f"{op} failed: {error!r}"
            self.judge(error, expected["error"])
            return
        assert "error" not in expected, f"{op} succeeded with {result!r:.200}"
        if "expect" in expected:
            wanted = self.names(expected["expect"])
            assert holds(wanted, result, self.saved), f"{op}: {result!r:.500} is not {wanted!r:.500}"
        if "save" in expected:
            self.saved[expected["save"]] = result[expected["path"]] if "path" in expected else result

    def names(self, expected):
        """The collection names in an expectation."""
        if isinstance(expected, dict):
            return {name: self.names(each) for name, each in expected.items()}
        if isinstance(expected, list):
            return [self.names(each) for each in expected]
        return self.collection(expected) if expected in ("$c", "$d") else expected

    def judge(self, error, wanted):
        assert wanted.get("kind") in (None, type(error).__name__.removesuffix("Error")), repr(error)
        if "result" in wanted:
            assert holds(wanted["result"], written_result(error.result), self.saved), error.result
        assert wanted.get("code") in (None, error.code)
        assert wanted.get("mentions", "") in str(error)

    async def perform(self, op, step):
        db = self.db
        if op == "transaction":

            async def body(tx):
                inner = copy.copy(self)
                inner.db = tx
                for each in step["steps"]:
                    await inner.do(each)

            return await db.transaction(body, read_only=step.get("readOnly", False))
        steps = step.pop("steps", [])
        step = {NAMES.get(name, name): value_of(each, self.saved) for name, each in step.items()}
        if "collection" in step:
            collection = self.collection(step.pop("collection"))
        if op == "ping":
            return await db.ping()
        if op == "create":
            return await db.create(collection, step["data"])
        if op == "get":
            return await db.get(collection, step["key"])
        if op == "update":
            return await db.update(collection, step.pop("key"), step.pop("updates"), **step)
        if op == "delete":
            return await db.delete(collection, step["key"])
        if op == "query":
            return await db.query(collection, **step)
        if op == "find":
            take = step.pop("take", None)
            async with db.find(collection, **step) as cursor:
                return await cursor.to_list(take)
        if op == "count":
            return await db.count(collection, **step)
        if op in BY_FILTER:
            return await self.by_filter(db.collection(collection), op, step)
        if op == "batch":
            return await db.batch_write(collection, **step)
        if op == "bulkWrite":
            operations = [WRITES[each["op"]](*arguments_of(each)) for each in step.pop("operations")]
            return written_result(await db.collection(collection).bulk_write(operations, **step))
        if op == "bulk":
            async with db.collection(collection).bulk_writer(batch_size=step.get("batch_size", 500)) as writer:
                for each in step.get("documents", []):
                    await writer.insert(each)
                for each in step.get("operations", []) * step.get("times", 1):
                    await getattr(writer, each["op"])(*arguments_of(each))
                return (await writer.flush()).count
        if op == "createVectorIndex":
            return await db.create_index(collection, "vector", vector=step)
        if op == "vectorSearch":
            return await db.vector_search(collection, step.pop("vector", None), **step)
        if op == "listCollections":
            return await db.list_collections()
        if op == "dropCollection":
            return await db.drop_collection(collection, **step)
        if op == "createCollection":
            return await db.create_collection(collection, **step)
        if op == "watch":
            return await self.watch(collection, steps, **step)
        if op == "hasConsumer":
            return collection in [each["name"] for each in await db.list_consumers()]
        if op == "dropConsumer":
            return await db.drop_consumer(collection)
        raise AssertionError(f"no such op: {op}")

    async def watch(self, collection, steps, take, ack=False, consumer=False, **options):
        events = []
        async with self.db.collection(collection).watch(consumer=collection if consumer else None, **options) as changes:
            while options.get("live") and (not events or events[-1].operation != "ready"):
                events.append(await anext(changes))
            for each in steps:
                await self.do(each)
            events += [await anext(changes) for _ in range(take - len(events))]
            if ack:
                await changes.ack()
        return [written_event(each) for each in events]

    async def by_filter(self, collection, op, step):
        if op == "pages":
            return [[each["_id"] for each in page.documents] async for page in collection.pages(**step)]
        arguments = [step.pop(name) for name in ("field", "filters", "updates", "data") if name in step]
        if "return" in step:
            step["return_document"] = step.pop("return")
        result = await getattr(collection, BY_FILTER[op])(*arguments, **step)
        if isinstance(result, UpdateResult):
            made = {} if result.upserted_id is None else {"upsertedId": result.upserted_id}
            return {"matched": result.matched, "modified": result.modified, **made}
        return int(result) if op == "deleteOne" else result


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("case", CASES, ids=[case["name"] for case in CASES])
def test_case(case, flavour, node):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            runner = Runner(db)
            for step in case["steps"]:
                await runner.do(step)

    asyncio.run(run())
