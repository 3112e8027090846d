"""The known nodes, and the choice of a node for a request. Does no I/O and gets the time as an argument.

A node is `ready` after its response to CONNECT. After each failed connection, there is a pause. The leader is the ready node
that leads with the newest epoch. Other reads use the nodes within `localThresholdMS` of the fastest: two of them are chosen at
random, and the one with fewer requests in flight is used. No node is chosen until the seeds
have been compared, and a node outside the pinned cluster is never ready.

Two addresses of one node remain two servers: either may lead to another node later.
"""

from __future__ import annotations

import logging
import random
from dataclasses import dataclass

from ..errors import AuthenticationError, ClosedError, OverloadedError, ServerSelectionError
from ..options import Address, ClientOptions, text_of
from ..uri import parse_address
from .identity import ClusterIdentity
from .link import ServerInfo
from .values import list_of, map_of

log = logging.getLogger("nexadb")

LEADING = frozenset({"leader", "single"})
_EWMA_WEIGHT = 0.2
#: Consecutive samples that confirm a node to be outside the latency window.
_FAR_SAMPLES = 5
_BACKOFF_MIN, _BACKOFF_MAX = 0.02, 0.5
#: The interval for asking the nodes for their role, while none of them is suitable.
_STUCK_SECONDS = 0.1
#: After this time, the role and the round-trip time of a node are determined again.
REFRESH_SECONDS = 10.0
#: The polling interval while the cluster has one member: if that one fails before the client has
#: heard of a second, no address leads to the new leader. Larger clusters use `REFRESH_SECONDS`.
POLL_SECONDS = 0.5
#: While the client is in use, every second tick polls, because a deposed leader still serves reads.
_IN_USE_SECONDS = 1.5 * POLL_SECONDS
#: The interval for asking the other nodes whether one of them leads, while the leader sends nothing with requests in flight.
SILENT_SECONDS = 0.5
#: If another node leads, the old leader has this many seconds to answer a PING before the connection is closed.
REPLACED_SECONDS = 0.9
#: If all connections of a node have this many requests in flight, another one is opened, up to `poolSize`.
GROW_AT = 16
#: How long a read waits for a node that it prefers and that was not tried yet.
PREFERENCE_SECONDS = 1.0
_REPLICAS_MAX = 64


@dataclass(eq=False)
class Server:
    address: Address
    is_seed: bool = True
    #: Known only from the list of read replicas. No operation waits for it.
    is_replica: bool = False
    info: ServerInfo | None = None
    is_ready: bool = False
    is_connecting: bool = False
    #: The address leads to several nodes: a further connection went to another one. So there will be no further ones.
    is_shared: bool = False
    is_login_refused: bool = False
    #: 0 until it is measured, which counts as near.
    round_trip: float = 0.0
    far_samples: int = 0
    in_flight: int = 0
    failures: int = 0
    retry_at: float = 0.0
    looked_at: float = 0.0
    #: When a read first waited for it to respond; 0 if none has.
    awaited_at: float = 0.0
    last_error: str = "no response yet"

    def log_level(self, error: BaseException) -> int:
        """Warns once per reason, because connecting is repeated many times per second, and only about configured nodes."""
        if isinstance(error, ClosedError):
            # The client was closed while it connected, which is no fault of the node.
            return logging.DEBUG
        return logging.WARNING if self.is_seed and self.last_error != _reason(error) else logging.DEBUG

    @property
    def may_grow(self) -> bool:
        """Whether a further connection may be opened. Nodes count failed logins."""
        return not (self.is_connecting or self.is_shared or self.is_login_refused)

    @property
    def leads(self) -> bool:
        return self.is_ready and self.info is not None and self.info.role in LEADING


def _reason(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"


def _addresses(listed: object) -> list[Address]:
    return [address for each in list_of(listed) if (address := parse_address(str(map_of(each).get("address", ""))))]


class Topology:
    def __init__(self, options: ClientOptions, rng: random.Random | None = None, pinned: tuple[str, Address] | None = None):
        self.options = options
        self.identity = ClusterIdentity(options.hosts, pinned)
        self.servers: dict[Address, Server] = {address: Server(address) for address in options.hosts}
        self._rng = rng or random.Random()
        #: The latest member list. These nodes are kept, however long they are unreachable.
        self._members: set[Address] = set()
        self._polled_at = -REFRESH_SECONDS
        #: Whether an operation has started since the last poll.
        self.is_in_use = False
        #: The latest list of read replicas. They are in `servers` only once a read may use them.
        self._replicas: list[Address] = []
        self._uses_replicas = False

    # New information

    def connecting(self, server: Server) -> None:
        server.is_connecting = True

    def measured(self, server: Server, round_trip: float) -> bool:
        """Takes the time of a PING. Noise only adds time, so a shorter sample counts in full. A
        longer one is ignored while requests queue: one idle node would otherwise put all busy ones
        outside the latency window.

        Returns whether to measure again at once: a node that seems far may only have paused.
        """
        if not server.round_trip or round_trip < server.round_trip:
            server.round_trip = round_trip
        elif server.in_flight <= 1:
            server.round_trip += (round_trip - server.round_trip) * _EWMA_WEIGHT
        is_far = self._uses_replicas and server.round_trip > self._window([each for each in self.servers.values() if each.is_ready])
        server.far_samples = (server.far_samples + 1) % _FAR_SAMPLES if is_far else 0
        return server.far_samples > 0

    def greeted(self, server: Server, info: ServerInfo, now: float) -> None:
        server.info, server.is_ready, server.is_connecting = info, True, False
        server.failures, server.looked_at, server.last_error = 0, now, ""
        server.is_login_refused = False
        self.identity.record(server.address, info, now)
        self.settle(now)
        self._reject_if_foreign(server, now)
        if not server.is_ready:
            return
        leader = parse_address(info.leader) if info.leader else None
        if leader is not None and not server.leads:
            self.discovered(leader)

    def settle(self, now: float) -> None:
        """Pins the cluster id if the seeds have had their time to respond."""
        if self.identity.settle(now):
            for server in list(self.servers.values()):
                self._reject_if_foreign(server, now)

    def _reject_if_foreign(self, server: Server, now: float) -> None:
        if server.is_ready and server.info is not None and (error := self.identity.mismatch(server.address, server.info)):
            log.log(server.log_level(error), "no connection to %s: %s", text_of(server.address), error)
            self.failed(server, error, now)

    def failed(self, server: Server, error: BaseException, now: float) -> None:
        """Connecting failed. The pause grows with each failure, and is partly random to spread the load of many clients."""
        server.is_ready = server.is_connecting = False
        server.failures += 1
        server.last_error, server.is_login_refused = _reason(error), isinstance(error, AuthenticationError)
        ceiling = min(_BACKOFF_MAX, _BACKOFF_MIN * 2 ** min(server.failures, 10))
        asked = error.retry_after_seconds if isinstance(error, OverloadedError) else 0.0
        server.retry_at = now + asked + self._rng.uniform(ceiling / 2, ceiling)
        if server.is_replica:
            server.retry_at += min(server.failures - 1, REFRESH_SECONDS)
        elif not server.is_seed and server.address not in self._members and server.failures > 3:
            self.servers.pop(server.address, None)
        self.identity.record(server.address, None, now)
        self.settle(now)

    def lost(self, server: Server, error: BaseException) -> None:
        """A connection was lost. The next attempt can be made at once."""
        server.is_ready = server.is_shared = False
        server.last_error = _reason(error)
        server.retry_at = 0.0

    def refused(self, server: Server, leader: Address | None, now: float) -> None:
        """A node responded that it is not the leader; `leader` is the address of the leader, if the node knows it."""
        server.is_ready = False
        server.last_error = "not the leader"
        if leader is None or leader == server.address:
            server.failures += 1
            ceiling = min(_BACKOFF_MAX, _BACKOFF_MIN * 2 ** min(server.failures, 10))
            server.retry_at = now + self._rng.uniform(ceiling / 2, ceiling)
        else:
            self.discovered(leader)

    def discovered(self, address: Address) -> None:
        """Adds a node that another node named."""
        known = self.servers.get(address)
        if known is None:
            if not self.options.direct_connection:
                self.servers[address] = Server(address, is_seed=False)
            return
        known.is_replica = False
        if not known.is_ready:
            known.retry_at = 0.0

    def learned(self, server: Server, status: object, now: float) -> list[Server]:
        """Takes the members and read replicas from a STATUS response, and notices a deposed leader.

        Returns the replicas that are gone, whose connections the caller has to retire.
        """
        if (server.is_replica and not server.leads) or (server.info is not None and self.identity.mismatch(server.address, server.info)):
            return []
        replication = map_of(map_of(status).get("replication"))
        members = _addresses(replication.get("members"))
        self._members, self._polled_at = set(members) or self._members, now
        for address in members:
            if address not in self.servers or self.servers[address].is_replica:
                self.discovered(address)
        self.check_role(server, status, now)
        if not server.leads and self.choose("primary") is not None:
            return []
        self._replicas = _addresses(replication.get("replicas"))[:_REPLICAS_MAX]
        self._add_replicas()
        gone = [each for each in self.servers.values() if each.is_replica and each.address not in self._replicas]
        for each in gone:
            del self.servers[each.address]
        return gone

    def check_role(self, server: Server, status: object, now: float) -> None:
        """Stops using a node as the leader if its STATUS response shows that it was deposed."""
        if server.leads and str(map_of(status).get("role_in_cluster", "leader")) not in LEADING:
            self.refused(server, None, now)

    def wants(self, preference: str) -> None:
        """Notes the preference of an operation that is looking for a node."""
        if preference != "primary" and not self._uses_replicas and not self.options.direct_connection:
            self._uses_replicas = True
            self._add_replicas()

    def _add_replicas(self) -> None:
        for address in self._replicas if self._uses_replicas else ():
            if address not in self.servers:
                self.servers[address] = Server(address, is_seed=False, is_replica=True)

    def poll_soon(self) -> None:
        """A response suggests that the leader is about to change."""
        self._polled_at = -REFRESH_SECONDS

    # Decisions

    def choose(self, preference: str) -> Server | None:
        """`preference` is a read preference, or the `host:port` of the only node that will do."""
        if not self.identity.is_settled:
            return None
        ready = [each for each in self.servers.values() if each.is_ready]
        leader = max((each for each in ready if each.leads), key=lambda each: each.info.epoch if each.info else 0, default=None)
        if preference == "primary":
            return leader
        if ":" in preference:
            return next((each for each in ready if text_of(each.address) == preference), None)
        if preference == "primaryPreferred":
            return leader or self._nearest(ready)
        if preference == "nearest":
            return self._nearest(ready)
        followers = [each for each in ready if not each.leads]
        if leader is not None and leader.info is not None and leader.info.role == "single":
            followers.append(leader)
        return self._nearest(followers) or (leader if preference == "secondaryPreferred" else None)

    def other_than(self, asked: set[Address]) -> Server | None:
        """Any other known node, a ready one first. It works on copies, and so needs no lock."""
        known = [*self.servers.copy().values(), *(Server(each, is_seed=False, is_replica=True) for each in self._replicas)]
        return max((each for each in known if each.address not in asked), key=lambda each: each.is_ready, default=None)

    def _window(self, servers: list[Server]) -> float:
        return min((each.round_trip for each in servers if each.round_trip), default=0.0) + self.options.local_threshold_ms / 1000

    def _nearest(self, candidates: list[Server]) -> Server | None:
        if not candidates:
            return None
        limit = self._window(candidates)
        near = [each for each in candidates if each.round_trip <= limit]
        if len(near) == 1:
            return near[0]
        return min(self._rng.sample(near, 2), key=lambda each: each.in_flight)

    def to_look_at(self, now: float, nobody_serves: bool) -> list[Server]:
        """The nodes other than replicas to connect to now: all that are not ready and whose pause is over.

        If no node is suitable, also the ready nodes with another role, because roles can change at any time.
        """

        def is_due(server: Server) -> bool:
            if server.is_connecting or server.is_replica:
                return False
            return nobody_serves and now - server.looked_at > _STUCK_SECONDS if server.is_ready else server.retry_at <= now

        return [each for each in self.servers.values() if is_due(each)]

    def to_refresh(self, now: float) -> list[Server]:
        """The nodes to connect to in the background: those with old information, and unconnected ones that could serve reads."""
        if len(self.servers) < 2:
            return []

        def is_due(server: Server) -> bool:
            if server.is_ready:
                return now - server.looked_at > REFRESH_SECONDS
            return self._uses_replicas and server.retry_at <= now and not server.is_login_refused

        return [each for each in self.servers.values() if not each.is_connecting and is_due(each)]

    def to_poll(self, now: float) -> list[Server]:
        """The nodes to ask for the member list now: a ready one, or else all that can be tried.

        A refused login is not repeated in the background, because nodes count failed logins.
        """
        if len(self._members) > 1 and now - self._polled_at < (_IN_USE_SECONDS if self.is_in_use else REFRESH_SECONDS):
            return []
        self._polled_at, self.is_in_use = now, False
        ready = self.choose("primaryPreferred")
        return [ready] if ready is not None else [each for each in self.to_look_at(now, False) if not each.is_login_refused]

    def to_ask_instead(self, silent: Server, now: float) -> list[Server]:
        """The nodes to ask for the leader, while this one sends nothing."""
        return [
            each
            for each in self.servers.values()
            if each is not silent and not each.is_connecting and each.retry_at <= now and now - each.looked_at >= SILENT_SECONDS
            if not each.is_replica
        ]

    def is_replaced(self, server: Server) -> bool:
        """Whether another node leads with a newer epoch."""
        leader = self.choose("primary")
        if leader is None or leader.info is None or server.info is None or server.info.role not in LEADING:
            return False
        return leader.info.epoch > server.info.epoch

    def next_attempt(self, now: float) -> float:
        """The seconds until the next node can be tried."""
        idle = [each for each in self.servers.values() if not each.is_connecting]
        waiting = [_STUCK_SECONDS if each.is_ready or each.is_replica else each.retry_at - now for each in idle]
        return max(0.0, min(waiting, default=_BACKOFF_MAX))

    def is_any_ready(self) -> bool:
        return any(each.is_ready for each in self.servers.values())

    def is_preferred_missing(self, preference: str, now: float) -> bool:
        """Whether a node that has not responded yet may be a better one.

        All reads together wait `PREFERENCE_SECONDS` for a node, however long it takes to connect.
        """
        if preference == "primary" or ":" in preference or len(self.servers) < 2:
            return False
        untried = [each for each in self.servers.values() if each.failures == 0 and each.info is None and not each.is_replica]
        for each in untried:
            each.awaited_at = each.awaited_at or now
        return any(now - each.awaited_at < PREFERENCE_SECONDS for each in untried)

    def explain(self, preference: str, seconds: float) -> ServerSelectionError:
        hosts = {text_of(s.address): s.last_error or f"ready as {s.info.role if s.info else '?'}" for s in self.servers.values()}
        told = self.identity.conflict or "; ".join(f"{host}: {why}" for host, why in hosts.items())
        return ServerSelectionError(f"no {preference} node could be used within {seconds:.1f} s: {told}", hosts)
