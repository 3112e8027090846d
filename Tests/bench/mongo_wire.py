"""MongoDB's OP_MSG with the part of BSON that the benchmarks need, so that they need no driver."""

import datetime
import socket
import struct
import uuid

OP_MSG = 2013
# Double, Boolean, date, null, int32, timestamp, int64, ObjectId.
FIXED_FORMATS = {0x01: "<d", 0x08: "<?", 0x09: "<q", 0x0A: "0s", 0x10: "<i", 0x11: "<Q", 0x12: "<q", 0x07: "12s"}


class Int64(int):
    """An integer for a field that must have 64 bits."""


def encode(document: dict | list) -> bytes:
    """BSON of strings, bytes, Booleans, numbers, dates, UUIDs, arrays and documents."""
    elements = []
    for name, value in document.items() if isinstance(document, dict) else enumerate(document):
        if isinstance(value, str):
            kind, data = 0x02, struct.pack("<i", len(value.encode()) + 1) + value.encode() + b"\0"
        elif isinstance(value, bytes):
            kind, data = 0x05, struct.pack("<iB", len(value), 0) + value
        elif isinstance(value, bool):
            kind, data = 0x08, bytes([value])
        elif isinstance(value, datetime.datetime):
            kind, data = 0x09, struct.pack("<q", round(value.timestamp() * 1000))
        elif isinstance(value, uuid.UUID):
            kind, data = 0x05, struct.pack("<iB", 16, 4) + value.bytes
        elif isinstance(value, float):
            kind, data = 0x01, struct.pack("<d", value)
        elif isinstance(value, Int64):
            kind, data = 0x12, struct.pack("<q", value)
        elif isinstance(value, int):
            kind, data = 0x10, struct.pack("<i", value)
        else:
            kind, data = 0x03 if isinstance(value, dict) else 0x04, encode(value)
        elements.append(bytes([kind]) + str(name).encode() + b"\0" + data)
    body = b"".join(elements)
    return struct.pack("<i", len(body) + 5) + body + b"\0"


def decode(data: bytes) -> dict:
    document, at = {}, 4
    while kind := data[at]:
        end = data.index(0, at + 1)
        name, at = data[at + 1:end].decode(), end + 1
        if kind in FIXED_FORMATS:
            size, (value,) = struct.calcsize(FIXED_FORMATS[kind]), struct.unpack_from(FIXED_FORMATS[kind], data, at)
        else:
            size, = struct.unpack_from("<i", data, at)
            if kind == 0x02:
                size, value = size + 4, data[at + 4:at + 3 + size].decode()
            elif kind == 0x05:
                size, value = size + 5, data[at + 5:at + 5 + size]
            elif kind in (0x03, 0x04):
                value = decode(data[at:at + size])
                value = value if kind == 0x03 else list(value.values())
            else:
                raise ValueError(f"unsupported BSON type {kind:#x} in field {name}")
        document[name], at = value, at + size
    return document


def message(database: str, command: dict) -> bytes:
    body = encode({**command, "$db": database})
    return struct.pack("<iiiiIB", 21 + len(body), 1, 0, OP_MSG, 0, 0) + body


def run(port: int, command: dict, database: str = "admin", timeout: float = 60) -> dict:
    """Runs a command on a connection of its own; raises OSError if it fails."""
    with socket.create_connection(("127.0.0.1", port), timeout) as link, link.makefile("rb") as stream:
        link.sendall(message(database, command))
        header = stream.read(21)
        if len(header) < 21:
            raise OSError("mongod closed the connection")
        response = decode(stream.read(struct.unpack_from("<i", header)[0] - 21))
    if not response["ok"]:
        raise OSError(f"{next(iter(command))}: {response['errmsg']}")
    return response
