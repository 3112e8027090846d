"""Keeps a collection equal to a table, from the table's topic of Debezium change events.

python debezium.py nexadb://localhost orders shop.public.orders bootstrap.servers=localhost:9092 group.id=nexadb

The arguments are those of consume.py. Keys and values are JSON, with or without the schema. The
primary key becomes `_id`, an object if it has several columns. Values are stored as Debezium sends
them, so set `decimal.handling.mode` to `string` or `double`. Events without a key become dead
letters. Debezium omits truncations unless `skipped.operations` allows them, and they are ordered
with other events only in a topic of one partition.

The tests use events written after Debezium's documentation, and librdkafka's mock cluster.
"""

import base64
import hashlib
import json
import uuid
from typing import Any

from confluent_kafka import Message
from consume import main

from nexadb import ChannelWriter, Collection, Document

# PostgreSQL does not log a large (TOAST) value that an update leaves unchanged. Debezium sends a
# placeholder in the column's type instead: text, bytea, hstore, or an array.
TEXT = "__debezium_unavailable_value"
BINARY = base64.b64encode(TEXT.encode()).decode()
UUID = str(uuid.UUID(bytes=hashlib.md5(TEXT.encode(), usedforsecurity=False).digest(), version=3))
UNCHANGED = [TEXT, BINARY, {TEXT: TEXT}, f'{{"{TEXT}":"{TEXT}"}}', [TEXT], [BINARY], [UUID], list(TEXT.encode())]


def payload(data: bytes | None) -> Any:
    """A key or value without its schema; None if it is null."""
    value = None if data is None else json.loads(data)
    if isinstance(value, dict) and value.keys() == {"schema", "payload"} and isinstance(value["schema"], dict | None):
        value = value["payload"]
    if not isinstance(value, dict | None):
        raise ValueError("a key or change event must be an object")
    return value


def apply(target: Collection[Document], channel: ChannelWriter[Document], message: Message) -> None:
    columns, event = payload(message.key()), payload(message.value())
    # A tombstone follows each delete, and is all that compaction leaves of it.
    operation = "d" if event is None else event.get("op")
    if operation == "t":
        truncate(target, channel, message)
        return
    if not columns:
        raise ValueError("the event has no key")
    key = {"_id": columns if len(columns) > 1 else next(iter(columns.values()))}
    if operation == "d":
        channel.delete(key)
    elif operation in ("c", "r", "u") and isinstance(row := event.get("after"), dict):
        known = {name: value for name, value in row.items() if value not in UNCHANGED}
        if len(known) == len(row):
            channel.put(key, row | key)
        else:
            # If the document is missing, as after a change of the primary key, this is a dead letter.
            channel.update(key, known | key)  # With `_id`, a stored name with a dot is no path.
    else:
        raise ValueError(f"the event is no change of a row: its op is {operation!r}")


def truncate(target: Collection[Document], channel: ChannelWriter[Document], message: Message) -> None:
    """Deletes through the channel, because `delete_many` would also work for a fenced process."""
    channel.flush()
    for page in target.pages(projection={"_id": 1}, size=1000):
        for document in page.documents:
            channel.delete({"_id": document["_id"]})
        # The offset stays at this message, so a successor continues the truncation.
        channel.advance(str(message.offset()))


if __name__ == "__main__":
    main(apply)
