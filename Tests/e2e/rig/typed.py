"""Decimals, UUIDs, ObjectIds and regular expressions as MessagePack extensions, made from docs/reference/protocol.md."""
from decimal import Decimal

from msgpack import ExtType

UUID, OBJECT_ID, DECIMAL, REGEX = 96, 97, 98, 99
MARKER = b"d128"


def uuid(text: str) -> ExtType:
    return ExtType(UUID, bytes.fromhex(text.replace("-", "")))


def object_id(text: str) -> ExtType:
    return ExtType(OBJECT_ID, bytes.fromhex(text))


def regex(pattern: str, options: str = "") -> ExtType:
    return ExtType(REGEX, f"{pattern}\0{options}".encode())


def decimal(number: str | int | Decimal) -> ExtType:
    """Of at most 34 digits."""
    sign, digits, exponent = Decimal(number).as_tuple()
    bits = {"n": 0x7C << 120, "F": 0x78 << 120}.get(exponent) or (exponent + 6176) << 113 | int("".join(map(str, digits)))
    return ExtType(DECIMAL, MARKER + (sign << 127 | bits).to_bytes(16, "little"))


def is_a(code: int, value: object) -> bool:
    return isinstance(value, ExtType) and value.code == code


def number(value: ExtType) -> Decimal:
    bits = int.from_bytes(value.data[4:], "little")
    sign = "-" if bits >> 127 else ""
    if bits >> 123 & 15 == 15:
        return Decimal("NaN" if bits >> 122 & 1 else f"{sign}Infinity")
    return Decimal(f"{sign}{bits & (1 << 113) - 1}E{(bits >> 113 & 0x3FFF) - 6176}")


def id_order(value: int | str | ExtType) -> tuple:
    """The sort key of an id: integers, strings, UUIDs, ObjectIds."""
    return (2, *value) if isinstance(value, ExtType) else (1, value.encode()) if isinstance(value, str) else (0, value)

OID, UID = "57e193d7a9cc81b4027498b5", "c8edabc3-f738-4ca3-b68d-ab92a91478a3"
