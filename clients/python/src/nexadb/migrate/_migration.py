"""The main loop: applies changes, and between their batches copies or verifies one chunk.

Following the stream from the start means that the oplog need not outlast the copy.
"""

from __future__ import annotations

import functools
import time
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import Executor, Future
from dataclasses import replace

from ._catalog import SCRATCH, Definition, Selection, renames
from ._channel import Channel, list_channels
from ._check import Catalog, remove_unsafe_ttls
from ._mirror import Mirror
from ._report import Different, Losses, Stop, counted, say
from ._source import Gone, Source
from ._stream import Stream
from ._target import Target

SENDER_COUNT = 8
_IDLE_SECONDS, _CAUGHT_UP_SECONDS, _CHECKPOINT_SECONDS = 0.2, 2, 1
_CHECKPOINTS_PER_SECOND = 20


class Migration:
    def __init__(self, source: Source, target: Target, senders: Executor, selection: Selection, catalog: Catalog, losses: Losses):
        self._source, self._target, self._senders = source, target, senders
        self._selection, self._catalog, self._losses = selection, catalog, losses
        self.mirrors: dict[bytes, Mirror] = {}
        self.change_count = 0
        self._sending: deque[Future[None]] = deque()
        self._position: int = 0
        #: All events up to this time are applied.
        self._complete: int = 0
        self._written_at = self._changed_at = self._saved_at = time.monotonic()
        self._is_catalog_stale, self._catalog_due = True, 0.0
        self._stream: Stream | None = None
        self._reverifies = False

    @property
    def lag_seconds(self) -> float:
        return time.monotonic() - self._written_at

    @property
    def is_verified(self) -> bool:
        return all(each.checkpoint.phase == "verified" for each in self.mirrors.values())

    def is_quiet_for(self, seconds: float) -> bool:
        """Whether the stream has caught up, and reached a time this long after the last change."""
        return self.lag_seconds < _CAUGHT_UP_SECONDS and self._written_at - self._changed_at >= seconds

    def take_over(self, *, restarts: bool, reverifies: bool) -> bool:
        """Fences any other run, and continues from its checkpoints. Returns whether that had finished.

        With `reverifies`, a comparison counts only while the stream is unbroken: a source that is
        set back to a snapshot changes without an event, but no cursor survives that.
        """
        self._reverifies = reverifies
        while True:
            found = list_channels(self._target, self._selection)
            channels = [Channel(self._target, self._senders, *name, uuid) for name, uuids in found.items() for uuid in uuids]
            # Until it was fenced, the other run may have renamed, dropped or added a collection.
            if {name: set(each) for name, each in list_channels(self._target, self._selection).items()} == {
                name: set(each) for name, each in found.items()
            }:
                break
        is_finished = any(each.opened_at and each.opened_at.phase == "finished" for each in channels)
        for channel in channels:
            if channel.opened_at and len(found[channel.database, channel.name]) == 1 and (is_finished or not restarts):
                self._add(channel, Definition(channel.uuid, channel.database, channel.name))
        self._drop_strays(found)
        self._position = min([self._source.now(is_committed=True), *(each.checkpoint.position for each in self.mirrors.values())])
        for mirror in self.mirrors.values():
            # Events are repeated also for a collection that was ahead, which sets it back.
            mirror.checkpoint = replace(mirror.checkpoint, position=self._position)
            if reverifies:
                mirror.restart_verification()
        return is_finished

    def _drop_strays(self, found: Mapping[tuple[str, str], Mapping[bytes, object]]) -> None:
        """Drops what other runs have created and this one does not continue.

        A channel fences only its own collection, so a run that was taken over may still add one.
        """
        kept = {(each.channel.database, each.channel.name) for each in self.mirrors.values()}
        for name in found.keys() - kept:
            if found[name] or name[1].startswith(SCRATCH):
                self._target.drop(*name)

    def _drop_strays_unless_fenced(self) -> None:
        """The collections of a successor look like strays, so the fence is checked after they are listed."""
        found = list_channels(self._target, self._selection)
        self.save()
        self._drop_strays(found)

    def _add(self, channel: Channel, definition: Definition) -> Mirror:
        self.mirrors[channel.uuid] = Mirror(self._source, self._losses, self._track, channel, definition)
        return self.mirrors[channel.uuid]

    def _track(self, sending: Future[None]) -> None:
        """Bounds the batches in flight, and raises their errors."""
        self._sending.append(sending)
        while self._sending and (self._sending[0].done() or len(self._sending) > 2 * SENDER_COUNT):
            self._sending.popleft().result()

    def step(self) -> None:
        if self._is_catalog_stale and time.monotonic() >= self._catalog_due:
            started = time.monotonic()
            self._reconcile(*self._catalog.read())
            # Frequent DDL gets at most a third of the time.
            self._catalog_due = 3 * time.monotonic() - 2 * started
        copying = next((each for each in self.mirrors.values() if each.checkpoint.phase == "copy"), None)
        busy = copying or next((each for each in self.mirrors.values() if each.can_compare), None)
        if busy is not None:
            self._unless_gone(busy, busy.copy_chunk if copying else busy.compare_chunk)
        self._apply_batch(0 if busy else _IDLE_SECONDS)
        for mirror in list(self.mirrors.values()):
            mirror.settle(self._complete)
        if time.monotonic() - self._saved_at >= max(_CHECKPOINT_SECONDS, len(self.mirrors) / _CHECKPOINTS_PER_SECOND):
            self.save()

    def save(self) -> None:
        """Advances idle collections too, or the oplog would have to reach back to their last write."""
        for mirror in self.mirrors.values():
            mirror.write([], position=self._position)
        while self._sending:
            self._sending.popleft().result()
        self._saved_at = time.monotonic()

    def _apply_batch(self, seconds: float, before_writes: Callable[[], None] = lambda: None) -> None:
        self._stream = self._stream or Stream(self._source, self._selection.databases, self._position)
        if (received := self._stream.next(seconds)) is None:
            return
        batch, written_at = received
        self._source.time = max(self._source.time, batch.position)
        # A failover may have rolled back DDL without an event.
        self._is_catalog_stale |= batch.has_ddl or batch.is_first
        if batch.is_first and self._reverifies:
            for mirror in self.mirrors.values():
                mirror.restart_verification()
        # A collection that is not known yet will be copied from a later state than these events.
        for mirror in [each for uuid, each in self.mirrors.items() if uuid in batch.changes]:
            before_writes()
            changes = batch.changes[mirror.channel.uuid]
            self._unless_gone(mirror, functools.partial(mirror.apply, changes, batch.position))
            self.change_count += len(changes.actions)
            self._changed_at = written_at
        self._position, self._complete = batch.position, batch.position - batch.is_partial
        self._written_at = written_at

    def _unless_gone(self, mirror: Mirror, action: Callable[[], None]) -> None:
        """Its changes are no longer applied, so the collection is dropped even if a rollback should bring it back."""
        try:
            action()
        except Gone:
            self._drop(mirror)
            self._is_catalog_stale = True

    def _drop(self, mirror: Mirror) -> None:
        mirror.flush()
        self._target.drop(mirror.channel.database, mirror.channel.name)
        del self.mirrors[mirror.channel.uuid]
        say(f"dropped {mirror.definition.namespace}, which the source has dropped, replaced or renamed to a name that is not chosen")

    def _reconcile(self, definitions: dict[bytes, Definition], findings: list[str]) -> None:
        """Gives the target the collections of the source."""
        self._losses.in_catalog(findings)
        self._losses.stop_unless_allowed()
        for uuid in self.mirrors.keys() - definitions.keys():
            self._drop(self.mirrors[uuid])
        for uuid, name in renames({uuid: (each.channel.database, each.channel.name) for uuid, each in self.mirrors.items()}, definitions):
            self.mirrors[uuid].flush()
            self.mirrors[uuid].channel.rename(name)
        taken = {
            each: self._target.collections(each) for each in {definitions[uuid].database for uuid in definitions.keys() - self.mirrors.keys()}
        }
        for uuid, definition in definitions.items():
            if uuid not in self.mirrors:
                if definition.name in taken[definition.database]:
                    self._drop_strays_unless_fenced()
                    if definition.name in self._target.collections(definition.database):
                        raise Stop(f"the target already has a collection {definition.namespace}: drop it, or rename it")
                channel = Channel(self._target, self._senders, definition.database, definition.name, uuid)
                self._add(channel, definition).write([], position=self._position)
            mirror = self.mirrors[uuid]
            if mirror.checkpoint.phase != "verified" or not mirror.estimated_count:
                # It is 0 if the collection has been renamed again.
                mirror.estimated_count = self._source.estimated_count(definition) or mirror.estimated_count
            mirror.definition = definition
            mirror.set_schema()
        self._is_catalog_stale = False

    def finish(self) -> str | None:
        """Counts, and builds the constraints. Returns the totals, or None if the source has changed meanwhile."""
        definitions, findings = self._catalog.read()
        self._reconcile(definitions, findings)
        if not self.mirrors:
            raise Stop("the source has no collection under the chosen names that can be carried over")
        if not self.is_verified:
            return None
        self._drop_strays_unless_fenced()
        catalog, change_count = repr(definitions), self.change_count
        counts: list[tuple[int, int]] = []
        difference: Different | None = None
        try:
            for mirror in self.mirrors.values():
                counts.append(mirror.final_count())
                findings += [f"{mirror.definition.namespace}: {counted(counts[-1][1], 'document')} left out"] if counts[-1][1] else []
                findings += mirror.set_schema(is_final=True) + remove_unsafe_ttls(self._source, mirror.definition)
        except Different as error:
            difference = error
        except Gone:
            catalog = ""
        # The results hold only if no write has arrived while they were computed.
        now = self._source.now()
        while self._complete < now and self.change_count == change_count:
            self._apply_batch(_IDLE_SECONDS, self._lift_constraints)
        if self.change_count != change_count or not self.is_verified or repr(self._catalog.read()[0]) != catalog:
            self._lift_constraints()
            self._is_catalog_stale = True
            return None
        if difference is not None:
            raise difference
        self._losses.in_catalog(findings)
        self._losses.stop_unless_allowed()
        for mirror in self.mirrors.values():
            mirror.write([], phase="finished")
        self.save()
        self._release()
        stored, left_out = sum(each for each, _ in counts), sum(each for _, each in counts)
        return f"{counted(stored, 'document')} in {counted(len(counts), 'collection')}" + (f", {left_out:,} left out" if left_out else "")

    def _lift_constraints(self) -> None:
        for mirror in self.mirrors.values():
            mirror.set_schema()

    def complete_finish(self) -> None:
        """After a run that was killed in `_release`. TTLs may have deleted documents, so nothing is compared any more."""
        definitions = self._catalog.read()[0]
        for uuid, mirror in self.mirrors.items():
            mirror.definition = definitions.get(uuid, mirror.definition)
            remove_unsafe_ttls(self._source, mirror.definition)
            mirror.write([], phase="finished")
        self.save()
        self._release()

    def _release(self) -> None:
        """Without their channels, the collections are safe from any later run."""
        for mirror in self.mirrors.values():
            mirror.start_expiry()
        for mirror in self.mirrors.values():
            mirror.channel.release()
