"""Compares MongoDB with a node, without any code of the client: by PyMongo and by the rig's own connection."""

import hashlib
import re
import struct

import bson
import msgpack
from rig import wire

EXACT = bson.CodecOptions(datetime_conversion=bson.DatetimeConversion.DATETIME_MS)
_FLAGS = {"i": re.IGNORECASE, "m": re.MULTILINE, "s": re.DOTALL, "x": re.VERBOSE}


def typed(value):
    """A value of either side with its types, the bits of its doubles and the order of its fields. All integers are one type."""
    kind = type(value)
    if kind in (str, int, bool, bytes) or value is None:
        return value
    if kind is dict:
        return "object", [(name, typed(each)) for name, each in value.items()]
    if kind is list:
        return "array", [typed(each) for each in value]
    if kind is float:
        return "double", struct.pack(">d", value)
    if kind is msgpack.Timestamp:
        return "date", value.to_unix_nano()
    if kind is msgpack.ExtType:
        return _extension(*value)
    if kind is bson.Int64:
        return int(value)
    if kind is bson.DatetimeMS:
        return "date", int(value) * 10**6
    if kind is bson.ObjectId:
        return "objectId", value.binary
    if kind is bson.Decimal128:
        return "decimal", value.bid
    if kind is bson.Binary:
        return "binary", value.subtype, bytes(value)
    if kind is bson.Regex:
        return "regex", value.pattern, int(value.flags)
    return typed(dict(value.as_doc()))


def _extension(code, data):
    """docs/reference/protocol.md, "Payloads"."""
    if code == 99:
        pattern, letters = data.decode().split("\0")
        return "regex", pattern, sum(int(_FLAGS[each]) for each in letters)
    return {96: ("binary", 4, data), 97: ("objectId", data), 98: ("decimal", data[4:]), 100: ("binary", data[0], data[1:])}[code]


def connect(node, database):
    link = node.wire()
    link.connect(dialect="plain", features=["verbatim"], database=database)
    return link


def stored(node, database, collection, page_size=2000):
    with connect(node, database) as link:
        page = True
        while page:
            result = link.ok(wire.QUERY, collection=collection, page=page, limit=page_size)
            yield from result["documents"]
            page = result.get("next")


def _digests(documents):
    return {repr(typed(each["_id"])): hashlib.blake2b(repr(typed(each)).encode(), digest_size=12).digest() for each in documents}


def assert_same_documents(source, node, collection, page_size=2000):
    theirs = _digests(source.get_collection(collection, EXACT).find())
    ours = _digests(stored(node, source.name, collection, page_size))
    different = [(key, key in theirs, key in ours) for key in theirs.keys() | ours.keys() if theirs.get(key) != ours.get(key)]
    assert not different, f"{source.name}.{collection}: {len(different)} differ; _id, in MongoDB, on the node: {different[:5]}"
    return len(theirs)


def assert_same(source, node):
    """The collections, documents, indexes and validators of a database. Returns the number of documents."""
    listed = {each["name"]: each["options"] for each in source.list_collections()}
    with connect(node, source.name) as link:
        response = link.ask(wire.LIST_COLLECTIONS, {})
        assert sorted(response.value.get("collections", [])) == sorted(listed), f"the node has {response.value}, MongoDB {sorted(listed)}"
        for name, options in listed.items():
            assert link.ok(wire.DESCRIBE_COLLECTION, collection=name).get("validator", {}) == options.get("validator", {})
            ours = {
                each["name"]: ([tuple(key) for key in each["keys"]], bool(each.get("unique")), each.get("expire_after"), each["state"])
                for each in link.ok(wire.LIST_INDEXES, collection=name)["indexes"]
            }
            theirs = source[name].index_information()
            del theirs["_id_"]
            assert ours == {
                key: (each["key"], bool(each.get("unique")), each.get("expireAfterSeconds"), "ready") for key, each in theirs.items()
            }
    return sum(assert_same_documents(source, node, name) for name in listed)
