"""The clients of a stress run, one thread each. Large responses are counted and discarded, not decoded."""
import http.client
import json
import random
import re
import socket
import threading
import time
from collections import Counter
from contextlib import suppress

import msgpack

from .. import wire
from .kinds import Request, Response

DECODED_BYTES_MAX = 64 << 10
# A node that sends nothing for this long hangs: it is several times `request-timeout`.
SILENCE_SECONDS = 120
CODES = {"OVERLOADED", "TIMEOUT", "INCOMPLETE", "TOO_LARGE", "RESULT_TOO_LARGE", "SUBSCRIPTION_LOST"}
# A setting, or the figure of a limit of the protocol.
NAMES_LIMIT = re.compile(r"\bmemory\b|max[-_](buffers|temp-space|frame)|(request|stream)-timeout|timeout_ms|change-log-bytes"
                         r"|(more than|at most|must not exceed) \d+")
# Nothing reads it, so all threads receive into the same buffer.
DISCARDED = memoryview(bytearray(1 << 20))


class Refused(Exception):
    """An error response: its code and its message."""


def receive(connection: socket.socket, count: int, is_kept: bool = True) -> bytes:
    kept = b""
    while count:
        if is_kept:
            kept += (part := connection.recv(count))
        received = len(part) if is_kept else connection.recv_into(DISCARDED, min(count, len(DISCARDED)), socket.MSG_WAITALL)
        if not received:
            raise ConnectionError("the node closed the connection")
        count -= received
    return kept


def receive_frame(connection: socket.socket) -> tuple[int, Response]:
    _, _, message_type, _, count = wire.HEADER.unpack(receive(connection, wire.HEADER.size))
    payload = receive(connection, count, count <= DECODED_BYTES_MAX and message_type != wire.STREAM_CHUNK)
    value = msgpack.unpackb(payload) if payload else None
    if message_type in (wire.ERROR, wire.NOT_FOUND, wire.DUPLICATE):
        raise Refused(value.get("code"), value["error"])
    return message_type, Response(value, count)


def receive_binary(connection: socket.socket) -> Response:
    message_type, response = receive_frame(connection)
    if message_type == wire.STREAM_START:
        credit = wire.request(wire.CURSOR_CREDIT, {"stream": response.value["stream"], "credit": 1_000})
        chunk_count = 0
        while message_type != wire.STREAM_END:
            if chunk_count % 1_000 == 0:
                connection.sendall(credit)
            message_type, response = receive_frame(connection)
            chunk_count += 1
    return response


def receive_http(connection: socket.socket) -> Response:
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        count, tail = 0, b""
        try:
            while part := response.read1(1 << 20):
                count, tail = count + len(part), (tail + part[-DECODED_BYTES_MAX:])[-DECODED_BYTES_MAX:]
        except http.client.IncompleteRead:
            # An error in a stream of lines is its last line, and the transfer breaks after it.
            if not tail.rstrip().rpartition(b"\n")[2].startswith(b'{"error":'):
                raise
        is_lines = "ndjson" in response.getheader("Content-Type", "")
        last = tail.rstrip().rpartition(b"\n")[2] if is_lines else tail
        value = json.loads(last) if is_lines or count <= DECODED_BYTES_MAX else None
        if response.status >= 400 or (is_lines and "error" in value):
            value = value["error"] if is_lines else value
            raise Refused(value.get("code"), value.get("detail") or value.get("error"))
        return Response(value, count)


class Crowd:
    """Of every eight clients six read their responses, one never reads, and one disconnects."""

    def __init__(self, port: int, http_port: int, requests: dict[str, list[Request]], seed: int, count: int):
        self.port, self.http_port, self.requests = port, http_port, requests
        self.stopping, self.lock = threading.Event(), threading.Lock()
        self.turns = {kind: threading.Lock() for kind in requests}
        self.outcomes: dict[str, Counter] = {kind: Counter() for kind in requests}
        self.faults: Counter = Counter()
        manners = [self.read] * 6 + [self.never_read, self.disconnect]
        self.threads = [threading.Thread(target=self.run, args=(manners[n % 8], random.Random(f"{seed}/{n}")), daemon=True)
                        for n in range(count)]

    def start(self):
        for thread in self.threads:
            thread.start()

    def stop(self):
        """Returns when the reading clients have their last responses."""
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, manner, rng: random.Random):
        while not self.stopping.wait(rng.uniform(0, 0.02)):
            kind = rng.choice(list(self.requests))
            request = rng.choice(self.requests[kind])
            if request.undo and (manner != self.read or not self.turns[kind].acquire(blocking=False)):
                continue
            fault = None
            try:
                address = ("127.0.0.1", self.http_port if request.is_http else self.port)
                with socket.create_connection(address, SILENCE_SECONDS) as connection:
                    outcome = manner(connection, request, rng)
            except Refused as refusal:
                outcome, message = refusal.args
                if outcome not in CODES or not NAMES_LIMIT.search(message):
                    fault = f"{outcome} names no limit: {re.sub(r'[0-9]+', 'N', message)}"
                self.stopping.wait(rng.uniform(0, 0.2))
            except Exception as error:
                outcome, fault = "fault", repr(error)[:300]
            if request.undo:
                self.turns[kind].release()
            with self.lock:
                self.outcomes[kind][outcome] += 1
                if fault:
                    self.faults[f"{kind}: {fault}"] += 1

    def read(self, connection: socket.socket, request: Request, rng: random.Random) -> str:
        # The node may refuse a request, and close, before all of it is sent.
        with suppress(BrokenPipeError, ConnectionResetError):
            connection.sendall(request.data)
        try:
            response = receive_http(connection) if request.is_http else receive_binary(connection)
        except Refused:
            if request.undo:
                connection.sendall(request.undo)
                with suppress(Refused):
                    receive_binary(connection)
            raise
        if request.undo:
            connection.sendall(request.undo)
            receive_binary(connection)
        assert request.is_right(response), f"wrong result of {response.byte_count} bytes: {response.value}"
        end = time.monotonic() + rng.uniform(0.2, 2)
        while request.is_endless and (left := end - time.monotonic()) > 0:
            connection.settimeout(left)
            with suppress(TimeoutError):
                if not connection.recv_into(DISCARDED):
                    raise ConnectionError("the node closed a change stream")
        return "ok"

    def never_read(self, connection: socket.socket, request: Request, rng: random.Random) -> str:
        seconds, count = rng.uniform(1, 20), rng.choice([1, 2, 8])
        connection.settimeout(1)
        with suppress(OSError):
            for _ in range(count):
                connection.sendall(request.data)
        self.stopping.wait(seconds)
        return "unread"

    def disconnect(self, connection: socket.socket, request: Request, rng: random.Random) -> str:
        """Within the request, or while it is executed."""
        seconds, count = rng.uniform(0, 1), rng.choice([len(request.data), rng.randrange(len(request.data))])
        connection.settimeout(1)
        with suppress(OSError):
            connection.sendall(memoryview(request.data)[:count])
        self.stopping.wait(seconds)
        return "disconnected"
