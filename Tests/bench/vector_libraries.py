"""hnswlib and faiss: indexes in this process's memory, searched by one thread.

They have no documents, log or network. They have no fields either, so faiss receives the matches
of each filter as a bitmap that is computed outside the measured time.
"""

import functools
import importlib.metadata
import itertools
import math
import time
from collections.abc import Callable

import cache
import faiss
import hnswlib
import numpy as np
from vector_data import NEAREST, QUERIES, Data
from vector_engine import Effort, Engine, steps

#: M and efConstruction of the HNSW graphs.
LINKS, BUILD_EFFORT = 16, 200
#: FastScan rescores this many candidates for each result.
K_FACTORS = (4, 8, 16, 32, 96)


class Library(Engine):
    def searcher(self, series: str, effort: Effort, filter_name: str | None) -> Callable[[int], np.ndarray]:
        """A function from the number of a query to its results."""
        raise NotImplementedError

    @functools.cached_property
    def rows(self) -> list[np.ndarray]:
        return [query[None] for query in self.dataset.queries]

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        search = self.searcher(series, effort, filter_name)
        return [search(query)[0] for query in range(count)]

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float) -> float:
        search, queries = self.searcher(series, effort, filter_name), itertools.cycle(order)
        # The first pass is the warm-up.
        for length in (seconds / 4, seconds):
            begin, count = time.monotonic(), 0
            while (elapsed := time.monotonic() - begin) < length:
                search(next(queries))
                count += 1
        return count / elapsed


class Hnswlib(Library):
    series = {"ef": steps(NEAREST, 2000)}
    #: Its filter is a Python callback, which would dominate the time.
    has_filters = False

    def __init__(self, data: Data, threads: int):
        count, dimensions = data.vectors.shape
        self.dataset, self.index = data, hnswlib.Index("ip", dimensions)
        entry = cache.Entry(data.output, "hnswlib", data.key, importlib.metadata.version("hnswlib"), LINKS, BUILD_EFFORT, threads)
        path = str(entry.directory / "index")
        if entry.is_complete:
            self.index.load_index(path)
        else:
            begin = time.monotonic()
            self.index.init_index(count, M=LINKS, ef_construction=BUILD_EFFORT)
            self.index.add_items(data.vectors, num_threads=threads)
            seconds = time.monotonic() - begin
            self.index.save_index(path)
            entry.save(build_seconds=seconds, byte_count=self.index.index_file_size())
        self.use(entry)

    def searcher(self, series: str, effort: Effort, filter_name: str | None) -> Callable[[int], np.ndarray]:
        self.index.set_ef(effort)
        return lambda query: self.index.knn_query(self.rows[query], NEAREST, num_threads=1)[0]


@functools.lru_cache(maxsize=3)
def selectors(data: Data, filter_name: str) -> list[faiss.IDSelector]:
    """The matches of each query's filter, in faiss's fastest form."""
    found = []
    for query in range(QUERIES):
        mask = np.zeros(len(data.vectors), bool)
        mask[data.matches(filter_name, query)] = True
        found.append(faiss.IDSelectorBitmap(np.packbits(mask, bitorder="little")))
    return found


class Faiss(Library):
    """`kind` is "hnsw", "ivf" or "fastscan"."""

    def __init__(self, data: Data, threads: int, kind: str):
        count, dimensions = data.vectors.shape
        self.dataset, self.kind = data, kind
        # The power of two nearest to 3 sqrt(count): 1,024 for 100,000 vectors and 4,096 for a
        # million.
        lists = 2 ** round(math.log2(3 * math.sqrt(count)))
        subvectors = next(each for each in range(max(1, dimensions // 4), dimensions + 1) if dimensions % each == 0)
        description, self.series = {
            "hnsw": (f"HNSW{LINKS}", {"efSearch": steps(NEAREST, 2000)}),
            "ivf": (f"IVF{lists},Flat", {"nprobe": steps(1, lists)}),
            "fastscan": (f"IVF{lists},PQ{subvectors}x4fs,RFlat", {f"k_factor {factor}, nprobe": steps(1, lists) for factor in K_FACTORS}),
        }[kind]
        entry = cache.Entry(data.output, f"faiss-{kind}", data.key, faiss.__version__, description, BUILD_EFFORT, threads)
        path = entry.directory / "index"
        if not entry.is_complete:
            faiss.omp_set_num_threads(threads)
            begin = time.monotonic()
            index = faiss.index_factory(dimensions, description)
            if kind == "hnsw":
                index.hnsw.efConstruction = BUILD_EFFORT
            index.train(data.vectors[:max(100_000, 64 * lists)])
            index.add(data.vectors)
            seconds = time.monotonic() - begin
            faiss.write_index(index, str(path))
            entry.save(build_seconds=seconds, byte_count=path.stat().st_size)
        self.index = faiss.read_index(str(path))
        self.use(entry)

    def parameters(self, series: str, effort: Effort, selector: faiss.IDSelector | None) -> faiss.SearchParameters:
        if self.kind == "hnsw":
            return faiss.SearchParametersHNSW(efSearch=effort, sel=selector)
        lists = faiss.SearchParametersIVF(nprobe=effort, sel=selector)
        if self.kind == "ivf":
            return lists
        return faiss.IndexRefineSearchParameters(k_factor=K_FACTORS[list(self.series).index(series)], base_index_params=lists)

    def searcher(self, series: str, effort: Effort, filter_name: str | None) -> Callable[[int], np.ndarray]:
        faiss.omp_set_num_threads(1)
        if filter_name is None:
            parameters = [self.parameters(series, effort, None)] * QUERIES
        else:
            parameters = [self.parameters(series, effort, selector) for selector in selectors(self.dataset, filter_name)]
        return lambda query: self.index.search(self.rows[query], NEAREST, params=parameters[query])[1]
