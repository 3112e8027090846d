"""Private nodes and clusters that end with the process that started them.

>>> with start_node() as node, NexaClient(node.url) as db:
...     db.create("users", {"name": "Anna"})
"""

from ._cluster import LocalCluster, start_cluster
from ._command import LocalNodeError, find_binary
from ._node import LocalNode, start_node

__all__ = ["LocalCluster", "LocalNode", "LocalNodeError", "find_binary", "start_cluster", "start_node"]
