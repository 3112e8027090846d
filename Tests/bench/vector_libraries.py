"""hnswlib and faiss: indexes in the memory of this process, searched by one thread, without documents, writes to disk or a network.

They have no fields to filter by: the matching vectors are worked out beforehand, outside of the measured time."""

import time
from collections.abc import Callable

import faiss
import hnswlib
import numpy as np
from vector_data import NEAREST, Data

LINKS, BUILD_EFFORT = 16, 200
#: Candidates that a search of a graph holds, and lists that a search of lists reads.
GRAPH_EFFORTS = (10, 20, 40, 80, 160, 320, 640, 1000)
LIST_EFFORTS = (4, 8, 16, 32, 64, 128, 256, 512)


class Library:
    def searcher(self, effort: int, below: int | None) -> Callable[[np.ndarray], np.ndarray]:
        raise NotImplementedError

    def found(self, queries: np.ndarray, effort: int, below: int | None) -> list:
        return list(self.searcher(effort, below)(queries))

    def rate(self, queries: np.ndarray, effort: int, below: int | None, seconds: float) -> float:
        """One query a call, as a request has one."""
        search = self.searcher(effort, below)
        begin, count = time.monotonic(), 0
        while time.monotonic() - begin < seconds:
            search(queries[count % len(queries)][None])
            count += 1
        return count / (time.monotonic() - begin)


class Hnswlib(Library):
    efforts = GRAPH_EFFORTS
    #: Its filter is a function of Python, which would be measured in its place.
    has_filters = False

    def __init__(self, data: Data, threads: int):
        count, dimensions = data.vectors.shape
        begin = time.monotonic()
        self.index = hnswlib.Index("ip", dimensions)
        self.index.init_index(count, M=LINKS, ef_construction=BUILD_EFFORT)
        self.index.add_items(data.vectors, num_threads=threads)
        self.build_seconds = time.monotonic() - begin
        self.byte_count = self.index.index_file_size()

    def searcher(self, effort: int, below: int | None) -> Callable[[np.ndarray], np.ndarray]:
        self.index.set_ef(effort)
        return lambda queries: self.index.knn_query(queries, NEAREST, num_threads=1)[0]


class Faiss(Library):
    has_filters = True

    def __init__(self, data: Data, threads: int, is_graph: bool):
        count, dimensions = data.vectors.shape
        self.data, self.is_graph = data, is_graph
        self.efforts = GRAPH_EFFORTS if is_graph else LIST_EFFORTS
        faiss.omp_set_num_threads(threads)
        begin = time.monotonic()
        if is_graph:
            self.index = faiss.IndexHNSWFlat(dimensions, LINKS)
            self.index.hnsw.efConstruction = BUILD_EFFORT
        else:
            self.index = faiss.index_factory(dimensions, f"IVF{max(16, count // 256)},Flat")
            self.index.train(data.vectors[:count // 4])
        self.index.add(data.vectors)
        self.build_seconds = time.monotonic() - begin
        self.byte_count = len(faiss.serialize_index(self.index))
        faiss.omp_set_num_threads(1)

    def searcher(self, effort: int, below: int | None) -> Callable[[np.ndarray], np.ndarray]:
        selector = None if below is None else faiss.IDSelectorBatch(self.data.selected(below))
        if self.is_graph:
            parameters = faiss.SearchParametersHNSW(efSearch=effort, sel=selector)
        else:
            parameters = faiss.SearchParametersIVF(nprobe=effort, sel=selector)
        return lambda queries: self.index.search(queries, NEAREST, params=parameters)[1]
