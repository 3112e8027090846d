"""Decides which cluster gets a call: see "Moved databases" in docs/reference/protocol.md.

Does no I/O. Can be used by several threads: the tables change under the lock of the configured
cluster's engine, and are read without it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Generic, Protocol, TypeVar

from ..errors import MovedError, ServerError
from ..options import Address
from ..uri import parse_address
from .calls import IDEMPOTENT_WRITES, Call, Position
from .engine import Engine
from .messages import Request

log = logging.getLogger("nexadb")

#: A redirect to a further cluster is not followed, because any known one may still be in use.
CLUSTER_COUNT_MAX = 256
#: Beyond this, the oldest route is dropped, which costs its database one more redirect.
ROUTE_COUNT_MAX = 100_000
#: Requests that are about a cluster or a node, whatever the database of the connection.
_WITHOUT_DATABASE = frozenset(
    {Request.PING, Request.STATUS, Request.LIST_DATABASES, Request.LEASE_SNAPSHOT, Request.COMMIT}
    | {Request.LIST_OPERATIONS, Request.KILL_OPERATION, Request.SLOW_QUERIES, Request.COLLECTION_LOAD}
    | {Request.CREATE_USER, Request.ALTER_USER, Request.DELETE_USER, Request.LIST_USERS, Request.CHANGE_PASSWORD}
)


class Cluster(Protocol):
    engine: Engine


C = TypeVar("C", bound=Cluster)


def is_same_cluster(left: Engine, right: Engine) -> bool:
    """Also if the client knows it by two names, such as `localhost` and `127.0.0.1`."""

    def ids(engine: Engine) -> set[str]:
        return {each.info.cluster_id or each.info.node_id for each in engine.topology.servers.copy().values() if each.info} - {""}

    return left is right or not ids(left).isdisjoint(ids(right))


def has_directory(engine: Engine) -> bool:
    """Whether the leader is known to redirect the databases that it has never had."""
    return any(each.leads and each.info and each.info.has_directory for each in engine.topology.servers.copy().values())


def spans_clusters(what: str, first: str, other: str) -> ServerError:
    message = f"{what} cannot span clusters: the databases {first!r} and {other!r} are on different ones"
    return ServerError("UNSUPPORTED", message, {"databases": [first, other]})


class Router(Generic[C]):
    def __init__(self, home: C, create: Callable[[Engine], C]):
        """`home` is the configured cluster. `create` is called with the lock held."""
        self.home, self._create = home, create
        #: The clusters that redirects have named. While it is empty, no call needs the router.
        self.others: dict[Engine, C] = {}
        self._default = home.engine.options.database or "default"
        #: The owner of each moved database, and the generation in which it became the owner.
        self._routes: dict[str, tuple[C, int]] = {}
        #: The position that the application has set, until the default database is redirected.
        self._given: Position | None = None
        #: The clusters whose leader has to report a position before their followers are read.
        self._unpositioned: set[C] = set()

    def name(self, database: str | None) -> str:
        return database or self._default

    def owner(self, database: str | None) -> C:
        """The cluster that has the database, as far as is known."""
        route = self._routes.get(database or self._default)
        return self.home if route is None else route[0]

    def of(self, engine: Engine) -> C:
        return self.others.get(engine, self.home)

    def route(self, call: Call) -> C:
        """The cluster for the next attempt of a call."""
        if call.cluster is not None:
            return self.of(call.cluster)
        if ":" in call.preference:
            return self._with_any({parse_address(call.preference)}) or self.home
        cluster = self.home if call.type in _WITHOUT_DATABASE else self.owner(call.database)
        if cluster in self._unpositioned:
            if cluster.engine.position is None:
                call.preference, call.wants_position, call.is_plain = "primary", True, False
            else:
                self._unpositioned.discard(cluster)
        return cluster

    def set_position(self, position: Position | None) -> None:
        engine = self.owner(None).engine
        self._given = engine.position = engine.required = position
        engine.implied = None

    def follow(self, call: Call, source: Engine, error: MovedError) -> bool:
        """Takes the MOVED response to a call. Returns whether the call goes on."""
        is_own = error.database == self.name(call.database) and call.type not in _WITHOUT_DATABASE and ":" not in call.preference
        target = self.learn(source, error, is_current=call.preference == "primary")
        if target is None or not is_own:
            return False
        # Any other cluster would create a destination that it has never had.
        redirects_all = target is self.home or has_directory(target.engine)
        if call.destination and not redirects_all and not is_same_cluster(self.owner(call.destination).engine, target.engine):
            return False
        if self.owner(call.database) is not target:
            call.preference = "primary"
        call.cluster = None
        call.moves += 1
        # Only an `op_id` lets the source tell that an earlier attempt was not executed either.
        if call.type not in IDEMPOTENT_WRITES:
            call.is_in_doubt = False
        return True

    def learn(self, source: Engine, error: MovedError, *, is_current: bool = False) -> C | None:
        """The cluster that a redirect names, or None if it cannot be used.

        An earlier generation does not replace a route, because followers of a former owner may
        still serve old data. The exception is a redirect by the supposed owner's leader
        (`is_current`): the name may stand for a new database by now.
        """
        name, addresses = error.database, tuple(dict.fromkeys(filter(None, map(parse_address, error.cluster))))
        if name is None or not addresses:
            return None
        with self.home.engine.lock:
            target = self._with_any(set(addresses))
            if target is None:
                if len(self.others) + 1 >= CLUSTER_COUNT_MAX:
                    return None
                target = self._create(self.home.engine.for_cluster(addresses))
                self.others[target.engine] = target
            owner, generation = self._routes.get(name, (self.home, 0))
            if error.details.get("history") or (error.generation < generation and not (is_current and owner.engine is source)):
                return target
        # Before the route exists, so that no read overtakes it.
        if name == self._default and self._given is not None and target is not owner:
            self._withdraw_position(owner, target)
        elif error.position is not None and target not in self._unpositioned:
            target.engine.arrived(error.position)
        with self.home.engine.lock:
            if self._routes.get(name, (owner, generation))[1] <= max(generation, error.generation):
                self._routes[name] = target, error.generation
            if len(self._routes) > ROUTE_COUNT_MAX:
                del self._routes[next(iter(self._routes))]
        if target is not owner:
            log.info("the database %r is on the cluster %s", name, ",".join(error.cluster))
        return target

    def forget(self, cluster: C) -> None:
        """Sends the databases of an unreachable cluster to the configured one again."""
        with self.home.engine.lock:
            self._routes = {name: route for name, route in self._routes.items() if route[0] is not cluster}

    def _withdraw_position(self, source: C, target: C) -> None:
        """The given position may be from either cluster. Their leaders have it, whichever it is."""
        for cluster in (source, target) if source.engine.position == self._given else (target,):
            with cluster.engine.lock:
                cluster.engine.position = cluster.engine.required = None
            self._unpositioned.add(cluster)
        self._given = None

    def _with_any(self, addresses: set[Address | None]) -> C | None:
        clusters = (self.home, *self.others.copy().values())
        return next((each for each in clusters if not addresses.isdisjoint(each.engine.topology.servers.copy())), None)
