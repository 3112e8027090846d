"""A sink that pauses midway through a task or a commit, and the two queries that the tests interrupt.

As a program, it is a driver of these queries: gated_stream.py URL DIRECTORY PARTITIONS
"""

import os
import sys
import time
from pathlib import Path

from pyspark import TaskContext
from pyspark.sql import SparkSession

from nexadb.spark import NexaDataSource
from nexadb.spark.options import StreamWriteOptions
from nexadb.spark.stream_writer import StreamWriter


class GatedStreamWriter(StreamWriter):
    """While the directory `gates/STEP-MICROBATCH` exists, that step leaves its process id there and waits."""

    gates: Path

    def write(self, iterator):
        return super().write(self._paused(iterator, f"task-{TaskContext.get().getLocalProperty('streaming.sql.batchId')}", 2))

    def _copy(self, batches, channel, offset):
        super()._copy(self._paused(batches, f"commit-{offset.micro_batch}", 6), channel, offset)

    def _paused(self, values, name, count):
        gate, deadline = self.gates / name, time.monotonic() + 600
        for number, each in enumerate(values, 1):
            yield each
            if number == count and gate.exists():
                (self.gates / f"{name}.{os.getpid()}").touch()
                while gate.exists():
                    assert time.monotonic() < deadline, "the gate stayed closed"
                    time.sleep(0.05)


class GatedSink(NexaDataSource):
    @classmethod
    def name(cls):
        return "gated_sink"

    def streamWriter(self, schema, overwrite):
        options = dict(self.options)
        gates = Path(options.pop("gates"))
        writer = GatedStreamWriter(StreamWriteOptions.parse(options), schema)
        writer.gates = gates
        return writer


def start_queries(spark, url, directory, partitions):
    """Each file of `input` is a micro-batch, whose rows go to `events` and are added to `totals`."""
    spark.dataSource.register(GatedSink)
    rows = spark.readStream.schema("user string, n long").option("maxFilesPerTrigger", 1).json(f"{directory}/input").repartition(partitions)
    return [
        rows.writeStream.format("gated_sink")
        .options(url=url, gates=f"{directory}/gates", checkpointLocation=f"{directory}/{collection}", batchSize=50, **options)
        .trigger(availableNow=True)
        .start(collection)
        for collection, options in (("events", {}), ("totals", {"key": "user", "increment": "n"}))
    ]


if __name__ == "__main__":
    # Under its own name, the module is imported by the workers instead of being pickled.
    from gated_stream import start_queries

    for query in start_queries(SparkSession.builder.getOrCreate(), sys.argv[1], sys.argv[2], int(sys.argv[3])):
        query.awaitTermination()
