"""Prepared requests of the binary protocol and the HTTP gateway, sent over the rig's client."""

import http.client
import json
from collections.abc import Sequence
from typing import Any

from rig import wire

TIMEOUT_SECONDS = 120


class Rejected(Exception):
    """The node returned an error, as an older version does for a feature that it lacks."""


def frame(message_type: int, **fields: object) -> bytes:
    return wire.request(message_type, fields)


def http_request(method: str, path: str, api_key: str, body: object = None) -> bytes:
    content = "" if body is None else json.dumps(body)
    headers = f"Content-Type: application/json\r\nContent-Length: {len(content)}\r\n" if content else ""
    return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nX-API-Key: {api_key}\r\n{headers}\r\n{content}".encode()


class Connection(wire.Wire):
    def __init__(self, port: int) -> None:
        super().__init__(port, TIMEOUT_SECONDS)

    def exchange(self, requests: Sequence[bytes], status: int = wire.SUCCESS) -> list[Any]:
        """Sends the requests in one segment, so the node reads them at once."""
        self.raw(b"".join(requests))
        responses = [self.recv()[:2] if request.startswith(b"NEXA") else self.receive_http() for request in requests]
        for received, body in responses:
            if received != status:
                raise Rejected(f"status {received}: {body!r:.200}")
        return [body for _, body in responses]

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
