"""An application that inserts numbered documents with the Python client of this checkout, run as a program.

Each line of standard input is a connection string; the writer echoes it once it has written through it. At the end of the input it
prints how many documents it wrote and whether it reads exactly those. Any error ends it with a traceback.
"""
import logging
import select
import sys

from nexadb import NexaClient

# The client logs each connection that a restart ends.
logging.disable(logging.WARNING)
count = 0
while address := sys.stdin.readline().strip():
    with NexaClient(address) as db:
        first = count
        while count == first or not select.select([sys.stdin], [], [], 0.005)[0]:
            db.create("numbers", {"n": count})
            count += 1
            if count == first + 1:
                print(address, flush=True)
        stored = sorted(document["n"] for document in db.query("numbers", limit=count + 1))
print(count, stored == list(range(count)))
