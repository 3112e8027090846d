"""`NexaSaver`: LangGraph's checkpointer interface over the operations of `_threads`."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from functools import partial
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import BaseCheckpointSaver, ChannelVersions, Checkpoint, CheckpointMetadata, CheckpointTuple
from langgraph.checkpoint.serde.base import SerializerProtocol

from .. import AsyncNexaClient, NexaClient
from . import _records, _threads
from ._session import Executor, Operation, Session


class NexaSaver(BaseCheckpointSaver[int]):
    """Stores the checkpoints of any number of threads in one collection.

    A checkpoint becomes visible together with its channel values, whatever their size. Reads go to
    the leader. The caller closes the client.
    """

    def __init__(self, client: NexaClient | AsyncNexaClient, collection: str = "checkpoints", *, serde: SerializerProtocol | None = None):
        super().__init__(serde=serde)
        self._executor = Executor(client, collection, reads_leader=True)
        self._has_indexes = False

    def _indexed(self, operation: Operation[None]) -> Operation[None]:
        """Creates the indexes before this saver's first write. Concurrent callers may all do so."""

        async def run(session: Session) -> None:
            if not self._has_indexes:
                await _threads.create_indexes(session)
                self._has_indexes = True
            await operation(session)

        return run

    def _write(self, change: _records.Change) -> Operation[None]:
        return self._indexed(partial(_threads.write, change=change))

    # Reading

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        stored = self._executor.run(_threads.read(config))
        return None if stored is None else _records.checkpoint_tuple(self.serde, stored)

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        stored = await self._executor.arun(_threads.read(config))
        return None if stored is None else _records.checkpoint_tuple(self.serde, stored)

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        """Newest first. Each entry of `filter` must equal that of the metadata."""
        listing, count = _listing(config, filter, before, limit), 0
        while count != limit and (stored := self._executor.run(listing.next)):
            if _records.matches(found := _records.checkpoint_tuple(self.serde, stored), filter):
                count += 1
                yield found

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        listing, count = _listing(config, filter, before, limit), 0
        while count != limit and (stored := await self._executor.arun(listing.next)):
            if _records.matches(found := _records.checkpoint_tuple(self.serde, stored), filter):
                count += 1
                yield found

    # Writing. A checkpoint is stored with all of its values, so `new_versions` adds nothing.

    def put(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata, new_versions: ChannelVersions
    ) -> RunnableConfig:
        self._executor.run(self._write(_records.checkpoint_change(self.serde, config, checkpoint, metadata)))
        return _stored_config(config, checkpoint)

    async def aput(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata, new_versions: ChannelVersions
    ) -> RunnableConfig:
        await self._executor.arun(self._write(_records.checkpoint_change(self.serde, config, checkpoint, metadata)))
        return _stored_config(config, checkpoint)

    def put_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        self._executor.run(self._write(_records.writes_change(self.serde, config, writes, task_id, task_path)))

    async def aput_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        await self._executor.arun(self._write(_records.writes_change(self.serde, config, writes, task_id, task_path)))

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        """Raises ValueError if the target has checkpoints that the source lacks."""
        self._executor.run(self._indexed(_threads.copy(source_thread_id, target_thread_id)))

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await self._executor.arun(self._indexed(_threads.copy(source_thread_id, target_thread_id)))

    # Deleting

    def delete_thread(self, thread_id: str) -> None:
        self.prune([thread_id], strategy="delete")

    async def adelete_thread(self, thread_id: str) -> None:
        await self.aprune([thread_id], strategy="delete")

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        """Raises ValueError, and deletes nothing, if a `DeltaChannel` of a later run needs one of these."""
        self._executor.run(_threads.delete_runs(run_ids))

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await self._executor.arun(_threads.delete_runs(run_ids))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        """`keep_latest` also keeps the ancestors from which a `DeltaChannel` is rebuilt."""
        self._executor.run(_threads.prune(thread_ids, strategy))

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await self._executor.arun(_threads.prune(thread_ids, strategy))


def _stored_config(config: RunnableConfig, checkpoint: Checkpoint) -> RunnableConfig:
    keys, namespace, _ = _records.locate(config)
    return _records.config_of(keys.thread_id, namespace, checkpoint["id"])


def _listing(
    config: RunnableConfig | None, filter: dict[str, Any] | None, before: RunnableConfig | None, limit: int | None
) -> _threads.Listing:
    if limit is not None and (not isinstance(limit, int) or limit < 0):
        raise ValueError(f"limit must be None or an integer from 0, not {limit!r}")
    return _threads.Listing(*_records.history_query(config, filter, before))
