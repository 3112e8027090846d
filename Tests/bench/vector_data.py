"""The vectors, queries and filters of `vectors.py`, with the results of an exact search."""

import hashlib
import importlib.util
import pathlib
import subprocess
import sys

import cache
import debian_texts
import faiss
import numpy as np
from runner import progress

QUERIES, NEAREST, GROUPS = 1000, 10, 10
SEED = 20261224
#: The name of each data set of real embeddings, its model, and the prefix that the model expects.
MODELS = {"all-MiniLM-L6-v2": ("sentence-transformers/all-MiniLM-L6-v2", ""), "e5-small-v2": ("intfloat/e5-small-v2", "query: ")}
#: The share of the vectors that each filter matches.
FILTERS = {"10 %": 0.1, "1 %": 0.01, "0.1 %": 0.001}
#: The distance between two values of `part`. A bound can move by less without changing the matches.
PART_STEP = 1000


class Data:
    """Unit vectors, each with a distinct number `part` that is unrelated to it.

    A filter is a window of `part` values, and each query has its own window.
    """

    def __init__(self, rows: np.ndarray, output: pathlib.Path):
        self.vectors, self.queries, self.output = rows[:-QUERIES], rows[-QUERIES:], output
        #: Identifies the vectors and filters in the cache.
        self.key = (hashlib.sha256(rows).hexdigest(), SEED, QUERIES, PART_STEP)
        rng, count = np.random.default_rng(SEED), len(self.vectors)
        self._by_part = rng.permutation(count)
        self.parts = np.argsort(self._by_part) * PART_STEP
        self._widths = {name: max(NEAREST, round(count * share)) for name, share in FILTERS.items()}
        self._starts = {name: rng.choice(count - width, QUERIES, replace=False).tolist() for name, width in self._widths.items()}
        self._truths: dict[str | None, np.ndarray] = {}

    def window(self, filter_name: str, query: int) -> tuple[int, int]:
        """The inclusive lower and exclusive upper bound of `part`."""
        start = self._starts[filter_name][query]
        return start * PART_STEP, (start + self._widths[filter_name]) * PART_STEP

    def matches(self, filter_name: str, query: int) -> np.ndarray:
        lower, upper = self.window(filter_name, query)
        return self._by_part[lower // PART_STEP:upper // PART_STEP]

    def truth(self, filter_name: str | None) -> np.ndarray:
        """The numbers of the nearest vectors of each query."""
        if filter_name not in self._truths:
            entry = cache.Entry(self.output, "nearest", self.key, NEAREST, FILTERS.get(filter_name))
            if not entry.is_complete:
                np.save(entry.directory / "nearest.npy", self._exact(filter_name))
                entry.save()
            self._truths[filter_name] = np.load(entry.directory / "nearest.npy")
        return self._truths[filter_name]

    def _exact(self, filter_name: str | None) -> np.ndarray:
        if filter_name is None:
            return faiss.knn(self.queries, self.vectors, NEAREST)[1]
        ordered, nearest = self.vectors[self._by_part], []
        for number, start in enumerate(self._starts[filter_name]):
            scores = ordered[start:start + self._widths[filter_name]] @ self.queries[number]
            nearest.append(self.matches(filter_name, number)[np.argpartition(scores, -NEAREST)[-NEAREST:]])
        return np.array(nearest)

    def recall(self, found: list, filter_name: str | None) -> float:
        """The share of the true neighbours among the results of the first queries."""
        truth = self.truth(filter_name)[:len(found)]
        return sum(len(set(map(int, one)) & set(other.tolist())) for one, other in zip(found, truth, strict=True)) / truth.size


def synthetic(count: int, dimensions: int) -> np.ndarray:
    """From ten wide, overlapping clusters, each with a few directions of greatest variance."""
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
    return vectors


def embeddings(name: str, output: pathlib.Path) -> pathlib.Path:
    """The file of WordNet's definitions embedded by one of MODELS, computed if it is missing."""
    path = output / "embeddings" / f"{name}.npy"
    if path.exists():
        return path
    texts = debian_texts.definitions(output)
    progress(f"  embedding {len(texts):,} definitions ...")
    if not importlib.util.find_spec("sentence_transformers"):
        subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check", "sentence-transformers"], check=True)
        importlib.invalidate_caches()
    import torch
    from sentence_transformers import SentenceTransformer

    model, prefix = MODELS[name]
    # Without hardware support, bfloat16 is emulated and slower than float32.
    dtype = torch.bfloat16 if "bf16" in pathlib.Path("/proc/cpuinfo").read_text() else torch.float32
    vectors = SentenceTransformer(model, model_kwargs={"dtype": dtype}).encode([prefix + text for text in texts], batch_size=128)
    path.parent.mkdir(exist_ok=True)
    np.save(draft := path.with_suffix(".new.npy"), vectors.astype(np.float32))
    return draft.replace(path)


def load(name: str, output: pathlib.Path) -> Data:
    """One of MODELS, a .npy file, or COUNTxDIMENSIONS. Random rows are held out as the queries."""
    if name in MODELS or name.endswith(".npy"):
        rows = np.random.default_rng(SEED).permutation(np.load(embeddings(name, output) if name in MODELS else name).astype(np.float32))
    else:
        rows = synthetic(*map(int, name.split("x")))
    rows /= np.linalg.norm(rows, axis=1, keepdims=True)
    return Data(rows, output)
