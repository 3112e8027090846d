"""Indexes, operators and aggregation on the asyncio client: python_asyncio.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import asyncio
import sys

from nexadb import AsyncNexaClient


async def main():
    async with AsyncNexaClient(host="127.0.0.1", port=int(sys.argv[1])) as db:
        counters = db.collection("counters")
        await counters.create_index("name", unique=True)
        await asyncio.gather(*(counters.update_one({"name": f"c{n % 2}"}, {"$inc": {"sum": n}}, upsert=True) for n in range(20)))
        assert await counters.distinct("sum") == [90, 100]
        rows = [row async for row in counters.aggregate([{"$group": {"_id": None, "all": {"$sum": "$sum"}}}])]
        assert rows == [{"_id": None, "all": 190}], rows
        assert [one["name"] for one in await counters.list_indexes()] == ["name_1"]
        assert await counters.delete_many({"sum": {"$gt": 95}}) == 1


asyncio.run(main())
