#!/usr/bin/env python3
"""A proxy for the cases of channels.json, which injects a fault between a client and a real node.

    channel_proxy.py FAULT PORT

It forwards to 127.0.0.1:PORT and prints its own port. For each line of its input it prints the
batches that it has received, such as `documents 2, operations 3 rejected 1, empty`. It exits at the
end of its input, and needs only the standard library.

| fault | effect |
|---|---|
| `none` | |
| `gather` | holds batches until one connection has sent three, and forwards them in order |
| `reverse` | the same, in reverse order |
| `cut` | the same, but forwards only two, and closes the connection in place of their responses |
| `rollback` | acknowledges the first batch itself, so that the node lacks an acknowledged batch |
"""
import contextlib
import socket
import struct
import sys
import threading
from collections.abc import Callable, Iterator

HEADER = struct.Struct(">4sBBHI")
CHANNEL_WRITE, SUCCESS = 0x53, 0x81
REQUEST_ID = 1
FAULTS = ("none", "gather", "reverse", "cut", "rollback")
FIRST_ACKNOWLEDGEMENT = b"\x85\xa8sequence\x01\xadsource_offset\xa11\xa7written\x01\xa8rejected\x00\xa8repeated\xc2"


def frames(peer: socket.socket) -> Iterator[bytes]:
    with peer.makefile("rb") as stream:
        while len(header := stream.read(HEADER.size)) == HEADER.size:
            yield header + stream.read(HEADER.unpack(header)[-1])


def request_id(frame: bytes) -> bytes:
    return frame[HEADER.size : HEADER.size + 4]


def describe(batch: bytes) -> str:
    """The lengths of the arrays of a batch. No value of a case contains one of their names."""
    parts = []
    for name in ("documents", "operations", "record_sizes", "rejected"):
        _, found, rest = batch.partition(bytes([0xA0 | len(name)]) + name.encode())
        if found:
            width = {0xDC: 2, 0xDD: 4}.get(rest[0])
            parts.append(f"{name} {int.from_bytes(rest[1 : 1 + width], 'big') if width else rest[0] & 15}")
    return " ".join(parts) or "empty"


class Proxy:
    def __init__(self, fault: str, port: int) -> None:
        self.fault, self.port = fault, port
        self.batches: list[str] = []

    def serve(self, listener: socket.socket) -> None:
        while True:
            client, _ = listener.accept()
            node = socket.create_connection(("127.0.0.1", self.port))
            doomed: list[bytes] = []
            for peer, relay in ((client, self.relay_requests), (node, self.relay_responses)):
                peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.run, args=(relay, client, node, doomed), daemon=True).start()

    @staticmethod
    def run(relay: Callable[..., None], client: socket.socket, node: socket.socket, doomed: list[bytes]) -> None:
        with contextlib.suppress(OSError):
            relay(client, node, doomed)
        for peer in (client, node):
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_RDWR)

    def relay_requests(self, client: socket.socket, node: socket.socket, doomed: list[bytes]) -> None:
        held: list[bytes] = []
        for frame in frames(client):
            if frame[5] == CHANNEL_WRITE:
                self.batches.append(describe(frame))
            if frame[5] != CHANNEL_WRITE or self.fault == "none":
                node.sendall(frame)
            elif self.fault == "rollback":
                self.fault = "none"
                body = request_id(frame) + FIRST_ACKNOWLEDGEMENT
                client.sendall(HEADER.pack(b"NEXA", 1, SUCCESS, REQUEST_ID, len(body)) + body)
            elif len(held := [*held, frame]) == 3:
                fault, self.fault = self.fault, "none"
                if fault == "cut":
                    held.pop()
                    doomed.extend(map(request_id, held))
                node.sendall(b"".join(reversed(held) if fault == "reverse" else held))

    @staticmethod
    def relay_responses(client: socket.socket, node: socket.socket, doomed: list[bytes]) -> None:
        for frame in frames(node):
            if request_id(frame) not in doomed:
                client.sendall(frame)
                continue
            doomed.remove(request_id(frame))
            if not doomed:
                return


def main() -> None:
    if len(sys.argv) != 3 or sys.argv[1] not in FAULTS:
        sys.exit(f"usage: channel_proxy.py {'|'.join(FAULTS)} PORT")
    proxy, listener = Proxy(sys.argv[1], int(sys.argv[2])), socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=proxy.serve, args=(listener,), daemon=True).start()
    print(listener.getsockname()[1], flush=True)
    for _ in sys.stdin:
        print(", ".join(proxy.batches), flush=True)


if __name__ == "__main__":
    main()
