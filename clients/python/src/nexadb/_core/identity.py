"""Decides which cluster a client uses: see "Cluster identity" in clients/conformance/README.md.

Does no I/O and gets the time as an argument.
"""

from __future__ import annotations

from collections import Counter

from ..errors import ConnectionError, ServerSelectionError
from ..options import Address, text_of
from .link import ServerInfo

#: How long the other seeds have to respond after the first one.
SEED_WAIT_SECONDS = 1.0
_MISMATCH = "but this client uses cluster"


def reports_mismatch(error: ServerSelectionError) -> bool:
    """Whether a known address leads to another cluster."""
    return _MISMATCH in str(error)


class ClusterIdentity:
    def __init__(self, seeds: tuple[Address, ...], pinned: tuple[str, Address] | None = None):
        self._seeds = frozenset(seeds)
        #: The cluster id, and a node that reported it. Never changes once it is set.
        self.pinned = pinned
        #: Whether nodes may be used.
        self.is_settled = pinned is not None
        #: Describes a tie between clusters; empty if there is none.
        self.conflict = ""
        #: The id in the latest response of each reachable node; empty if it has none.
        self._ids: dict[Address, str] = {}
        self._untried = set(seeds)
        self._deadline = float("inf")

    def record(self, address: Address, info: ServerInfo | None, now: float) -> None:
        """Records the response of a node to CONNECT, or None if connecting failed."""
        if self.pinned is not None:
            return
        self._untried.discard(address)
        if info is None:
            self._ids.pop(address, None)
        else:
            self._ids[address] = info.cluster_id
            self._deadline = min(self._deadline, now + SEED_WAIT_SECONDS)

    def settle(self, now: float) -> bool:
        """Compares the responses so far. Returns whether this call pinned an id."""
        if self.pinned is not None:
            return False
        of_seeds = {address: each for address, each in self._ids.items() if address in self._seeds}
        has_majority = 2 * max(Counter(of_seeds.values()).values(), default=0) > len(self._seeds)
        if not self._ids or (self._untried and not has_majority and now < self._deadline):
            return False
        votes = {address: each for address, each in (of_seeds if any(of_seeds.values()) else self._ids).items() if each}
        counts = Counter(votes.values())
        winners = sorted(each for each, count in counts.items() if count == max(counts.values()))
        self.is_settled, self.conflict = len(winners) < 2, ""
        if len(winners) == 1:
            self.pinned = winners[0], next(address for address, each in votes.items() if each == winners[0])
        elif winners:
            nodes = ", ".join(f"{text_of(address)} is in {each}" for address, each in votes.items())
            self.conflict = f"the seeds belong to different clusters, {' and '.join(winners)} ({nodes})"
        return self.pinned is not None

    def mismatch(self, address: Address, info: ServerInfo) -> ConnectionError | None:
        """The error for a node that is known to be outside the pinned cluster."""
        if self.pinned is None or (info.role != "single" and info.cluster_id in ("", self.pinned[0])):
            return None
        what = "is a standalone node" if info.role == "single" else f"belongs to cluster {info.cluster_id}"
        ours, source = self.pinned
        return ConnectionError(f"{text_of(address)} {what}, {_MISMATCH} {ours}, first seen at {text_of(source)}")
