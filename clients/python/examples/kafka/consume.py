"""Inserts the JSON messages of a Kafka topic into a collection, each exactly once.

pip install confluent-kafka
python consume.py nexadb://localhost events clicks bootstrap.servers=localhost:9092 group.id=nexadb

The arguments are the address, the collection, the topic and settings of the consumer. Start any
number of processes, and restart one that exits. Each partition has an ingest channel, which stores
the offset of the next message in the same commit as the documents, so the group commits no offsets
to Kafka. A message that cannot be stored becomes a dead letter in COLLECTION_rejects.

The tests run this program against librdkafka's mock cluster, not against a Kafka broker.
"""

import json
import sys
import time
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Message, TopicPartition

from nexadb import ChannelFencedError, ChannelWriter, Collection, Document, NexaClient, TooLargeError, ValidationError

Apply = Callable[[Collection[Document], ChannelWriter[Document], Message], None]


def insert(target: Collection[Document], channel: ChannelWriter[Document], message: Message) -> None:
    channel.insert(json.loads(message.value() or b""))


def consume(target: Collection[Document], topic: str, settings: dict[str, Any], apply: Apply) -> None:
    """Runs one member of the group. The assignment strategy must be an eager one, as by default."""
    channels: dict[int | None, ChannelWriter[Document]] = {}

    def on_assign(consumer: Consumer, partitions: list[TopicPartition]) -> None:
        for each in partitions:
            # Opening fences the previous owner, even one that has not yet noticed the rebalance.
            channel = channels[each.partition] = target.channel(f"kafka-{topic}-{each.partition}", dead_letters=f"{target.name}_rejects")
            each.offset = OFFSET_BEGINNING if channel.offset is None else int(channel.offset)
        consumer.assign(partitions)
        print("reading the partitions", list(channels), flush=True)

    def on_revoke(consumer: Consumer, partitions: list[TopicPartition]) -> None:
        while channels:
            # The new owner reads again what this one has not committed.
            with suppress(ChannelFencedError):
                channels.popitem()[1].close()

    # If Kafka has already deleted the next message, stop instead of skipping it.
    with closing(Consumer({**settings, "enable.auto.commit": False, "auto.offset.reset": "error"})) as consumer:
        consumer.subscribe([topic], on_assign=on_assign, on_revoke=on_revoke)
        while True:
            until = time.monotonic() + 1
            while time.monotonic() < until:
                if (message := consumer.poll(0.2)) is not None:
                    if message.error():
                        raise KafkaException(message.error())
                    write(target, channels[message.partition()], message, apply)
            # Otherwise a quiet partition would not report that its last batch has failed.
            for channel in channels.values():
                channel.flush()


def write(target: Collection[Document], channel: ChannelWriter[Document], message: Message, apply: Apply) -> None:
    try:
        apply(target, channel, message)
    except (ValueError, RecursionError, ValidationError, TooLargeError) as error:
        channel.reject({"offset": message.offset(), "key": message.key(), "value": message.value()}, str(error))
    channel.advance(str((message.offset() or 0) + 1))


def main(apply: Apply) -> None:
    uri, collection, topic, *settings = sys.argv[1:]
    with NexaClient(uri) as db:
        while True:
            try:
                consume(db.collection(collection), topic, dict(each.split("=", 1) for each in settings), apply)
            except ChannelFencedError as error:
                # Only the group knows which of the two writers should own the partition.
                print(f"joining the group again: {error}", flush=True)


if __name__ == "__main__":
    main(insert)
