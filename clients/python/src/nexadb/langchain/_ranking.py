"""Relevance scores and maximal marginal relevance. Pure functions."""

from __future__ import annotations

import math
import operator
from collections.abc import Iterable, Sequence

#: The product of two float32 unit vectors may exceed 1 by this much.
_ROUNDING = 1e-3


def relevance(metric: str, score: float) -> float:
    """From 0 to 1, except for the dot product of vectors longer than 1, of which LangChain warns."""
    if metric == "l2":
        return 1 / (1 - score)
    return score if score > 1 + _ROUNDING else min(max(score, 0.0), 1.0)


def _unit(vector: Iterable[float]) -> list[float]:
    values = list(vector)
    length = math.hypot(*values) or 1.0
    return [value / length for value in values]


def _dot(left: Sequence[float], right: Sequence[float]) -> float:
    return float(sum(map(operator.mul, left, right)))


def diverse(query: Iterable[float], candidates: Iterable[Iterable[float]], k: int, lambda_mult: float) -> list[int]:
    """The positions of `k` candidates by MMR (Carbonell and Goldstein, 1998), on cosine similarity.

    LangChain's own function needs numpy. This one costs `k` dot products for each candidate.
    """
    target, vectors = _unit(query), [_unit(each) for each in candidates]
    similarity = [_dot(target, each) for each in vectors]
    redundancy = [-math.inf] * len(vectors)
    gain = dict(enumerate(similarity))
    chosen: list[int] = []
    while gain and len(chosen) < k:
        best = max(gain, key=gain.__getitem__)
        chosen.append(best)
        del gain[best]
        for position in gain:
            redundancy[position] = max(redundancy[position], _dot(vectors[position], vectors[best]))
            gain[position] = lambda_mult * similarity[position] - (1 - lambda_mult) * redundancy[position]
    return chosen
