"""Steps that write exactly once: ingest channels with a zombie, and resumable uploads over HTTP."""
import contextlib
import gzip
import http.client
import json
import time

import nexadb

from . import writes
from .application import TRANSIENT, Application, Unavailable, note, persist, read_all
from .site import AUDITED, CLUSTERS

CHANNEL, DEAD_LETTERS = "feed", "rejects"


def add(writer: nexadb.ChannelWriter, name: str, operation: dict) -> None:
    match operation["op"]:
        case "create":
            writer.insert(operation["data"], collection=name)
        case "put":
            writer.put(operation["key"], operation["data"], collection=name)
        case "update":
            writer.update(operation["key"], operation["updates"], collection=name)
        case "delete":
            writer.delete(operation["key"], collection=name)


def channel(app: Application, name: str) -> None:
    """A writer is succeeded by another, and then writes again. A refused record becomes a dead
    letter."""
    refusals = []

    def assert_progress(writer: nexadb.ChannelWriter) -> None:
        assert (int(writer.offset or 0), writer.rejected) == (app.model[name].offset, app.model[name].rejected), (writer.offset, writer.rejected)

    def feed() -> nexadb.ChannelWriter:
        writer = app.db.collection(name).channel(CHANNEL, dead_letters=DEAD_LETTERS, batch_size=4)
        assert_progress(writer)
        for _ in range(8):
            # An expired document holds its key until the end of its batch, which a timer may
            # decide.
            record = writes.plan(app, [name, *app.rng.choices(sorted(app.model), k=app.rng.randrange(3))], may_expire=False)
            for target, operation in record.writes:
                add(writer, target, operation)
            if record.codes:
                refusals.append(record.codes)
                note("outcome", name="dead letter")
                app.model[name].rejected += 1
            else:
                app.model |= record.after
            app.model[name].offset += 1
            writer.advance(str(app.model[name].offset))
        writer.flush()
        assert_progress(writer)
        return writer

    zombie = feed()
    feed().close()
    try:
        with zombie:
            zombie.delete(app.key().argument)
            zombie.advance("zombie")
        raise AssertionError("the channel's previous writer was not fenced")
    except nexadb.ChannelFencedError:
        pass
    letters = [each["code"] for each in read_all(lambda: app.db.collection(DEAD_LETTERS).find({}))]
    assert len(letters) == len(refusals) and all(letters.count(code) <= sum(code in each for each in refusals) for code in letters), (letters, refusals)
    app.db.collection(DEAD_LETTERS).delete_many({})


def upload(app: Application, _: str) -> None:
    """A file has grown. One request is cut off, and the next is repeated until it succeeds."""
    committed, total, cluster = app.line_count, app.line_count + app.rng.choice([1, 300, 1500]), app.home
    body = "".join(json.dumps({"line": number}) + "\n" for number in range(total)).encode()
    path = f"/collections/{AUDITED}/bulk?database={app.database}&channel=file&strict=true"
    headers = {"Content-Type": "application/x-ndjson"}

    def connect() -> contextlib.closing[http.client.HTTPSConnection]:
        gateway = app.rng.choice(app.site.read()[cluster]["gateways"])
        return contextlib.closing(http.client.HTTPSConnection(gateway, context=app.site.context(app.database), timeout=5))

    def attempt() -> dict:
        nonlocal cluster
        with connect() as connection:
            connection.request("POST", path, body[:-app.rng.randint(2, 9)], headers | {"Content-Length": str(len(body))})
            # A random moment for the cut, by which the node may have committed some batches.
            time.sleep(app.rng.uniform(0, 0.3))
        with connect() as connection:
            connection.request("POST", path, gzip.compress(body, 1), headers | {"Content-Encoding": "gzip"})
            response = connection.getresponse()
            result = json.load(response)
        if result.get("code") == "MOVED":
            cluster = CLUSTERS[1 - CLUSTERS.index(cluster)]
        # The request that was cut off may open the channel later than this one.
        if result.get("code") in (*TRANSIENT, "CHANNEL_FENCED", "UNAUTHENTICATED"):
            raise Unavailable(result)
        assert response.status == 201, result
        return result

    with app.audited("OPEN_CHANNEL", app.database, database=app.database, collection=AUDITED):
        result = persist(attempt, "the upload")
    assert result["skipped"] >= committed and result["skipped"] + result["count"] == total, (result, committed, total)
    if committed < result["skipped"] < total:
        note("outcome", name="resumed upload")
    app.line_count = total
    app.pulse()
    check_uploads(app)


def check_uploads(app: Application) -> None:
    """The node generates their keys, so a line that is stored twice leaves two documents."""
    lines = sorted(each["line"] for each in read_all(lambda: app.reader(AUDITED).find({}, projection=["line"])))
    assert lines == list(range(app.line_count)), f"{len(lines)} lines, {len(set(lines))} different ones, instead of {app.line_count}"
