"""A subscriber on a thread of its own, and a replica that is nothing but what it was told."""
import random
import socket
import threading

from . import wire

CHANGE_EVENT = 0x90


class Watcher:
    """Takes events until it is closed or the subscription ends; `answer` is the answer to its request, `ended` the ERROR that ended it."""

    def __init__(self, node, *, request_id: int | None = None, **fields):
        self.link = node.wire(timeout=15)
        self.events: list[dict] = []
        self.token: bytes | None = None
        self.ended: wire.Answer | None = None
        self.news = threading.Condition()
        self.closing = False
        self.request_id = request_id
        self.answer = self.link.ask(wire.SUBSCRIBE_CHANGES, fields, request_id=request_id)
        assert self.answer.type == wire.SUCCESS, f"{self.answer}: {self.answer.value}"
        self.token = self.answer.value["resume_token"]
        self.link.socket.settimeout(None)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        try:
            while True:
                answer = self.link.recv()
                with self.news:
                    if answer.type == CHANGE_EVENT:
                        assert answer.request_id == self.request_id
                        self.events.append(answer.value)
                        self.token = answer.value["resume_token"]
                    else:
                        self.ended = answer
                    self.news.notify_all()
        except (wire.Closed, OSError, ValueError):
            with self.news:
                self.closing = True
                self.news.notify_all()

    def wait(self, condition, what: str, within: float = 20):
        """Until `condition(events)` holds, or the connection is gone."""
        with self.news:
            assert self.news.wait_for(lambda: condition(self.events) or self.closing, within), \
                f"{what} did not come within {within} s: {len(self.events)} events, ended {self.ended}"
            assert condition(self.events), f"{what} did not come before the connection ended: {self.ended}"
            return list(self.events)

    def count(self, number: int, within: float = 20) -> list[dict]:
        return self.wait(lambda events: len(events) >= number, f"event {number}", within)

    def wait_end(self, within: float = 20) -> wire.Answer | None:
        """Until the subscription or the connection ended."""
        with self.news:
            assert self.news.wait_for(lambda: self.ended or self.closing, within), "the subscription goes on"
            return self.ended

    def close(self):
        try:
            self.link.socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass
        self.thread.join(10)
        self.link.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Replica:
    """Documents by database, collection and key, made of events alone. Refuses what no order of commits can give."""

    def __init__(self):
        self.documents: dict[tuple[str, str], dict[str, dict]] = {}
        self.last = (0, 0, 0)

    def apply(self, event: dict):
        kind, names = event["operationType"], event["ns"]
        position = (event["epoch"], event["lsn"])
        assert position >= self.last[:2], f"{position} behind {self.last}"
        self.last = position
        if kind == "dropDatabase":
            for place in [place for place in self.documents if place[0] == names["db"]]:
                del self.documents[place]
            return
        place = (names["db"], names["coll"])
        if kind == "dropCollection":
            self.documents.pop(place, None)
            return
        documents, key = self.documents.setdefault(place, {}), event["documentKey"]["_id"]
        if kind == "delete":
            assert key in documents, f"delete of {key}, which is not there"
            del documents[key]
            return
        document = event["fullDocument"]
        assert document["_id"] == key
        if kind == "insert":
            assert key not in documents, f"insert of {key}, which is there"
        else:
            assert kind == "update" and key in documents, f"{kind} of {key}, which is not there"
            described = event.get("updateDescription")
            if described:
                changed = described["updatedFields"]
                assert changed.items() <= document.items()
                own = {"_updated_at"}
                before = {k: v for k, v in documents[key].items() if k not in changed and k not in own}
                assert before == {k: v for k, v in document.items() if k not in changed and k not in own}
        documents[key] = document

    def of(self, collection: str, database: str = "default") -> dict[str, dict]:
        return self.documents.get((database, collection), {})


class LiveCopy:
    """The result of a live query, made of its events. Refuses a gap or a duplicate."""

    def __init__(self):
        self.documents: dict = {}
        self.is_ready = False

    def apply(self, event: dict):
        self.change(event["operationType"], event.get("documentKey", {}).get("_id"), event.get("fullDocument"), event.get("fullDocumentBeforeChange"))

    def change(self, kind: str, key: object, document: dict | None, before: dict | None) -> None:
        if kind == "ready":
            self.is_ready = True
        elif kind == "dropCollection":
            self.documents.clear()
        elif kind != "heartbeat":
            assert (key in self.documents) == (kind != "insert"), f"{kind} of {key}"
            assert before in (None, self.documents.get(key)), f"{kind} of {key} follows another version"
            if kind == "delete":
                del self.documents[key]
            else:
                assert document, f"{kind} of {key} has no document"
                self.documents[key] = document

    def copy(self) -> "LiveCopy":
        other = LiveCopy()
        other.documents, other.is_ready = dict(self.documents), self.is_ready
        return other


def stored(node, collection: str, database: str = "default", within: float = 20) -> dict[str, dict]:
    """The collection as the node answers it."""
    with node.wire(timeout=within) as link:
        answer = link.ask(wire.QUERY, {"collection": collection, "database": database})
        assert answer.type == wire.SUCCESS, answer.value
        return {document["_id"]: document for document in answer.value}


def write_at_random(link: wire.Wire, rng: random.Random, collection: str, count: int, keys: int = 60):
    """Creates, updates, deletes and batches on few keys, so that most of them meet what others did."""
    for number in range(count):
        key = f"k{rng.randrange(keys)}"
        roll = rng.random()
        if roll < 0.35:
            link.ask(wire.CREATE, {"collection": collection, "data": {"_id": key, "n": number, "text": "x" * rng.randrange(900)}})
        elif roll < 0.65:
            updates = {rng.choice("abcdefghijkl"): number for _ in range(rng.randrange(1, 4))}
            link.ask(wire.UPDATE, {"collection": collection, "key": key, "updates": updates, "upsert": rng.random() < 0.3})
        elif roll < 0.8:
            link.ask(wire.DELETE, {"collection": collection, "key": key})
        else:
            operations = [random_operation(rng, number, keys) for _ in range(rng.randrange(1, 12))]
            link.ask(wire.BATCH_WRITE, {"collection": collection, "operations": operations, "atomic": rng.random() < 0.5,
                                        "ordered": rng.random() < 0.5})


def random_operation(rng: random.Random, number: int, keys: int) -> dict:
    key, kind = f"k{rng.randrange(keys)}", rng.choice(["create", "put", "update", "delete"])
    if kind in ("create", "put"):
        return {"op": kind, "data": {"_id": key, "batch": number}}
    return {"op": kind, "key": key, **({"updates": {"u": number}} if kind == "update" else {})}


def finish(link: wire.Wire, collection: str):
    """A last write that a watcher can wait for."""
    assert link.ask(wire.CREATE, {"collection": collection, "data": {"_id": "the end"}}).type == wire.SUCCESS


def ended(events: list[dict]) -> bool:
    return bool(events) and events[-1].get("documentKey") == {"_id": "the end"}


def replay(events: list[dict]) -> Replica:
    replica = Replica()
    for event in events:
        replica.apply(event)
    return replica
