"""Vectors as embeddings are, with the answers that an exact search gives."""

from typing import NamedTuple

import faiss
import numpy as np

QUERIES, NEAREST, GROUPS = 1000, 10, 10
SEED = 20261224


class Data(NamedTuple):
    vectors: np.ndarray
    queries: np.ndarray

    @property
    def parts(self) -> np.ndarray:
        """For filters: a number below 1,000 for each vector, which has nothing to do with it."""
        return np.arange(len(self.vectors)) * 7_368_787 % 1_000

    def selected(self, below: int | None) -> np.ndarray | None:
        """The numbers of the vectors whose part is below a number; None for no filter."""
        return None if below is None else np.flatnonzero(self.parts < below)

    def truth(self, selected: np.ndarray | None = None) -> np.ndarray:
        """The numbers of the nearest vectors of each query, among `selected` ones."""
        found = faiss.knn(self.queries, self.vectors if selected is None else self.vectors[selected], NEAREST)[1]
        return found if selected is None else selected[found]


def make(count: int, dimensions: int) -> Data:
    """Of length 1, from ten wide groups that overlap, each with a few directions in which its vectors differ most. The queries come from
    the same groups."""
    rng = np.random.default_rng(SEED)
    spread = np.arange(1, dimensions + 1) ** -0.4
    spread = (spread / np.sqrt((spread**2).sum())).astype(np.float32)
    centres = rng.standard_normal((GROUPS, dimensions), dtype=np.float32) / np.sqrt(dimensions, dtype=np.float32)
    bases = [np.linalg.qr(rng.standard_normal((dimensions, dimensions)))[0].astype(np.float32) for _ in range(GROUPS)]
    which = rng.integers(0, GROUPS, count + QUERIES)
    vectors = centres[which]
    for group in range(GROUPS):
        rows = np.flatnonzero(which == group)
        for start in range(0, len(rows), 50_000):
            part = rows[start : start + 50_000]
            vectors[part] += (rng.standard_normal((len(part), dimensions), dtype=np.float32) * spread) @ bases[group]
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    return Data(vectors[:count], vectors[count:])


def read(path: str) -> Data:
    """The rows of a .npy file, made of length 1; some of them, by chance, are the queries instead."""
    vectors = np.random.default_rng(SEED).permutation(np.load(path).astype(np.float32))
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    return Data(vectors[:-QUERIES], vectors[-QUERIES:])


def recall(found: list, truth: np.ndarray) -> float:
    """The share of the true neighbours that were found."""
    return sum(len(set(map(int, one)) & set(map(int, other))) for one, other in zip(found, truth, strict=True)) / truth.size
