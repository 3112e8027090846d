"""The driver of the Python client; ../native.py describes the steps."""
import os
import re
import struct
import uuid
import warnings
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

import msgpack
import nexadb


def moment(seconds: str, nanoseconds: str) -> Any:
    microseconds, rest = divmod(int(nanoseconds), 1000)
    try:
        time = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=int(seconds), microseconds=microseconds)
    except OverflowError:
        return msgpack.Timestamp(int(seconds), int(nanoseconds))
    return nexadb.PreciseDateTime.of(time, rest) if rest else time


BUILDERS: dict[str, Callable[..., Any]] = {
    "null": lambda: None,
    "boolean": lambda text: text == "true",
    "integer": int,
    "double": lambda digits: struct.unpack(">d", bytes.fromhex(digits))[0],
    "float32": lambda digits: struct.unpack(">f", bytes.fromhex(digits))[0],
    "string": lambda digits: bytes.fromhex(digits).decode(),
    "binary": bytes.fromhex,
    "timestamp": moment,
    "decimal": Decimal,
    "uuid": uuid.UUID,
    "objectId": nexadb.ObjectId,
    "regex": lambda pattern, options: re.compile(pattern, sum(re.RegexFlag[each.upper()] for each in options)),
    "extension": lambda code, digits: msgpack.ExtType(int(code), bytes.fromhex(digits)),
    "array": lambda *items: [build(each) for each in items],
    "object": lambda *parts: {name: build(each) for name, each in zip(parts[::2], parts[1::2], strict=True)},
}


def build(description: list) -> Any:
    return BUILDERS[description[0]](*description[1:])


def document(sample: dict) -> dict:
    return {"_id": build(sample["key"]), "name": sample["_id"], "id" if sample["field"] == "id" else "value": build(sample["value"])}


def outcome(step: Callable[[], object]) -> str:
    """The error of a step, or its warnings, or nothing."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            step()
        except nexadb.NexaError as error:
            return str(error)
    return " ".join(str(each.message) for each in caught)


def counts(db: nexadb.NexaClient, sample: dict, operand: Callable[[], Any]) -> dict[str, str]:
    def count(operator: str) -> str:
        try:
            return str(db.collection("stored").count({"name": sample["_id"], sample["field"]: {operator: operand()}}))
        except (nexadb.NexaError, OverflowError) as error:
            return str(error)

    return {"eq": count("$eq"), "ne": count("$ne")}


def drive(db: nexadb.NexaClient, sample: dict) -> dict[str, str]:
    key, value = build(sample["key"]), build(sample["value"])
    read = db.collection("stored").get({"_id": key} if isinstance(key, dict) else key)
    return {
        "write": outcome(lambda: db.collection("written").insert_one(document(sample))),
        "built": repr(value),
        "read": repr(read[sample["field"]]),
        **counts(db, sample, lambda: read[sample["field"]]),
        "write back": outcome(lambda: db.collection("rewritten").replace_one({"_id": read["_id"]}, read, upsert=True)),
    }


def main(uri: str, step: Callable[[nexadb.NexaClient, dict], dict[str, str]]) -> None:
    with nexadb.NexaClient(uri) as db:
        for sample in list(db.collection("samples").find()):
            db.collection("results").insert_one({"_id": sample["_id"], **step(db, sample)})


if __name__ == "__main__":
    main(os.environ["NEXA_ROUND_TRIP"], drive)
