"""Increments of one document by this repository's Python client, with no options.

    hot_counter.py ADDRESS COLLECTION TRANSACTIONAL_CLIENTS INCREMENTS_EACH WORK_SECONDS PLAIN_CLIENTS

A transaction reads the counter, works, and writes the next value. The plain clients use `$inc`
without a pause until all transactions have completed. Prints a summary as JSON; an error ends it.
"""
import asyncio
import json
import sys
import time
from typing import Any

from nexadb import AsyncNexaClient


async def main(address: str, collection: str, transactional: int, increments: int, work_seconds: float, plain: int) -> None:
    attempts: list[int] = []
    seconds: list[float] = []

    async def increment(db: AsyncNexaClient) -> None:
        began, runs = time.monotonic(), 0

        async def body(transaction: Any) -> None:
            nonlocal runs
            runs += 1
            counter = await transaction.get(collection, "hot")
            await asyncio.sleep(work_seconds)
            await transaction.update(collection, "hot", {"n": counter["n"] + 1})

        await db.transaction(body)
        attempts.append(runs)
        seconds.append(time.monotonic() - began)

    async def transact() -> None:
        async with AsyncNexaClient(address) as db:
            for _ in range(increments):
                await increment(db)

    async def hammer() -> int:
        count = 0
        async with AsyncNexaClient(address) as db:
            while len(attempts) < transactional * increments:
                await db.update(collection, "hot", {"$inc": {"n": 1}})
                count += 1
        return count

    counts = await asyncio.gather(*(hammer() for _ in range(plain)), *(transact() for _ in range(transactional)))
    print(json.dumps({"plain": sum(counts[:plain]), "attempts": attempts, "seconds": seconds}))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]), float(sys.argv[5]), int(sys.argv[6])))
