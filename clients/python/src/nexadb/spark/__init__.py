"""A Spark data source for NexaDB collections. See clients/python/docs/spark.md.

>>> spark.dataSource.register(NexaDataSource)
>>> users = spark.read.format("nexadb").option("url", "nexadb://db1,db2,db3").load("users")
"""

from .._frames import require

# The modules below would name the extra `arrow` for a missing pyarrow.
require("pyarrow", "spark")

from .source import NexaDataSource  # noqa: E402

__all__ = ["NexaDataSource"]
