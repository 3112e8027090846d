"""`AsyncChannels`: the methods of a collection for its ingest channels."""

from __future__ import annotations

from typing import TypeVar

from .._core import requests
from .._core.arguments import checked_name
from .._core.calls import Call
from .._core.channels import Batch, ChannelBatcher, Progress, check_limits, counter
from .._core.engine import clock
from .channel_pipeline import Pipeline
from .channel_writer import AsyncChannelWriter
from .collection_base import AsyncCollectionBase

T = TypeVar("T")


class AsyncChannels(AsyncCollectionBase[T]):
    async def channel(
        self,
        name: str,
        *,
        dead_letters: str | None = None,
        batch_size: int = 1000,
        batch_bytes: int = 1 << 20,
        batch_ms: int = 50,
        in_flight: int = 4,
    ) -> AsyncChannelWriter[T]:
        """Opens an ingest channel, fences its previous writer, and returns a writer with the committed `offset`.

        A record with a rejected item goes to the collection `dead_letters` as a whole; without it,
        its batch fails. A batch is sent when it has enough items or bytes, or after `batch_ms`. Up to
        `in_flight` batches are pipelined.
        """
        check_limits(batch_size, batch_bytes, batch_ms, in_flight)
        if dead_letters is not None:
            checked_name("dead_letters", dead_letters)
        call = self._call(requests.open_channel({"name": checked_name("channel", name)}))
        opened = await self._result(call)
        owner = counter(opened, "owner")
        max_frame = (await self._runner._connection(call, clock())).link.request_max

        def build(sequence: int, batch: Batch) -> Call:
            kind, _, options, _ = requests.channel_write(
                {"name": name, "owner": owner, "sequence": sequence, "source_offset": batch.offset, "dead_letters": dead_letters}
            )
            return self._call((kind, tuple(batch.arrays.values()), options, tuple(batch.arrays)))

        batcher = ChannelBatcher(batch_size, batch_bytes, batch_ms / 1000, max_frame, has_dead_letters=dead_letters is not None)
        pipeline = Pipeline(self._runner, Progress.of(opened), build, in_flight, self._timeout_ms)
        return AsyncChannelWriter(name, self.name, self._shape, batcher, pipeline, has_dead_letters=dead_letters is not None)
