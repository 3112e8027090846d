"""Loads many documents with the asyncio client. An interrupted load continues where it stopped and writes nothing twice."""

import asyncio

from nexadb import AsyncNexaClient


async def main() -> None:
    async with AsyncNexaClient("nexadb://localhost") as db:
        target = db.collection("example_load")
        # The offset commits with the documents, so the next run starts after the last one that was written.
        async with await target.channel("numbers") as channel:
            for number in range(int(channel.offset or 0), 20_000):
                await channel.insert({"number": number})
                await channel.advance(str(number + 1))
        total = 0
        async for document in target.find({"number": {"$gte": 10_000}}, batch_size=1_000):
            total += document["number"]
        print(await target.count(), "documents; the numbers of the second half add up to", total)
        await target.drop()


if __name__ == "__main__":
    asyncio.run(main())
