"""`NexaVectorStore`: LangChain's interface over the operations of `_documents`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from langchain_core.callbacks import AsyncCallbackManagerForRetrieverRun, CallbackManagerForRetrieverRun
from langchain_core.documents import Document
from langchain_core.embeddings import Embeddings
from langchain_core.vectorstores import VectorStore, VectorStoreRetriever

from .. import AsyncNexaClient, NexaClient
from ..types import Filter
from . import _documents
from ._documents import Scored, Search
from ._ranking import relevance
from ._session import Executor, batched

if TYPE_CHECKING:
    from typing_extensions import Self

_BATCH_SIZE = 500


def _unscored(results: Scored) -> list[Document]:
    return [document for document, _ in results]


class NexaVectorStore(VectorStore):
    """Documents and their embeddings in one collection, whose indexes the first write creates.

    `language` is that of the text index, which only hybrid search needs; None creates no such
    index. Every search takes `filter`, `effort` and `exact`. The caller closes the client.
    """

    def __init__(
        self,
        client: NexaClient | AsyncNexaClient,
        embedding: Embeddings,
        collection: str = "langchain",
        *,
        metric: Literal["cosine", "dot", "l2"] = "cosine",
        language: str | None = "english",
    ):
        if metric not in ("cosine", "dot", "l2"):
            raise ValueError(f"metric must be 'cosine', 'dot' or 'l2', not {metric!r}")
        self._executor = Executor(client, collection)
        self._embedding, self._metric, self._language = embedding, metric, language

    @property
    def embeddings(self) -> Embeddings:
        return self._embedding

    @classmethod
    def from_texts(
        cls,
        texts: list[str],
        embedding: Embeddings,
        metadatas: list[dict[str, Any]] | None = None,
        *,
        ids: list[str] | None = None,
        **kwargs: Any,
    ) -> Self:
        """Takes `batch_size` and the arguments of the constructor, of which `client` is required."""
        batch_size = kwargs.pop("batch_size", _BATCH_SIZE)
        store = cls(embedding=embedding, **kwargs)
        store.add_texts(texts, metadatas, ids=ids, batch_size=batch_size)
        return store

    @classmethod
    async def afrom_texts(
        cls,
        texts: list[str],
        embedding: Embeddings,
        metadatas: list[dict[str, Any]] | None = None,
        *,
        ids: list[str] | None = None,
        **kwargs: Any,
    ) -> Self:
        batch_size = kwargs.pop("batch_size", _BATCH_SIZE)
        store = cls(embedding=embedding, **kwargs)
        await store.aadd_texts(texts, metadatas, ids=ids, batch_size=batch_size)
        return store

    # Documents

    def add_documents(
        self, documents: list[Document], ids: Sequence[str | None] | None = None, *, batch_size: int = _BATCH_SIZE, **kwargs: Any
    ) -> list[str]:
        """Embeds and stores `batch_size` documents at a time, replacing those with the same ids."""
        _documents.reject(kwargs)
        keyed = _documents.with_ids(documents, ids, batch_size)
        for batch in batched(keyed, batch_size):
            embeddings = self._embedding.embed_documents([each.page_content for _, each in batch])
            self._executor.run(_documents.add(batch, embeddings, self._metric, self._language))
        return [key for key, _ in keyed]

    async def aadd_documents(
        self, documents: list[Document], ids: Sequence[str | None] | None = None, *, batch_size: int = _BATCH_SIZE, **kwargs: Any
    ) -> list[str]:
        _documents.reject(kwargs)
        keyed = _documents.with_ids(documents, ids, batch_size)
        for batch in batched(keyed, batch_size):
            embeddings = await self._embedding.aembed_documents([each.page_content for _, each in batch])
            await self._executor.arun(_documents.add(batch, embeddings, self._metric, self._language))
        return [key for key, _ in keyed]

    # The inherited `add_texts` drops the texts for which `ids` is too short.
    def add_texts(
        self, texts: Iterable[str], metadatas: list[dict[str, Any]] | None = None, *, ids: list[str] | None = None, **kwargs: Any
    ) -> list[str]:
        return self.add_documents(_documents.of_texts(texts, metadatas), ids=ids, **kwargs)

    async def aadd_texts(
        self, texts: Iterable[str], metadatas: list[dict[str, Any]] | None = None, *, ids: list[str] | None = None, **kwargs: Any
    ) -> list[str]:
        return await self.aadd_documents(_documents.of_texts(texts, metadatas), ids=ids, **kwargs)

    def get_by_ids(self, ids: Sequence[str], /) -> list[Document]:
        """The documents that exist, in the order of `ids`."""
        return self._executor.run(_documents.get(ids))

    async def aget_by_ids(self, ids: Sequence[str], /) -> list[Document]:
        return await self._executor.arun(_documents.get(ids))

    def delete(self, ids: list[str] | None = None, *, filter: Filter | None = None, **kwargs: Any) -> bool:
        """Deletes the documents that are among `ids` and match `filter`. One of the two is required."""
        _documents.reject(kwargs)
        return self._executor.run(_documents.delete(ids, filter))

    async def adelete(self, ids: list[str] | None = None, *, filter: Filter | None = None, **kwargs: Any) -> bool:
        _documents.reject(kwargs)
        return await self._executor.arun(_documents.delete(ids, filter))

    # Similarity search

    def _search(self, search: Search, query: str) -> Scored:
        return self._executor.run(search(self._embedding.embed_query(query)))

    async def _asearch(self, search: Search, query: str) -> Scored:
        return await self._executor.arun(search(await self._embedding.aembed_query(query)))

    def _select_relevance_score_fn(self) -> Callable[[float], float]:
        return partial(relevance, self._metric)

    def similarity_search_with_score(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> Scored:
        """A higher score is nearer: the cosine similarity, the dot product or the negated distance."""
        return self._search(_documents.similarity_search(self._metric, k, filter, **kwargs), query)

    async def asimilarity_search_with_score(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> Scored:
        return await self._asearch(_documents.similarity_search(self._metric, k, filter, **kwargs), query)

    def similarity_search(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> list[Document]:
        return _unscored(self.similarity_search_with_score(query, k, filter, **kwargs))

    async def asimilarity_search(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> list[Document]:
        return _unscored(await self.asimilarity_search_with_score(query, k, filter, **kwargs))

    def similarity_search_by_vector(self, embedding: list[float], k: int = 4, filter: Filter | None = None, **kwargs: Any) -> list[Document]:
        return _unscored(self._executor.run(_documents.similarity_search(self._metric, k, filter, **kwargs)(embedding)))

    async def asimilarity_search_by_vector(
        self, embedding: list[float], k: int = 4, filter: Filter | None = None, **kwargs: Any
    ) -> list[Document]:
        return _unscored(await self._executor.arun(_documents.similarity_search(self._metric, k, filter, **kwargs)(embedding)))

    # Maximal marginal relevance

    def max_marginal_relevance_search(
        self, query: str, k: int = 4, fetch_k: int = 20, lambda_mult: float = 0.5, **kwargs: Any
    ) -> list[Document]:
        return _unscored(self._search(_documents.mmr_search(self._metric, k, fetch_k, lambda_mult, **kwargs), query))

    async def amax_marginal_relevance_search(
        self, query: str, k: int = 4, fetch_k: int = 20, lambda_mult: float = 0.5, **kwargs: Any
    ) -> list[Document]:
        return _unscored(await self._asearch(_documents.mmr_search(self._metric, k, fetch_k, lambda_mult, **kwargs), query))

    def max_marginal_relevance_search_by_vector(
        self, embedding: list[float], k: int = 4, fetch_k: int = 20, lambda_mult: float = 0.5, **kwargs: Any
    ) -> list[Document]:
        return _unscored(self._executor.run(_documents.mmr_search(self._metric, k, fetch_k, lambda_mult, **kwargs)(embedding)))

    async def amax_marginal_relevance_search_by_vector(
        self, embedding: list[float], k: int = 4, fetch_k: int = 20, lambda_mult: float = 0.5, **kwargs: Any
    ) -> list[Document]:
        return _unscored(await self._executor.arun(_documents.mmr_search(self._metric, k, fetch_k, lambda_mult, **kwargs)(embedding)))

    # Hybrid search

    def hybrid_search_with_score(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> Scored:
        """Fuses a text and a vector search. Also takes `match`, `weights`, `candidates` and `rank_constant`."""
        return self._search(_documents.hybrid_search(self._metric, query, k, filter, **kwargs), query)

    async def ahybrid_search_with_score(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> Scored:
        return await self._asearch(_documents.hybrid_search(self._metric, query, k, filter, **kwargs), query)

    def hybrid_search(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> list[Document]:
        return _unscored(self.hybrid_search_with_score(query, k, filter, **kwargs))

    async def ahybrid_search(self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any) -> list[Document]:
        return _unscored(await self.ahybrid_search_with_score(query, k, filter, **kwargs))

    def search(self, query: str, search_type: str, **kwargs: Any) -> list[Document]:
        return self.hybrid_search(query, **kwargs) if search_type == "hybrid" else super().search(query, search_type, **kwargs)

    async def asearch(self, query: str, search_type: str, **kwargs: Any) -> list[Document]:
        return await (self.ahybrid_search(query, **kwargs) if search_type == "hybrid" else super().asearch(query, search_type, **kwargs))

    def as_retriever(self, **kwargs: Any) -> VectorStoreRetriever:
        """Also takes `search_type="hybrid"`. Options of the search belong in `search_kwargs`."""
        _documents.reject({name: value for name, value in kwargs.items() if name not in _Retriever.model_fields})
        tags = kwargs.pop("tags", None) or self._get_retriever_tags()
        return _Retriever(vectorstore=self, tags=tags, **kwargs)


class _Retriever(VectorStoreRetriever):
    allowed_search_types: ClassVar[Collection[str]] = (*VectorStoreRetriever.allowed_search_types, "hybrid")

    def _get_relevant_documents(self, query: str, *, run_manager: CallbackManagerForRetrieverRun, **kwargs: Any) -> list[Document]:
        return self.vectorstore.search(query, self.search_type, **(self.search_kwargs | kwargs))

    async def _aget_relevant_documents(self, query: str, *, run_manager: AsyncCallbackManagerForRetrieverRun, **kwargs: Any) -> list[Document]:
        return await self.vectorstore.asearch(query, self.search_type, **(self.search_kwargs | kwargs))
