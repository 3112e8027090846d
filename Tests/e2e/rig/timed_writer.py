"""An application that inserts numbered documents with the Python client of this checkout and default
settings, run as a program with a connection string. It ends with its standard input.

For each write it prints the id and either the monotonic time of the acknowledgement or the error.
"""
import itertools
import logging
import select
import sys
import time

from nexadb import NexaClient, NexaError

# The client logs each connection that a fault ends.
logging.disable(logging.WARNING)
with NexaClient(sys.argv[1]) as db:
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0.02)[0]:
            break
        try:
            db.create("numbers", {"_id": f"k{number}"})
            print(f"k{number} {time.monotonic()}", flush=True)
        except NexaError as error:
            print(f"error {error!r}", flush=True)
