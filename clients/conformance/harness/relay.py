"""A proxy in front of a real node, which records requests and can redirect, hold or lose them."""

import contextlib
import socket
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import msgpack
from channel_proxy import frames, request_id

from rig import wire

from .driver import STEP_SECONDS, Fields

#: Requests that concern a connection and no database, and that clients send at their own discretion.
HOUSEKEEPING = (wire.CONNECT, wire.DISCONNECT, wire.BIND, wire.PING, wire.STATUS, wire.BEGIN, wire.ABORT, wire.CANCEL)


@dataclass
class Request:
    type: int
    #: For the compact form: its options, and the names that its handle stands for.
    fields: Fields
    response: Any = None


@dataclass
class Hold:
    """The next request of a type, or its response, which stays in the relay."""

    type: int
    is_executed: bool
    reached: threading.Event = field(default_factory=threading.Event)
    line: "Line | None" = None
    frame: bytes = b""

    def wait(self) -> "Line":
        assert self.reached.wait(STEP_SECONDS) and self.line, f"no request of type {self.type:#x} has arrived"
        return self.line

    def forward(self) -> None:
        self.wait().send_to_node(self.frame)

    def lose(self) -> None:
        self.wait().close()


def payload(frame: bytes) -> Any:
    flags = wire.HEADER.unpack_from(frame)[3]
    has_position = flags & wire.TOKEN and frame[5] >= wire.SUCCESS
    body = frame[wire.HEADER.size + 4 * (flags & wire.REQUEST_ID) + (16 if has_position else 0) :]
    return msgpack.unpackb(body) if body else {}


def with_payload(frame: bytes, type: int, value: Fields) -> bytes:
    """A response with the request id of `frame`."""
    has_id = wire.HEADER.unpack_from(frame)[3] & wire.REQUEST_ID
    return wire.frame(type, wire.pack(value), request_id=int.from_bytes(request_id(frame), "big") if has_id else None)


class Relay:
    def __init__(self, port: int, has_directory: bool = False) -> None:
        self.node_port, self.has_directory = port, has_directory
        self.requests: list[Request] = []
        self.redirected: list[Request] = []
        #: Returns the fields of MOVED, or None to forward the request.
        self.redirection: Callable[[Request], Fields | None] = lambda _: None
        self.holds: dict[int, Hold] = {}
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def redirect(self, database: str, address: str, **details: Any) -> None:
        """Responds with MOVED to each request that names `database`."""
        moved = {"database": database, "cluster": [address], "generation": 0, **details}
        self.redirection = lambda request: moved if database in request.fields.values() else None

    def hold(self, type: int, is_executed: bool = False) -> Hold:
        hold = self.holds[type] = Hold(type, is_executed)
        return hold

    def sent(self, type: int) -> list[Request]:
        return [request for request in self.requests if request.type == type]

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                Line(self, self._listener.accept()[0])


class Line:
    """A client's connection, and the one to the node that continues it."""

    def __init__(self, relay: Relay, client: socket.socket) -> None:
        self._relay, self._client = relay, client
        self._node = socket.create_connection(("127.0.0.1", relay.node_port))
        self._client_lock, self._node_lock = threading.Lock(), threading.Lock()
        self._database = "default"
        self._handles: dict[int, Fields] = {}
        #: The requests that await a response, by id. Only CONNECT may lack an id.
        self._pending: dict[bytes, tuple[Request, Hold | None]] = {}
        for peer, handle in ((client, self._on_request), (self._node, self._on_response)):
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self._run, args=(peer, handle), daemon=True).start()

    def send_to_node(self, frame: bytes) -> None:
        with self._node_lock:
            self._node.sendall(frame)

    def close(self) -> None:
        for peer in (self._client, self._node):
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_RDWR)

    def _send_to_client(self, frame: bytes) -> None:
        with self._client_lock:
            self._client.sendall(frame)

    def _run(self, peer: socket.socket, handle: Callable[[bytes, bytes], None]) -> None:
        try:
            with contextlib.suppress(OSError):
                for frame in frames(peer):
                    handle(frame, request_id(frame) if frame[7] & wire.REQUEST_ID else b"")
        finally:
            self.close()
            peer.close()

    def _fields(self, value: Fields | list[Any]) -> Fields:
        if isinstance(value, list):
            names = self._handles[value[0]] if isinstance(value[0], int) else {"collection": value[0]}
            value = names | (value[-1] if len(value) > 2 and isinstance(value[-1], dict) else {})
        return {"database": self._database, **value}

    def _on_request(self, frame: bytes, id: bytes) -> None:
        relay, request = self._relay, Request(frame[5], self._fields(payload(frame)))
        relay.requests.append(request)
        if request.type == wire.CONNECT:
            self._database = request.fields["database"]
        if request.type not in HOUSEKEEPING and (moved := relay.redirection(request)):
            relay.redirected.append(request)
            return self._send_to_client(with_payload(frame, wire.ERROR, {"code": "MOVED", "error": "The database has moved", **moved}))
        hold = relay.holds.pop(request.type, None)
        if hold and not hold.is_executed:
            hold.line, hold.frame = self, frame
            return hold.reached.set()
        self._pending[id] = request, hold
        self.send_to_node(frame)

    def _on_response(self, frame: bytes, id: bytes) -> None:
        request, hold = self._pending.pop(id, (None, None))
        if hold:
            hold.line = self
            return hold.reached.set()
        if request and frame[5] == wire.SUCCESS:
            request.response = payload(frame)
            if request.type == wire.BIND:
                self._handles[request.response] = request.fields
            elif request.type == wire.CONNECT and self._relay.has_directory:
                frame = with_payload(frame, wire.SUCCESS, request.response | {"directory": True})
        self._send_to_client(frame)
