"""More cursors than `max-streams` on the asyncio client: python_asyncio.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import asyncio
import sys

from nexadb import AsyncNexaClient


async def main() -> None:
    async with AsyncNexaClient(host="127.0.0.1", port=int(sys.argv[1])) as db:
        numbers = db.collection("numbers")
        await numbers.insert_many([{"_id": n} for n in range(20)])

        async def read() -> list[int]:
            return [one["_id"] async for one in numbers.find(sort="-_id", batch_size=2)]

        assert await asyncio.gather(*(read() for _ in range(24))) == [[*reversed(range(20))]] * 24


asyncio.run(main())
