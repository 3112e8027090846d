"""A node and PostgreSQL with pgvector, searched through their protocols by the load generator.

Both hold the vectors with their number `part`, and have an index on each.
"""

import collections
import math
import pathlib
import struct
import time

import cache
import numpy as np
import peers
import postgres_wire
import replay
from postgres_wire import INT8
from search_servers import CONNECT, Node, Postgres, request, wire
from vector_data import NEAREST, PART_STEP, Data
from vector_engine import Effort, Engine, steps


class Nexa(Node, Engine):
    LEVELS = ("fast", "balanced", "thorough")
    series = {"level": LEVELS, "percent": steps(1, 100)}

    def __init__(self, program: str, directory: pathlib.Path, memory: str, data: Data, generator: pathlib.Path):
        super().__init__(program, directory, memory)
        self.dataset, self.generator, self.recalls = data, generator, {}
        self._uses: collections.Counter[tuple[str, int]] = collections.Counter()

    def load(self) -> None:
        vectors, parts = self.dataset.vectors, self.dataset.parts.tolist()
        for start in range(0, len(vectors), 1000):
            self.ask(wire.BATCH_WRITE, documents=[{"_id": str(number), "part": parts[number], "vector": vector.tobytes()}
                                                  for number, vector in enumerate(vectors[start:start + 1000], start)])
        self.create_index(keys=["part"])
        self.build_seconds = self.create_index(keys=["vector"], vector={"metric": "cosine"})
        self.rest()
        self.byte_count = self._index_bytes()

    def _index_bytes(self) -> int:
        index = self.describe_index("vector")
        # By the format: an entry is its code, two factors, the end of its key, and the key.
        dimensions, bits = -(-index["vector"]["dimensions"] // 64) * 64, int(index["vector"]["precision"].removeprefix("int"))
        return index["vectors"] * (dimensions * bits // 8 + 12 + len(str(index["vectors"] - 1))) + index["clusters"] * dimensions

    def _fields(self, effort: Effort, filter_name: str | None, query: int) -> dict:
        """Each use of a query's window moves its bounds a little, so no filter is sent twice."""
        fields = {"vector": self.dataset.queries[query].tobytes(), "limit": NEAREST, "effort": effort, "include_vector": False}
        if filter_name is not None:
            lower, upper = self.dataset.window(filter_name, query)
            shifts = divmod(self._uses[filter_name, query], PART_STEP)
            self._uses[filter_name, query] += 1
            fields["filters"] = {"part": {"$gte": lower - shifts[0], "$lt": upper - shifts[1]}}
        return fields

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        return [[hit["id"] for hit in self.ask(wire.VECTOR_SEARCH, **self._fields(effort, filter_name, query))] for query in range(count)]

    def searches(self, effort: Effort, filter_name: str | None, order: list[int]) -> pathlib.Path:
        return self._file([request(wire.VECTOR_SEARCH, **self._fields(effort, filter_name, query)) for query in order])

    def _file(self, requests: list[bytes]) -> pathlib.Path:
        return replay.write(self.directory.with_suffix(".requests"), requests, (1, CONNECT))

    def run(self, path: pathlib.Path, seconds: float, connections: int = 1, **options: float) -> dict:
        return replay.run(self.generator, self.port, "nexa", path, connections, seconds, **options)

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float, connections: int = 1) -> float:
        if filter_name is None:
            return self.run(self.searches(effort, None, order), seconds, connections, warm_up=seconds / 4)["rate"]
        # The load ends early rather than repeat a request. These last at 15,000 a second.
        order = order * math.ceil(seconds * 1.25 * 15_000 / len(order))
        return self.run(self.searches(effort, filter_name, order), seconds, connections, warm_up=seconds / 4, count=len(order))["rate"]

    def batched_rate(self, effort: Effort, batch: int, seconds: float) -> float:
        vectors = [query.tobytes() for query in self.dataset.queries]
        path = self._file([request(wire.VECTOR_SEARCH, vectors=vectors[at:at + batch], limit=NEAREST, effort=effort, include_vector=False)
                           for at in range(0, len(vectors), batch)])
        return batch * self.run(path, seconds, warm_up=seconds / 4)["rate"]


class Pgvector(Postgres, Engine):
    """`method` is "hnsw" or "ivfflat", with the parameters that pgvector recommends. A filtered
    search scans the index until it has enough rows, and is planned for its own bounds."""

    checked = (200, 50)

    def __init__(self, programs: pathlib.Path, method: str, data: Data, generator: pathlib.Path):
        self.method, self.dataset, self.generator = method, data, generator
        self.lists = len(data.vectors) // 1000
        self.series = {"ef_search": steps(NEAREST, 1000)} if method == "hnsw" else {"probes": steps(1, self.lists)}
        self.entry = cache.Entry(data.output, f"pgvector-{method}", data.key, peers.version(str(programs / "postgres")), self.lists)
        super().__init__(programs, self.entry.directory / "server")

    @staticmethod
    def binary(vector: np.ndarray) -> bytes:
        return struct.pack(">HH", len(vector), 0) + vector.astype(">f4").tobytes()

    def load(self) -> None:
        if not self.entry.is_complete:
            self._build()
        self.use(self.entry)
        self.do("select pg_prewarm('v'), pg_prewarm('near'), pg_prewarm('v_part_idx')")

    def _build(self) -> None:
        dimensions = self.dataset.vectors.shape[1]
        self.do(f"create extension vector; create extension pg_prewarm; create table v(id int, part int8, vector vector({dimensions}) storage plain)")
        rows = (struct.pack(">HIIIQI", 3, 4, number, 8, part, 4 + 4 * dimensions) + self.binary(vector)
                for number, (part, vector) in enumerate(zip(self.dataset.parts, self.dataset.vectors, strict=True)))
        self.do("copy v from stdin binary", b"PGCOPY\n\xff\r\n" + bytes(9) + b"".join(rows) + b"\xff\xff")
        self.do("create index on v(part)")
        begin = time.monotonic()
        lists = f"with (lists = {self.lists})" if self.method == "ivfflat" else ""
        self.do(f"create index near on v using {self.method} (vector vector_ip_ops) {lists}")
        seconds = time.monotonic() - begin
        self.do("vacuum analyze v")
        self.do(f"alter database postgres set {self.method}.iterative_scan = relaxed_order")
        self.do("checkpoint")
        self.entry.save(build_seconds=seconds, byte_count=int(self.do("select pg_relation_size('near')")))

    def _prepare(self, series: str, effort: Effort, filter_name: str | None, order: list[int]) -> tuple[bytes, list[bytes]]:
        self.do(f"alter database postgres set {self.method}.{series} = {effort}; "
                f"alter database postgres set plan_cache_mode = {'force_custom_plan' if filter_name else 'auto'}")
        where, types = ("where part >= $2 and part < $3", (0, INT8, INT8)) if filter_name else ("", ())
        greeting = postgres_wire.greeting({"near": (f"select id, part from v {where} order by vector <#> $1::vector limit {NEAREST}", types)})
        return greeting, [postgres_wire.execute("near", self.binary(self.dataset.queries[query]), *(self.dataset.window(filter_name, query) if filter_name else ()))
                          for query in order]

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        greeting, requests = self._prepare(series, effort, filter_name, list(range(count)))
        link = postgres_wire.Link(self.port, greeting)
        try:
            return [[row[0] for row in link.ask(each)] for each in requests]
        finally:
            link.close()

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float) -> float:
        greeting, requests = self._prepare(series, effort, filter_name, order)
        path = replay.write(self.entry.directory / "requests", requests, (2, greeting))
        # A new backend must first map the shared buffers, hence the longer warm-up.
        return replay.run(self.generator, self.port, "postgres", path, 1, seconds, warm_up=seconds)["rate"]
