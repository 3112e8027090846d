"""A node whose responses to READ are written by the test, and several unusual responses."""

import socket
import struct
import threading
import time
from contextlib import suppress

from nexadb._core.codec import decode, encode
from nexadb._core.frames import FLAG_SLOW_DOWN, HEADER
from nexadb._core.messages import ERROR, NAMES, SUCCESS, Request

GREETING = {"version": "1.1.0", "max_frame": 1 << 20, "role_in_cluster": "single"}


def answer(request_id, value, kind=SUCCESS, flags=0):
    body = struct.pack(">I", request_id) + encode(value)
    return HEADER.pack(b"NEXA", 1, kind, 1 | flags, len(body)) + body


def fields_of(kind, payload):
    """A payload as a map, also if it has the compact form. Its `collection` may be a handle."""
    if isinstance(payload, dict):
        return payload
    names = ("collection", *NAMES[kind])
    return dict(zip(names, payload, strict=False)) | (payload[-1] if len(payload) > len(names) else {})


class Scripted:
    """Answers the first READ of a connection correctly. For the others it calls `script(send, ids)` with each new id.

    Requests except CONNECT, BIND and READ are stored in `requests` as `(type, fields)` and passed to `others(send, kind, id)`.
    """

    def __init__(self, script, others=lambda send, kind, request_id: None, **greeting):
        self.script, self.others, self.reads, self.ids = script, others, 0, []
        self.greeting, self.requests = {**GREETING, **greeting}, []
        #: The payloads of the READs that the script answered.
        self.payloads = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection):
        # If a client closes the connection with unread data, it is reset.
        with suppress(OSError), connection, connection.makefile("rb") as stream:
            is_first = True
            while len(header := stream.read(HEADER.size)) == HEADER.size:
                kind, flags, length = HEADER.unpack(header)[2:]
                body = stream.read(length)
                request_id = struct.unpack_from(">I", body)[0] if flags & 1 else 0
                if kind == Request.CONNECT:
                    body = encode(self.greeting)
                    connection.sendall(HEADER.pack(b"NEXA", 1, SUCCESS, 0, len(body)) + body)
                elif kind == Request.BIND:
                    connection.sendall(answer(request_id, 1))
                elif kind == Request.READ and is_first:
                    is_first = False
                    connection.sendall(answer(request_id, {"_id": "first"}))
                elif kind == Request.READ:
                    self.reads += 1
                    self.ids.append(request_id)
                    self.payloads.append(decode(body[4:]))
                    if self.script(connection.sendall, self.ids) == "close":
                        return
                else:
                    self.requests.append((kind, fields_of(kind, decode(body[4:]))))
                    self.others(connection.sendall, kind, request_id)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()


def in_pieces(send, ids):
    data = answer(ids[-1], {"_id": "k"})
    send(data[:20])
    time.sleep(0.02)
    send(data[20:])


def behind_another(send, ids):
    send(answer(4_000_000, {"_id": "nobody"}) + answer(ids[-1], {"_id": "k"}))


def slowed(send, ids):
    send(answer(ids[-1], {"_id": "k"}, flags=FLAG_SLOW_DOWN))


def with_one_more(send, ids):
    send(answer(ids[-1], {"_id": "k"}) + answer(4_000_000, {"_id": "nobody"})[:14])


def before_last_words(send, ids):
    body = encode({"code": "SHUTTING_DOWN", "error": "the node is stopping"})
    send(answer(ids[-1], {"_id": "k"}) + HEADER.pack(b"NEXA", 1, ERROR, 0, len(body)) + body)


#: Each of them sends `{"_id": "k"}` as the response to the last read.
ODD_ANSWERS = [in_pieces, behind_another, slowed, with_one_more, before_last_words]


def frame(kind, value, request_id=None, position=None):
    flags, prefix = 0, b""
    if request_id is not None:
        flags, prefix = 1, struct.pack(">I", request_id)
    if position is not None:
        flags, prefix = flags | 2, prefix + struct.pack(">QQ", *position)
    body = prefix + encode(value)
    return HEADER.pack(b"NEXA", 1, kind, flags, len(body)) + body


def sent(data: bytes) -> list[tuple[int, int, object]]:
    """The type, id and payload of each request in the bytes to send."""
    found = []
    while data:
        _, _, kind, flags, length = HEADER.unpack_from(data)
        body, data = data[12 : 12 + length], data[12 + length :]
        request_id = struct.unpack_from(">I", body)[0] if flags & 1 else 0
        found.append((kind, request_id, decode(body[4:] if flags & 1 else body)))
    return found


ASKED = {
    Request.CREATE_INDEX,
    Request.DROP_INDEX,
    Request.LIST_INDEXES,
    Request.EXPLAIN,
    Request.AGGREGATE,
    Request.MATERIALIZE,
    Request.COUNT,
    Request.DISTINCT,
    Request.QUERY,
    Request.UPDATE_BY_FILTER,
    Request.DELETE_BY_FILTER,
    Request.VECTOR_SEARCH,
}


def answering(*answers):
    """A node that sends these responses to the ASKED requests, in order. One with a code is an error."""
    left = list(answers)

    def others(send, kind, request_id):
        if kind in ASKED:
            value = left.pop(0)
            send(answer(request_id, value, ERROR if isinstance(value, dict) and "code" in value else SUCCESS))

    return Scripted(lambda send, ids: None, others, op_id_window_s=600)
