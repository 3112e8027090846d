"""The test program for ingest channels, which every client has: see clients/conformance/README.md.

usage: channel_program.py write URI NAME COUNT | rate URI plain|channel COUNT
"""

import sys
import time
import uuid

from nexadb import ChannelFencedError, NexaClient

TEXT = "x" * 100


def write(db, name, count):
    try:
        with db.collection("events").channel(name, dead_letters="rejects", batch_size=30) as channel:
            offset = int(channel.offset or 0)
            print("opened", offset, flush=True)
            for n in range(offset + 1, count + 1):
                channel.insert({"channel": name, "n": n})
                channel.update(f"{name}-{n % 7}", {"$inc": {"sum": n}}, upsert=True, collection="totals")
                if n % 50 == 0:
                    channel.update("absent", {"$inc": {"sum": 1}}, collection="totals")
                channel.advance(str(n))
    except ChannelFencedError:
        print("fenced")
        sys.exit(3)
    print("done")


def rate(db, kind, count):
    target = db.collection("rate")
    has_offsets = {"plain": False, "channel": True}[kind]
    db.ping()
    with target.channel(f"rate-{uuid.uuid4().hex}") if has_offsets else target.bulk_writer() as writer:
        started = time.perf_counter()
        for n in range(count):
            writer.insert({"n": n, "kind": "click", "user": f"user-{n % 1000}", "text": TEXT})
            if has_offsets:
                writer.advance(str(n))
    print(f"{time.perf_counter() - started:.6f}")


if __name__ == "__main__":
    mode, uri, argument, count = sys.argv[1:]
    with NexaClient(uri) as client:
        {"write": write, "rate": rate}[mode](client, argument, int(count))
