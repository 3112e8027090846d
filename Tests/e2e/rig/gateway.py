"""Clients of the HTTP gateway: one that keeps its connection, and raw sockets."""

import base64
import http.client
import json
import socket

JSON = {"Content-Type": "application/json"}


class Http:
    """One kept connection."""

    def __init__(self, node, **headers):
        self.port, self.headers = node.http_port, headers
        self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)

    def __call__(self, method, path, body=None, **headers):
        if body is not None and not isinstance(body, (str, bytes)):
            body = json.dumps(body)
        named = {name.replace("_", "-"): value for name, value in {**self.headers, **headers}.items()}
        if body is not None and "Content-Type" not in named:
            named.update(JSON)
        self.connection.request(method, path, body, named)
        self.last = self.connection.getresponse()
        data = self.last.read()
        if "json" in (self.last.headers["Content-Type"] or "") and "ndjson" not in self.last.headers["Content-Type"] and data:
            return self.last.status, json.loads(data)
        return self.last.status, data


def broken_lines(api: Http, method: str, path: str, body: object = None, **headers: str) -> list[dict]:
    """The lines of a response whose transfer must break after them."""
    try:
        status, _ = api(method, path, body, Accept="application/x-ndjson", **headers)
    except http.client.IncompleteRead as cut:
        api.connection.close()
        return [json.loads(line) for line in cut.partial.splitlines()]
    raise AssertionError(f"the transfer was complete, with status {status}")


def raw(node, data: bytes) -> bytes:
    with opened(node) as peer:
        peer.sendall(data)
        return until_end(peer)


STATUS = b"GET /status HTTP/1.1\r\nHost: localhost\r\n"


def opened(node, timeout=10):
    return socket.create_connection(("127.0.0.1", node.http_port), timeout=timeout)


def until_end(peer) -> bytes:
    data = b""
    while more := peer.recv(1 << 16):
        data += more
    return data


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
