"""Minimal clients of the binary protocol and the HTTP gateway, on loopback."""

import http.client
import json
import socket
import struct
from collections.abc import Sequence
from typing import Any

CONNECT, CREATE, READ, UPDATE, DELETE, QUERY, VECTOR_SEARCH, BATCH_WRITE = range(0x01, 0x09)
AGGREGATE, COMPACT, TEXT_SEARCH, BEGIN, COMMIT = 0x28, 0x36, 0x37, 0x3B, 0x3C
SUCCESS, NOT_FOUND = 0x81, 0x83
HEADER = struct.Struct(">4sBBHI")
TIMEOUT_SECONDS = 120


class Rejected(Exception):
    """The node returned an error, as an older version does for a feature that it lacks."""


def pack(value: object) -> bytes:
    """MessagePack in the shortest form, as clients send it. Integers must not be negative."""
    match value:
        case bool():
            return b"\xc3" if value else b"\xc2"
        case int() if value < 128:
            return bytes([value])
        case int():
            width = next(width for width in range(4) if value < 1 << (8 << width))
            return bytes([0xCC + width]) + value.to_bytes(1 << width)
        case float():
            return struct.pack(">Bd", 0xCB, value)
        case bytes():
            return bytes([0xC4, len(value)]) + value
        case str():
            text = value.encode()
            return bytes([0xA0 | len(text)] if len(text) < 32 else [0xD9, len(text)]) + text
        case list():
            return container(0x90, 0xDC, len(value)) + b"".join(map(pack, value))
        case dict():
            return container(0x80, 0xDE, len(value)) + b"".join(pack(k) + pack(v) for k, v in value.items())
    raise TypeError(type(value))


def container(short: int, long: int, count: int) -> bytes:
    return bytes([short | count]) if count < 16 else struct.pack(">BH", long, count)


def frame(message_type: int, **fields: object) -> bytes:
    payload = pack(fields)
    return HEADER.pack(b"NEXA", 1, message_type, 0, len(payload)) + payload


def http_request(method: str, path: str, api_key: str, body: object = None) -> bytes:
    content = "" if body is None else json.dumps(body)
    headers = f"Content-Type: application/json\r\nContent-Length: {len(content)}\r\n" if content else ""
    return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nX-API-Key: {api_key}\r\n{headers}\r\n{content}".encode()


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def exchange(self, requests: Sequence[bytes], status: int = SUCCESS) -> bytes:
        """Sends the requests in one segment, so the node reads them at once."""
        self.socket.sendall(b"".join(requests))
        responses = [self.receive_frame() if request.startswith(b"NEXA") else self.receive_http() for request in requests]
        for received, body in responses:
            if received != status:
                raise Rejected(f"status {received}: {body[:200]!r}")
        return b"".join(body for _, body in responses)

    def receive_frame(self) -> tuple[int, bytes]:
        _, _, message_type, _, length = HEADER.unpack(self.input.read(HEADER.size))
        return message_type, self.input.read(length)

    def receive_http(self) -> tuple[int, bytes]:
        status = int(self.input.readline().split()[1])
        return status, self.input.read(int(http.client.parse_headers(self.input)["Content-Length"]))


def call(port: int, method: str, path: str, body: object = None, api_key: str = "") -> Any:
    """One HTTP request on its own connection, for the setup."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)
    headers = {"Content-Type": "application/json", **({"X-API-Key": api_key} if api_key else {})}
    connection.request(method, path, None if body is None else json.dumps(body), headers)
    response = connection.getresponse()
    content = response.read()
    connection.close()
    if response.status >= 300:
        raise Rejected(f"{method} {path}: {content[:200]!r}")
    return json.loads(content)
