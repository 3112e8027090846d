"""The operations of the vector store on documents `{_id, text, metadata, vector}`.

Each function checks its arguments before anything is embedded or sent. The field `vector` is the
one whose dimensions the node enforces even without an index.
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal

from langchain_core.documents import Document

from .. import NotFoundError, TooLargeError, Vector
from ..options import Effort
from ..types import Filter
from ._filters import escaped_fields, translate
from ._ranking import diverse
from ._session import Operation, Session, batched

Scored = list[tuple[Document, float]]
#: A search that lacks only the embedding of its query.
Search = Callable[[Sequence[float]], Operation[Scored]]

#: The node would reduce a larger limit without an error.
_RESULTS_MAX = 10_000
_IDS_PER_REQUEST = 10_000


def reject(unknown: Mapping[str, Any]) -> None:
    if unknown:
        raise TypeError(f"unexpected keyword argument {', '.join(map(repr, unknown))}")


def _check_count(name: str, count: object) -> None:
    if not isinstance(count, int) or not 0 <= count <= _RESULTS_MAX:
        raise ValueError(f"{name} must be an integer from 0 to {_RESULTS_MAX}, not {count!r}")


def _strings(name: str, values: Iterable[str]) -> list[str]:
    if isinstance(values, str):
        raise TypeError(f"{name} must be a list of strings, not one string")
    strings = list(values)
    for each in strings:
        if not isinstance(each, str):
            raise TypeError(f"{name} must be strings, not {type(each).__name__}")
    return strings


def _document(stored: Mapping[str, Any]) -> Document:
    return Document(id=stored["_id"], page_content=stored["text"], metadata=stored.get("metadata", {}))


def of_texts(texts: Iterable[str], metadatas: Sequence[dict[str, Any]] | None) -> list[Document]:
    contents = _strings("texts", texts)
    if metadatas and len(metadatas) != len(contents):
        raise ValueError(f"got {len(metadatas)} metadatas for {len(contents)} texts")
    return [Document(text, metadata=metadatas[position] if metadatas else {}) for position, text in enumerate(contents)]


def with_ids(documents: Iterable[Document], ids: Sequence[str | None] | None, batch_size: int) -> list[tuple[str, Document]]:
    given = list(documents)
    if batch_size < 1:
        raise ValueError(f"batch_size must be positive, not {batch_size}")
    if isinstance(ids, str):
        raise TypeError("ids must be a list of strings, not one string")
    if ids is not None and len(ids) != len(given):
        raise ValueError(f"got {len(ids)} ids for {len(given)} documents")
    chosen = (each.id if key is None else key for key, each in zip(ids or [None] * len(given), given, strict=True))
    return list(zip(_strings("ids", (str(uuid.uuid4()) if key is None else key for key in chosen)), given, strict=True))


def add(batch: Sequence[tuple[str, Document]], embeddings: Sequence[Sequence[float]], metric: str, language: str | None) -> Operation[None]:
    if len(embeddings) != len(batch):
        raise ValueError(f"the embedding model returned {len(embeddings)} vectors for {len(batch)} texts")
    dimensions = {len(each) for each in embeddings}
    if len(dimensions) > 1 or 0 in dimensions:
        raise ValueError(f"the embedding model returned vectors of {sorted(dimensions)} dimensions")
    puts: list[dict[str, Any]] = []
    for (key, document), embedding in zip(batch, embeddings, strict=True):
        data = {"text": document.page_content, "metadata": document.metadata, "vector": Vector(embedding)}
        escaped = escaped_fields(document.metadata)
        puts.append({"op": "put", "key": key, "data": {**data, "escaped": escaped} if escaped else data})

    async def run(session: Session) -> None:
        await _create_indexes(session, metric, len(embeddings[0]), language)
        await _write(session, puts)

    return run


async def _create_indexes(session: Session, metric: str, dimensions: int, language: str | None) -> None:
    """Asks for every batch, because the collection may have been dropped since the last."""
    indexes: list[dict[str, Any]]
    try:
        indexes = await session.wait(session.collection.list_indexes())
    except NotFoundError:
        indexes = []
    if not any(each["keys"][0][0] == "vector" and each.get("vector", {}).get("metric") == metric for each in indexes):
        options = {"metric": metric, "dimensions": dimensions}
        await session.wait(session.collection.create_index("vector", name=f"vector_{metric}", vector=options, wait=False))
    if language is not None and not any(each.get("text", {}).get("language") == language and each["state"] == "ready" for each in indexes):
        await session.wait(session.collection.create_index("text", text={"language": language}))


async def _write(session: Session, puts: Sequence[dict[str, Any]]) -> None:
    """Halves a batch that exceeds a frame or a log record. A refused batch has written nothing."""
    try:
        return await session.write(puts)
    except TooLargeError:
        if len(puts) == 1:
            raise
    for half in batched(puts, (len(puts) + 1) // 2):
        await _write(session, half)


def get(ids: Sequence[str]) -> Operation[list[Document]]:
    keys = list(dict.fromkeys(_strings("ids", ids)))

    async def run(session: Session) -> list[Document]:
        found: dict[str, Document] = {}
        for some in batched(keys, _IDS_PER_REQUEST):
            found |= {each["_id"]: _document(each) for each in await session.find({"_id": {"$in": some}}, projection=["text", "metadata"])}
        return [found[key] for key in keys if key in found]

    return run


def delete(ids: Sequence[str] | None, filter: Filter | None) -> Operation[bool]:
    if ids is None and filter is None:
        raise ValueError("specify ids or filter; filter={} deletes all documents")
    matching = translate(filter)
    filters = [matching] if ids is None else [{**matching, "_id": {"$in": some}} for some in batched(_strings("ids", ids), _IDS_PER_REQUEST)]

    async def run(session: Session) -> bool:
        for each in filters:
            await session.wait(session.collection.delete_many(each))
        return True

    return run


def similarity_search(metric: str, k: int, filter: Filter | None, *, effort: Effort | None = None, exact: bool = False) -> Search:
    _check_count("k", k)
    options = {"filters": translate(filter) or None, "metric": metric, "effort": effort, "exact": exact}

    async def run(session: Session, embedding: Sequence[float]) -> Scored:
        hits = await session.wait(session.collection.vector_search(embedding, k, **options))
        return [(_document(hit.document), hit.score) for hit in hits]

    return lambda embedding: lambda session: run(session, embedding)


def mmr_search(
    metric: str, k: int, fetch_k: int, lambda_mult: float, *, filter: Filter | None = None, effort: Effort | None = None, exact: bool = False
) -> Search:
    _check_count("k", k)
    _check_count("fetch_k", fetch_k)
    if not 0 <= lambda_mult <= 1:
        raise ValueError(f"lambda_mult must be from 0 to 1, not {lambda_mult}")
    options = {"filters": translate(filter) or None, "metric": metric, "effort": effort, "exact": exact}

    async def run(session: Session, embedding: Sequence[float]) -> Scored:
        hits = await session.wait(session.collection.vector_search(embedding, max(k, fetch_k), **options))
        chosen = diverse(embedding, (Vector(hit.document["vector"]) for hit in hits), k, lambda_mult)
        return [(_document(hits[position].document), hits[position].score) for position in chosen]

    return lambda embedding: lambda session: run(session, embedding)


def hybrid_search(
    metric: str,
    query: str,
    k: int,
    filter: Filter | None,
    *,
    effort: Effort | None = None,
    exact: bool = False,
    match: Literal["any", "all"] | None = None,
    weights: Mapping[str, float] | None = None,
    candidates: int | None = None,
    rank_constant: int | None = None,
) -> Search:
    _check_count("k", k)
    options = {"filters": translate(filter) or None, "metric": metric, "effort": effort, "exact": exact, "projection": ["text", "metadata"]}
    fusion = {"match": match, "weights": weights, "candidates": candidates, "rank_constant": rank_constant}

    async def run(session: Session, embedding: Sequence[float]) -> Scored:
        search = partial(session.collection.hybrid_search, query, embedding, k, **options, **fusion)
        try:
            hits = await session.wait(search())
        except NotFoundError:
            # The text index comes with the first document, which may have been written just now.
            hits = await session.wait(search()) if await session.find({}, limit=1, projection=["_id"]) else ()
        return [(_document(hit.document), hit.score) for hit in hits]

    return lambda embedding: lambda session: run(session, embedding)
