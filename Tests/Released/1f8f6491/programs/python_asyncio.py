"""Transactions, text search and typed ids on the asyncio client: python_asyncio.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import asyncio
import sys

from nexadb import AsyncNexaClient


async def take(tx: AsyncNexaClient) -> int:
    left = (await tx.get("stock", 7))["left"]
    await tx.update("stock", 7, {"left": left - 1})
    return left


async def main() -> None:
    async with AsyncNexaClient(host="127.0.0.1", port=int(sys.argv[1])) as db:
        stock = db.collection("stock")
        await stock.create_index(["name"], text={})
        await db.create("stock", {"_id": 7, "name": "Green teas", "left": 5})
        assert sorted(await asyncio.gather(*(db.transaction(take) for _ in range(4)))) == [2, 3, 4, 5]
        assert [(hit.id, hit.document["left"]) for hit in await stock.text_search("tea")] == [(7, 1)]


asyncio.run(main())
