"""Messages of PostgreSQL's protocol, version 3, for prepared statements: as a load generator sends them, and one connection that asks them."""

import json
import socket
import struct

INT8, TEXT, JSONB = 20, 25, 3802
SYNC = b"S\0\0\0\4"


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack(">I", len(body) + 4) + body


def greeting(statements: dict[str, tuple[str, tuple[int, ...]]]) -> bytes:
    """Logs in and prepares the statements: name to text and types of the parameters. It has two answers."""
    parameters = b"user\0postgres\0database\0postgres\0\0"
    prepared = [_message(b"P", name.encode() + b"\0" + text.encode() + b"\0" + struct.pack(f">H{len(types)}I", len(types), *types))
                for name, (text, types) in statements.items()]
    return struct.pack(">II", 8 + len(parameters), 196608) + parameters + b"".join(prepared) + SYNC


def execute(statement: str, *values: int | str | dict | bytes) -> bytes:
    """Carries out a prepared statement; numbers, texts and maps are INT8, TEXT and JSONB, all in their binary form, as bytes are."""
    body = b"\0" + statement.encode() + b"\0" + struct.pack(">HHH", 1, 1, len(values))
    for value in values:
        if isinstance(value, int):
            data = struct.pack(">q", value)
        elif isinstance(value, bytes):
            data = value
        else:
            data = value.encode() if isinstance(value, str) else b"\1" + json.dumps(value, separators=(",", ":")).encode()
        body += struct.pack(">I", len(data)) + data
    return _message(b"B", body + b"\0\0") + _message(b"E", b"\0\0\0\0\0") + SYNC


class Link:
    """One connection: a request, its rows."""

    def __init__(self, port: int, first: bytes):
        self.socket = socket.create_connection(("127.0.0.1", port), 120)
        self.stream = self.socket.makefile("rb")
        self.socket.sendall(first)
        self.rows()
        self.rows()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def ask(self, request: bytes) -> list[list[str | None]]:
        self.socket.sendall(request)
        return self.rows()

    def rows(self) -> list[list[str | None]]:
        """All rows up to the server's next ReadyForQuery, as texts."""
        rows, error = [], None
        while True:
            kind, length = struct.unpack(">cI", self.stream.read(5))
            body = self.stream.read(length - 4)
            if kind == b"D":
                rows.append(_row(body))
            elif kind == b"E":
                error = body.replace(b"\0", b" ").decode(errors="replace")
            elif kind == b"Z":
                if error:
                    raise OSError(f"PostgreSQL: {error}")
                return rows


def _row(body: bytes) -> list[str | None]:
    values, at = [], 2
    for _ in range(struct.unpack_from(">H", body)[0]):
        length, at = struct.unpack_from(">i", body, at)[0], at + 4
        values.append(None if length < 0 else body[at:at + length].decode())
        at += max(0, length)
    return values
