"""Validators, renames and changes of a TTL, in tables and in the log."""
from collections.abc import Iterator

import wire

from . import Probed

VALIDATOR = {"$jsonSchema": {"required": ["name"], "properties": {
    "name": {"bsonType": "string", "pattern": "^[A-Z]"}, "age": {"minimum": 0}}}}


def change(store: Probed, name: str, level: str) -> None:
    """A collection replaces another by a rename, with a document that predates its validator."""
    store.ask(wire.CREATE, name, data={"_id": "replaced"})
    store.ask(wire.CREATE, "draft", data={"_id": "invalid", "age": -1})
    store.ask(wire.CREATE_INDEX, "draft", name="expiry", keys="seen", expire_after=60)
    store.ask(wire.ALTER_INDEX, "draft", name="expiry", expire_after=90)
    store.ask(wire.ALTER_COLLECTION, "draft", validator=VALIDATOR, validation_level=level)
    store.ask(wire.RENAME_COLLECTION, "draft", to=name, drop_target=True)
    store.probe("validator", wire.DESCRIBE_COLLECTION, name, {},
                {"validator": VALIDATOR, "validation_level": level})
    store.probe("renamed documents", wire.QUERY, name, {}, {"documents": [{"_id": "invalid"}]})
    store.probe("changed TTL", wire.LIST_INDEXES, name, {}, {"indexes": [{"expire_after": 90}]})
    for data, rule in (({}, "required"), ({"name": "ann"}, "pattern"),
                       ({"name": "Ann", "age": -1}, "minimum")):
        store.probe(f"rule {rule}", wire.CREATE, name, {"data": data},
                    {"code": "BAD_REQUEST", "rule": rule})
    store.probe(f"update under {level}", wire.UPDATE, name, {"key": "invalid", "updates": {"n": 1}},
                {"code": "BAD_REQUEST"} if level == "strict" else {"document_id": "invalid"})


def fill(store: Probed) -> Iterator[None]:
    change(store, "moderated", "moderate")
    yield
    change(store, "validated", "strict")
    store.probe("name before the rename", wire.COUNT, "draft", {}, {"count": 0})
