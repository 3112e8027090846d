"""Reads one small document every millisecond until standard input ends, then prints latencies as JSON."""
import json
import select
import sys
import time
from array import array

from .. import wire

COUNT = 1_000


def main(port: int):
    requests = [wire.request(wire.READ, {"collection": "points", "key": str(n)}) for n in range(COUNT)]
    seconds, fault = array("f"), None
    try:
        with wire.Wire(port, timeout=60) as connection:
            while not fault and not select.select([sys.stdin], [], [], 0.001)[0]:
                n = len(seconds) * 7 % COUNT
                start = time.perf_counter()
                connection.raw(requests[n])
                response = connection.recv()
                seconds.append(time.perf_counter() - start)
                if response.type != wire.SUCCESS or response.value["n"] != n:
                    fault = f"document {n}: {response.value}"
    except (OSError, wire.Closed) as error:
        fault = repr(error)
    ordered = sorted(seconds) or [0]
    shares = {"p50": 0.5, "p99": 0.99, "max": 1}
    milliseconds = {name: ordered[int((len(ordered) - 1) * share)] * 1e3 for name, share in shares.items()}
    print(json.dumps({"count": len(seconds), "fault": fault, **milliseconds}))


if __name__ == "__main__":
    main(int(sys.argv[1]))
