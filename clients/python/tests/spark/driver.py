"""Calls the data source in the order in which Spark does, without a JVM."""

import os
import pickle
import time
import uuid

import pyarrow as pa
import pytest
from pyspark.sql.datasource import CaseInsensitiveDict
from pyspark.sql.types import StructField, StructType

from nexadb.spark import NexaDataSource
from nexadb.spark.api import arrow_schema


def restarts_nodes(test):
    """The rig leaves a socket open when a starting node responds that it is not ready."""
    return pytest.mark.filterwarnings("ignore::ResourceWarning")(pytest.mark.usefixtures("leaves_sockets")(test))


class Task:
    """The TaskContext of the tasks of a new action."""

    def __init__(self):
        random = int.from_bytes(os.urandom(8), "big") >> 2
        self.properties = {"spark.sql.execution.query.id": str(uuid.UUID(int=int(time.time() * 1000) << 80 | 7 << 76 | 2 << 62 | random))}

    def getLocalProperty(self, name):
        return self.properties.get(name)


def struct(**fields):
    return StructType([StructField(name, kind) for name, kind in fields.items()])


def shipped(value):
    """Spark serializes the source, readers, writers and partitions between all steps."""
    return pickle.loads(pickle.dumps(value))


def source(options):
    return NexaDataSource(CaseInsensitiveDict({name: str(value) for name, value in options.items()}))


def reader(schema=None, **options):
    created = source(options)
    schema = created.schema() if schema is None else schema
    return shipped(created).reader(schema), schema


def read(schema=None, filters=None, **options):
    planned, schema = reader(schema, **options)
    if filters is not None:
        assert list(planned.pushFilters(filters)) == filters, "Spark must evaluate every filter itself"
    task = Task()
    batches = [batch for each in planned.partitions() for batch in shipped(planned).read_in(task, shipped(each))]
    return pa.Table.from_batches(batches, arrow_schema(schema))


def writer(schema, **options):
    return shipped(source(options).writer(schema, overwrite=False))


def batches(rows, schema):
    return pa.Table.from_pylist(rows, arrow_schema(schema)).to_batches(max_chunksize=70)


def content(document):
    return {name: value for name, value in document.items() if name not in ("_created_at", "_updated_at")}


def sink(schema, **options):
    return shipped(source(options).streamWriter(schema, overwrite=False))


def stream(schema, **options):
    return shipped(source(options)).streamReader(schema)
