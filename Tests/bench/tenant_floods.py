"""One tenant's load for tenants.py, as a process of its own: tenant_floods.py PORT USER KIND CONNECTIONS

Each connection has one request in flight, and responses are not decoded. It prints a line when all
have logged in, and the number of responses when its standard input ends.
"""

import itertools
import selectors
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import msgpack

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "e2e"))
from rig import wire  # noqa: E402
from rig.tenants import CHANGE_EVENT, PASSWORD  # noqa: E402

GROUP = [{"$group": {"_id": "$kind", "sum": {"$sum": "$n"}}}]


def scans(_: int) -> list[bytes]:
    return [wire.request(wire.AGGREGATE, {"collection": "large", "pipeline": GROUP})]


def batches(number: int) -> list[bytes]:
    puts = [{"op": "put", "key": number * 1000 + n, "data": {"n": n, "pad": "x" * 200}} for n in range(1000)]
    return [wire.request(wire.BATCH_WRITE, {"collection": "written", "operations": puts})]


def index_builds(number: int) -> list[bytes]:
    index = {"collection": "large", "name": f"i{number}"}
    return [wire.request(wire.CREATE_INDEX, {**index, "keys": {"n": 1, f"f{number}": 1}}), wire.request(wire.DROP_INDEX, index)]


def streams(_: int) -> list[bytes]:
    """A cursor over the whole collection, which gets all the credit that it needs."""
    return [wire.request(wire.QUERY, {"collection": "large", "stream": True, "limit": 10**9})]


def change_streams(number: int) -> list[bytes]:
    """Each connection receives the writes of all."""
    return [wire.request(wire.UPDATE, {"collection": "watched", "key": number, "updates": {"$inc": {"n": 1}}, "upsert": True})]


KINDS: dict[str, Callable[[int], list[bytes]]] = {
    each.__name__.replace("_", " "): each for each in (scans, batches, index_builds, streams, change_streams)}


class Connection:
    def __init__(self, port: int, user: str, kind: str, number: int) -> None:
        link = wire.Wire(port, timeout=120)
        link.connect(username=user, password=PASSWORD, database=user, dialect="plain", features=["stream", "request_id"])
        if kind == "change streams":
            link.send(wire.SUBSCRIBE_CHANGES, {"collection": "watched"}, request_id=1)
        self.socket, self.header, self.missing = link.socket, b"", 0
        self.requests: Iterator[bytes] = itertools.cycle(KINDS[kind](number))

    def take(self, data: memoryview) -> int:
        """Sends the next request after each complete response, and returns their number."""
        count = 0
        while data:
            skipped = min(self.missing, len(data))
            wanted = wire.HEADER.size - len(self.header)
            self.header += data[skipped:skipped + wanted]
            data, self.missing = data[skipped + wanted:], self.missing - skipped
            if len(self.header) == wire.HEADER.size:
                _, _, kind, flags, self.missing = wire.HEADER.unpack(self.header)
                self.header = b""
                if kind == wire.ERROR and b"TIMEOUT" not in bytes(data[:self.missing]):
                    sys.exit(f"the node refused a request: {bytes(data[:self.missing])!r}")
                if kind == wire.STREAM_START:
                    stream = msgpack.unpackb(data[:self.missing])["stream"]
                    self.socket.sendall(wire.request(wire.CURSOR_CREDIT, {"stream": stream, "credit": 10_000}))
                if kind not in (wire.STREAM_START, wire.STREAM_CHUNK, CHANGE_EVENT) and not flags & wire.REQUEST_ID:
                    self.socket.sendall(next(self.requests))
                    count += 1
        return count


def main(port: str, user: str, kind: str, connection_count: str) -> None:
    connections = [Connection(int(port), user, kind, number) for number in range(int(connection_count))]
    ready, buffer, count = selectors.DefaultSelector(), memoryview(bytearray(1 << 20)), 0
    ready.register(sys.stdin, selectors.EVENT_READ)
    for each in connections:
        ready.register(each.socket, selectors.EVENT_READ, each)
        each.socket.sendall(next(each.requests))
    print("started", flush=True)
    while True:
        for key, _ in ready.select():
            if key.data is None:
                return print(count)
            count += key.data.take(buffer[:key.data.socket.recv_into(buffer) or sys.exit("the node closed a connection")])


if __name__ == "__main__":
    main(*sys.argv[1:])
