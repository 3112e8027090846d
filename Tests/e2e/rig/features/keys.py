"""Ids of every type, as the Python client takes and returns them."""
import uuid
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

from msgpack import ExtType, Timestamp
from nexadb import ObjectId

from .. import typed

TYPE_COUNT = 12


class Key(str):
    """An id as a key of a dict. Unlike the id it is hashable, and tells `True` from 1."""

    id: Any

    def __new__(cls, value: Any) -> "Key":
        key = super().__new__(cls, repr(value))
        key.id = value
        return key

    @property
    def argument(self) -> Any:
        """For the client's methods that take a key."""
        return {"_id": self.id} if isinstance(self.id, dict) else self.id

    def is_of(self, document: dict) -> bool:
        return document["_id"] == self.id and Key(document["_id"]) == self


def key_of(number: int) -> Key:
    """Every type of id, each beside the string that spells it."""
    base, kind = divmod(number // 2, TYPE_COUNT)
    value = (
        base - 5, base + 0.5, Decimal(f"{base}.1"), uuid.UUID(int=base << 100), ObjectId(f"{base:024x}"), base.to_bytes(2, "big"),
        datetime(1969, 12, 31, tzinfo=UTC) + timedelta(days=base), {"day": base, "page": 7}, {"page": 7, "day": base},
        {"$ref": "people", "$id": base}, ExtType(typed.SUBTYPED, b"\3" + base.to_bytes(16, "big")), bool(base) if base < 2 else 2**62 + base,
    )[kind]
    return Key(str(value) if number % 2 else value)


def raw(value: Any) -> Any:
    """An id as the rig's own client reads it."""
    match value:
        case Decimal():
            return typed.decimal(value)
        case uuid.UUID():
            return typed.uuid(value.hex)
        case ObjectId():
            return typed.object_id(str(value))
        case datetime():
            return Timestamp.from_datetime(value)
    return value


def id_order(document: dict) -> tuple:
    return typed.id_order(raw(document["_id"]))
