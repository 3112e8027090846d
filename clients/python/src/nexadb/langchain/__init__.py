"""A LangChain vector store and a LangGraph checkpointer. See clients/python/docs/langchain.md.

>>> store = NexaVectorStore(client, embeddings)
>>> graph = builder.compile(checkpointer=NexaSaver(client))
"""

from .._frames import require

require("langchain_core", "langchain")
require("langgraph.checkpoint.base", "langchain")

from .saver import NexaSaver  # noqa: E402
from .vector_store import NexaVectorStore  # noqa: E402

__all__ = ["NexaSaver", "NexaVectorStore"]
