"""A Spark data source for NexaDB collections. See clients/python/docs/spark.md.

>>> spark.dataSource.register(NexaDataSource)
>>> users = spark.read.format("nexadb").option("url", "nexadb://db1,db2,db3").load("users")
"""

from .source import NexaDataSource

__all__ = ["NexaDataSource"]
