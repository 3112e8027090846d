"""The programs of clients/python/examples/kafka, against librdkafka's mock cluster. It runs in the
test's producer and serves the Kafka protocol on loopback, with four partitions in a topic."""
import json
import signal
import subprocess
import sys
import time
from collections import Counter

import pytest

from rig import wire
from rig.background import Background
from rig.node import ROOT, environment
from rig.plain import own
from rig.scale import scaled
from rig.waiting import wait_until

confluent_kafka = pytest.importorskip("confluent_kafka", reason="confluent-kafka is not installed: Tests/scripts/setup.sh e2e")

PLACEHOLDER = "__debezium_unavailable_value"


class Topic:
    """A topic, and the consumers that write it to the collection of the same name."""

    def __init__(self, node, link, name, directory):
        self.node, self.link, self.name, self.directory = node, link, name, directory
        self.producer = confluent_kafka.Producer({"test.mock.num.brokers": 1, "enable.idempotence": True, "log_level": 3})
        (broker,) = self.producer.list_topics(name, timeout=30).brokers.values()
        self.address = f"{broker.host}:{broker.port}"
        self.counts, self.consumers = Counter(), []
        link.ok(wire.CREATE_COLLECTION, collection=name)

    def send(self, value, key=None, partition=0):
        self.producer.produce(self.name, value, key, partition=partition)
        self.counts[partition] += 1

    def start(self, program):
        settings = [f"bootstrap.servers={self.address}", "group.id=g", "session.timeout.ms=3000", "heartbeat.interval.ms=300"]
        command = [sys.executable, ROOT / "clients/python/examples/kafka" / program, f"nexadb://127.0.0.1:{self.node.port}", self.name, self.name]
        with open(self.directory / f"{len(self.consumers)}.log", "w") as log:
            self.consumers.append(subprocess.Popen([*command, *settings], stdout=log, stderr=log,
                                                   env=environment({"PYTHONPATH": str(ROOT / "clients/python/src")})))
        return self.consumers[-1]

    def output(self, *consumers):
        return "".join((self.directory / f"{self.consumers.index(each)}.log").read_text() for each in consumers or self.consumers)

    def has_joined(self, consumer):
        return "reading the partitions" in self.output(consumer)

    def offsets(self):
        listed = self.link.ok(wire.LIST_CHANNELS, collection=self.name)["channels"]
        return {int(each["name"].rsplit("-", 1)[1]): int(each["source_offset"] or 0) for each in listed}

    def wait(self, condition, what):
        def check():
            assert all(each.poll() in (None, -signal.SIGKILL) for each in self.consumers), self.output()
            return condition()
        wait_until(check, lambda: f"{what}:\n{self.output()}", within=90, every=0.02)

    def wait_consumed(self):
        """Until the channels have every message that has been sent so far."""
        sent = dict(self.counts)
        self.wait(lambda: all(self.offsets().get(partition, 0) >= count for partition, count in sent.items()), "the messages")

    def documents(self, suffix=""):
        return self.link.ok(wire.QUERY, collection=self.name + suffix, limit=1_000_000)


@pytest.fixture
def topic(node, link, name, tmp_path):
    made = Topic(node, link, name, tmp_path)
    yield made
    for consumer in made.consumers:
        consumer.kill()
        consumer.wait()


def test_each_message_is_stored_once_through_kills_rebalances_and_fencing(topic, link, rng):
    def produce():
        while not load.done.wait(0.003):
            n = sum(topic.counts.values())
            topic.send(f"not JSON {n}" if n % 50 == 49 else json.dumps({"n": n}), partition=n % 4)

    load = Background(produce)
    with load:
        survivor = topic.start("consume.py")
        for _ in range(scaled(1, 10)):
            joined = topic.start("consume.py")
            topic.wait(lambda: topic.has_joined(survivor) and topic.has_joined(joined), "two consumers with partitions")
            topic.wait_consumed()
            time.sleep(rng.uniform(0, 0.1))
            survivor.kill()
            survivor = joined

        # The successor takes over the partitions of a stopped consumer, which then continues.
        topic.wait_consumed()
        survivor.send_signal(signal.SIGSTOP)
        successor = topic.start("consume.py")
        topic.wait(lambda: topic.has_joined(successor), "the successor")
        topic.wait_consumed()
        survivor.send_signal(signal.SIGCONT)
        topic.wait_consumed()

        # A zombie that opens a channel late fences its rightful owner.
        rejoins = topic.output().count("joining the group again")

        def fence():
            link.ok(wire.OPEN_CHANNEL, collection=topic.name, name=f"kafka-{topic.name}-0")
            return topic.output().count("joining the group again") > rejoins
        topic.wait(fence, "a fenced consumer")
    topic.wait_consumed()

    numbers = range(sum(topic.counts.values()))
    assert sorted(each["n"] for each in topic.documents()) == [n for n in numbers if n % 50 != 49]
    assert sorted(each["record"]["value"] for each in topic.documents("_rejects")) == sorted(f"not JSON {n}".encode() for n in numbers[49::50])


def test_messages_that_cannot_be_stored_are_dead_letters(topic):
    bad = [b"{", b"\xff\xfe\xfd", b"", None, b"[1]", b'{"n": 1%s}' % (b"0" * 30), b'{"s": "\\ud800"}', b'{"_id": [1]}', b'{"_id": NaN}',
           *(b'{"a":' * depth + b"1" + b"}" * depth for depth in (101, 200, 5000))]
    for value in (b'{"n": 1}', *bad, b'{"n": 2, "\\u0000": {"$a": NaN}, "deep": %s}' % (b"[" * 89 + b"]" * 89)):
        topic.send(value)
    topic.start("consume.py")
    topic.wait_consumed()
    assert sorted(each["n"] for each in topic.documents()) == [1, 2]
    assert len(topic.documents("_rejects")) == len(bad)


def change(topic, has_schema, key, operation, after=None):
    """Sends an event, or without an operation a tombstone."""
    def encoded(payload, name):
        schema = {"type": "struct", "fields": [], "optional": False, "name": f"shop.public.orders.{name}"}
        return payload and json.dumps({"schema": schema, "payload": payload} if has_schema else payload)
    rows = {} if operation in ("t", "m") else {"before": key if operation == "d" else None, "after": after}
    source = {"connector": "postgresql", "db": "shop", "schema": "public", "table": "orders", "lsn": topic.counts[0]}
    topic.send(encoded(operation and {**rows, "source": source, "op": operation, "ts_ms": 1_800_000_000_000}, "Envelope"), encoded(key, "Key"))


@pytest.mark.parametrize(("has_schema", "columns"), [(True, ["id"]), (False, ["shop", "id"])], ids=["schema", "composite"])
def test_debezium_events_give_the_rows_of_the_table(topic, rng, has_schema, columns):
    # Each large column with the placeholder for its type, and a function that makes a value.
    large = {"text": (PLACEHOLDER, str), "bytea": ("X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==", str), "tags": ([PLACEHOLDER], lambda n: [str(n)]),
             "numbers": ([ord(letter) for letter in PLACEHOLDER], lambda n: [n])}
    table = {}

    def key_of(n):
        return {name: n if name == "id" else f"shop-{n % 3}" for name in columns}

    def insert(n, operation):
        table[n] = {**key_of(n), "a.b": 0, "note": "new", **{name: make(n) for name, (_, make) in large.items()}}
        change(topic, has_schema, key_of(n), operation, table[n])

    def mutate(step):
        n = rng.randrange(60)
        if n not in table:
            insert(n, "c")
        elif rng.random() < 0.3:
            del table[n]
            # Compaction may have removed the delete, and tombstones can be turned off.
            for operation in rng.choice([("d", None), ("d",), (None,)]):
                change(topic, has_schema, key_of(n), operation)
        else:
            changed = rng.sample(sorted(large), rng.choice([0, 1, len(large)]))
            table[n] = {**table[n], "a.b": step, "note": rng.choice([None, "$text"]), **{name: large[name][1](step) for name in changed}}
            change(topic, has_schema, key_of(n), "u", table[n] | {name: large[name][0] for name in large if name not in changed})

    def assert_equal():
        topic.wait_consumed()
        stored = sorted(topic.documents(), key=lambda each: each["id"])
        assert [each["_id"] for each in stored] == [key_of(n) if len(columns) > 1 else n for n in sorted(table)]
        assert [own(each) for each in stored] == [own(table[n]) for n in sorted(table)]

    topic.start("debezium.py")
    # More rows than one page of the truncation.
    for n in range(1500):
        insert(n, "r")
    for step in range(300):
        mutate(step)
    assert_equal()

    insert(2000, "c")
    table.clear()
    change(topic, has_schema, None, "t")
    change(topic, has_schema, None, "c", {"id": 1})
    change(topic, has_schema, {"prefix": "p"}, "m")
    change(topic, has_schema, key_of(3000), "c", {**key_of(3000), "text": PLACEHOLDER})
    for step in range(300):
        mutate(step)
    assert_equal()
    assert len(topic.documents("_rejects")) == 3
