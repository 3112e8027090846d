"""The data source with writers that pause midway, so that a test can inject faults at a known point."""

import os
import time
from pathlib import Path

from nexadb.spark import NexaDataSource
from nexadb.spark.options import WriteOptions
from nexadb.spark.writer import Writer


class GatedWriter(Writer):
    """After `row_count` rows, a task leaves its process id in `gate` and waits for the file `open`."""

    gate: Path
    row_count: int

    def write(self, iterator):
        return super().write(self._paused(iterator))

    def _paused(self, batches):
        count, deadline = 0, time.monotonic() + 600
        for batch in batches:
            yield batch
            count += batch.num_rows
            while count >= self.row_count and not (self.gate / "open").exists():
                (self.gate / str(os.getpid())).touch()
                assert time.monotonic() < deadline, "the gate stayed closed"
                time.sleep(0.05)


class GatedSource(NexaDataSource):
    @classmethod
    def name(cls):
        return "gated"

    def writer(self, schema, overwrite):
        gate, row_count = Path(self.options.pop("gate")), int(self.options.pop("gateRows"))
        writer = GatedWriter(WriteOptions.parse(self.options), schema)
        writer.gate, writer.row_count = gate, row_count
        return writer
