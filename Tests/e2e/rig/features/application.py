"""What the steps of one application share: its clients, its model and its output."""
import contextlib
import http.client
import json
import random
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

import nexadb

from .. import wire
from ..archive import moment
from ..node import BINARY, environment
from ..waiting import ticks, wait_until
from . import model
from .keys import TYPE_COUNT, Key, key_of
from .site import ADMIN, CLUSTERS, Site, tenant

UNREACHABLE = 5
#: The errors after which a client would retry. A follower that lags behind a move still redirects.
TRANSIENT = ("NOT_LEADER", "SHUTTING_DOWN", "STALE_READ", "OVERLOADED", "STORAGE_FAILED", "READ_ONLY", "WRITE_CONCERN_TIMEOUT", "TIMEOUT",
             "TRANSACTION_LOST", "MOVED")
Value = TypeVar("Value")


class Unavailable(Exception):
    """A node has returned one of TRANSIENT."""


def ask(link: wire.Wire, kind: int, request_id: int | None = None, **fields: object) -> wire.Answer:
    response = link.ask(kind, fields, request_id=request_id)
    if response.code in TRANSIENT:
        raise Unavailable(response.value)
    return response


def ok(link: wire.Wire, kind: int, **fields: object) -> dict:
    response = ask(link, kind, **fields)
    assert response.type == wire.SUCCESS, response.value
    return response.value


def persist(attempt: Callable[[], Value], what: str) -> Value:
    """Retries as a client would, for steps on raw connections. Returns the first true result."""
    errors: list[Exception] = []

    def guarded() -> Value | None:
        try:
            return attempt()
        except (OSError, http.client.HTTPException, wire.Closed, Unavailable) as error:
            errors.append(error)
            return None
    return wait_until(guarded, lambda: f"{what}; last errors: {errors[-3:]}", every=0.1)


def unless_interrupted(request: Callable[[], Value]) -> Value | None:
    """For a request without an idempotency key, which clients do not retry. None if its outcome is
    unknown."""
    try:
        return request()
    except (nexadb.UnknownOutcomeError, nexadb.CancelledError, nexadb.WriteConcernError) as error:
        assert not isinstance(error, nexadb.WriteConcernError) or "leadership changed" in str(error)
        return None


def read_all(open_cursor: Callable[[], Iterable[dict]]) -> list[dict]:
    """Repeats a query whose cursor ends with its node. Until the first row, the client must
    retry."""
    while True:
        rows: list[dict] = []
        try:
            rows.extend(open_cursor())
            return rows
        except nexadb.NexaError as error:
            if not rows or not (isinstance(error, nexadb.errors.ConnectionError) or error.code == "SHUTTING_DOWN"):
                raise


def anywhere(rng: random.Random, collection: nexadb.Collection) -> nexadb.Collection:
    return collection.with_options(read_preference=rng.choice(["primary", "secondaryPreferred"]))


def note(kind: str, **fields: object) -> None:
    """A line for applications.py. Each also counts as progress."""
    print(json.dumps({"kind": kind, "time": moment(), **fields}), flush=True)


class Application:
    def __init__(self, site: Site, seed: str, key_count: int) -> None:
        self.site, self.key_count, self.rng = site, key_count, random.Random(seed)
        self.database = tenant(key_count)
        #: The cluster that has the database, or the source of a running move.
        self.home = CLUSTERS[0]
        self.is_moving = self.has_moved = False
        self.admins = {cluster: nexadb.NexaClient(site.uri(cluster, "default", ADMIN)) for cluster in CLUSTERS}
        self.admin.create_user(self.database, "never used", "write", databases={self.database: "write"})
        self.db = self.client()
        self.model: dict[str, model.Collection] = {}
        #: The lines that have been uploaded over HTTP.
        self.line_count = 0
        self.limits: dict[str, int] = {}
        self.spare_count = 0

    @property
    def admin(self) -> nexadb.NexaClient:
        return self.admins[self.home]

    @property
    def away(self) -> str:
        return CLUSTERS[1 - CLUSTERS.index(self.home)]

    def client(self, **options: object) -> nexadb.NexaClient:
        """It knows only the first cluster, wherever the database is."""
        return nexadb.NexaClient(self.site.uri(CLUSTERS[0], self.database, self.database), **options)

    def key(self) -> Key:
        return key_of(self.rng.randrange(self.rng.choice([2 * TYPE_COUNT, self.key_count])))

    def other(self, name: str) -> str:
        return self.rng.choice([each for each in model.NAMES if each != name])

    def spare_name(self) -> str:
        """For a database. It is always new, because a directory keeps a name on its cluster."""
        self.spare_count += 1
        return f"{self.database}_{self.spare_count}"

    def reader(self, name: str) -> nexadb.Collection:
        return anywhere(self.rng, self.db.collection(name))

    def created(self, name: str) -> model.Collection:
        if name not in self.model:
            self.db.create_collection(name, before_images=True)
            for index, definition in (model.CONSTRAINTS | model.INDEXES).items():
                self.db.collection(name).create_index(name=index, **definition)
        return self.model.setdefault(name, model.Collection())

    def pulse(self, client: nexadb.NexaClient | None = None) -> None:
        """A write, after which a client's reads on any node include those of all other clients."""
        (client or self.db).collection("marker").put("pulse", {})

    def leader(self, cluster: str) -> str:
        return wait_until(lambda: self.admins[cluster].status()["replication"].get("leader"), f"a leader of {cluster}")

    def log_in(self, link: wire.Wire, **fields: object) -> None:
        """By default with the certificate. A member that is catching up may lack the user."""
        response = ask(link, wire.CONNECT, dialect="plain", database=self.database, **fields)
        if response.code == "UNAUTHENTICATED":
            raise Unavailable(response.value)
        assert response.type == wire.SUCCESS, response.value

    @contextlib.contextmanager
    def member(self, source: str | None = None) -> Iterator[wire.Wire]:
        """A raw connection to any member of the database's cluster, once that has all writes so
        far."""
        self.pulse()
        with self.site.wire(self.rng.choice(self.site.members(self.home)), self.database, source) as link:
            self.log_in(link, features=["transactions"])
            ok(link, wire.COUNT, collection="marker", after=self.db.position, wait_ms=1000)
            yield link

    def administer(self, kind: int, **fields: object) -> dict:
        """For the requests that the Python client lacks. They must be idempotent."""
        def attempt() -> dict:
            with self.site.wire(self.leader(self.home), ADMIN) as link:
                self.log_in(link)
                return ok(link, kind, **fields)
        return persist(attempt, f"request {kind:#x}")

    def tool(self, cluster: str, *arguments: object, code: int = 0, meanwhile: Callable[[], object] | None = None) -> str:
        """Runs a command against a cluster, and returns its output. It is repeated if its one
        address or etcd is down, or if it reports that the leader's disk has failed."""
        def idle() -> None:
            self.pulse()
            note("waiting")
            time.sleep(0.1)

        path = self.site.directory / f"{self.database}-tool.log"
        for _ in ticks(120, every=0.2):
            host, port = self.leader(cluster).split(":")
            command = [str(each) for each in (BINARY, *arguments, "--host", host, "--port", port)]
            with open(path, "w") as log:
                process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment(self.site.tool_variables()))
            while process.poll() is None:
                (meanwhile or idle)()
            if process.returncode != UNREACHABLE and not (process.returncode == 1 and "nexadb: STORAGE_FAILED" in path.read_text()):
                break
        assert process.returncode == code, f"{command} exited with {process.returncode}:\n{path.read_text()}"
        return path.read_text()

    @contextlib.contextmanager
    def audited(self, event: str, user: str, result: str = "ok", **fields: object) -> Iterator[None]:
        """The block must leave this record in the audit log of some node. Any `result` but `ok`
        must be raised."""
        began, code = moment(), "ok"
        try:
            yield
        except nexadb.ServerError as error:
            if (code := error.code) != result:
                raise
        assert code == result, f"{event} by {user} was not refused"
        note("audit", began=began, record={"event": event, "user": user, "result": result, **fields})
