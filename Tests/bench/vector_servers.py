"""A node and PostgreSQL with pgvector, searched through their protocols by the load generator.

Both hold the vectors with their number `part`, and have an index on each.
"""

import collections
import copy
import math
import struct
from collections.abc import Iterable
from pathlib import Path

import cache
import numpy as np
from generators import replay
from runner import Bench, timed
from search_servers import COLLECTION, Node, Postgres, request
from systems import postgres, programs
from systems.postgres import INT8
from systems.server import Greeting
from vector_data import NEAREST, PART_STEP, Data
from vector_engine import Effort, Engine, steps

from rig import wire


class Nexa(Node, Engine):
    LEVELS = ("fast", "balanced", "thorough")
    series = {"level": LEVELS, "percent": steps(1, 100)}
    #: The request's fields that select what it returns: ids and scores, as the libraries do.
    returned: dict[str, object] = {"projection": ["_id"]}

    def __init__(self, bench: Bench, name: str, data: Data):
        super().__init__(bench, name)
        self.dataset, self.recalls = data, {}
        self._uses: collections.Counter[tuple[str, int]] = collections.Counter()

    def load(self) -> None:
        vectors, parts = self.dataset.vectors, self.dataset.parts.tolist()
        self.insert(COLLECTION, ({"_id": str(number), "part": parts[number], "vector": vector.tobytes()} for number, vector in enumerate(vectors)))
        self.build("part", "vector", vector={"metric": "cosine"})
        self.byte_count = self._index_bytes()
        try:
            self.found("level", "fast", None, 1)
        except OSError as error:
            if self.name != "baseline" or "projection" not in str(error):
                raise
            # The smallest response of a release whose vector search takes no projection.
            self.returned = {"include_vector": False}

    def with_documents(self) -> "Nexa":
        """The same node, for searches that return whole documents, including their vectors."""
        other = copy.copy(self)
        other.returned, other.has_filters = {}, False
        return other

    def _index_bytes(self) -> int:
        index = self.describe_index("vector")
        # By the format: an entry is its code, two factors, the end of its key, and the key.
        dimensions, bits = -(-index["vector"]["dimensions"] // 64) * 64, int(index["vector"]["precision"].removeprefix("int"))
        return index["vectors"] * (dimensions * bits // 8 + 12 + len(str(index["vectors"] - 1))) + index["clusters"] * dimensions

    def _fields(self, effort: Effort, filter_name: str | None, query: int) -> dict:
        """Each use of a query's window moves its bounds a little, so no filter is sent twice."""
        fields = {"vector": self.dataset.queries[query].tobytes(), "limit": NEAREST, "effort": effort, **self.returned}
        if filter_name is not None:
            lower, upper = self.dataset.window(filter_name, query)
            shifts = divmod(self._uses[filter_name, query], PART_STEP)
            self._uses[filter_name, query] += 1
            fields["filters"] = {"part": {"$gte": lower - shifts[0], "$lt": upper - shifts[1]}}
        return fields

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        return [[hit["id"] for hit in hits] for hits in self.send(*self.searches(effort, filter_name, range(count)))]

    def searches(self, effort: Effort, filter_name: str | None, order: Iterable[int]) -> list[bytes]:
        return [request(wire.VECTOR_SEARCH, **self._fields(effort, filter_name, query)) for query in order]

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float, connections: int = 1) -> float:
        if filter_name is None:
            return replay(self, self.searches(effort, None, order), connections, seconds, warm_up=seconds / 4)["rate"]
        # The load ends early rather than repeat a request. These last at 15,000 a second.
        order = order * math.ceil(seconds * 1.25 * 15_000 / len(order))
        return replay(self, self.searches(effort, filter_name, order), connections, seconds, warm_up=seconds / 4, count=len(order))["rate"]

    def batched_rate(self, effort: Effort, batch: int, seconds: float) -> float:
        vectors = [query.tobytes() for query in self.dataset.queries]
        requests = [request(wire.VECTOR_SEARCH, vectors=vectors[at:at + batch], limit=NEAREST, effort=effort, **self.returned)
                    for at in range(0, len(vectors), batch)]
        return batch * replay(self, requests, 1, seconds, warm_up=seconds / 4)["rate"]


class Pgvector(Postgres, Engine):
    """`method` is "hnsw" or "ivfflat", with the parameters that pgvector recommends. A filtered
    search scans the index until it has enough rows, and is planned for its own bounds."""

    checked = (200, 50)

    def __init__(self, bench: Bench, program: Path, method: str, data: Data):
        self.method, self.dataset = method, data
        self.lists = len(data.vectors) // 1000
        self.series = {"ef_search": steps(NEAREST, 1000)} if method == "hnsw" else {"probes": steps(1, self.lists)}
        entry = cache.Entry(data.output, f"pgvector-{method}", data.key, programs.version(program / "postgres"), self.lists)
        super().__init__(bench, f"pgvector-{method}", program, entry)

    @staticmethod
    def binary(vector: np.ndarray) -> bytes:
        return struct.pack(">HH", len(vector), 0) + vector.astype(">f4").tobytes()

    def load(self) -> None:
        if not self.entry.is_complete:
            self._build()
        self.use(self.entry)
        self.sql("select pg_prewarm('v'), pg_prewarm('near'), pg_prewarm('v_part_idx')")

    def _build(self) -> None:
        dimensions = self.dataset.vectors.shape[1]
        self.sql(f"create extension vector; create extension pg_prewarm; create table v(id int, part int8, vector vector({dimensions}) storage plain)")
        rows = (struct.pack(">HIIIQI", 3, 4, number, 8, part, 4 + 4 * dimensions) + self.binary(vector)
                for number, (part, vector) in enumerate(zip(self.dataset.parts, self.dataset.vectors, strict=True)))
        self.sql("copy v from stdin binary", input=b"PGCOPY\n\xff\r\n" + bytes(9) + b"".join(rows) + b"\xff\xff")
        self.sql("create index on v(part)")
        lists = f"with (lists = {self.lists})" if self.method == "ivfflat" else ""
        seconds, _ = timed(self.sql, f"create index near on v using {self.method} (vector vector_ip_ops) {lists}")
        self.sql("vacuum analyze v")
        self.sql(f"alter database postgres set {self.method}.iterative_scan = relaxed_order")
        self.checkpoint()
        self.entry.save(build_seconds=seconds, byte_count=int(self.sql("select pg_relation_size('near')")))

    def _prepare(self, series: str, effort: Effort, filter_name: str | None, order: list[int]) -> tuple[Greeting, list[bytes]]:
        self.sql(f"alter database postgres set {self.method}.{series} = {effort}; "
                 f"alter database postgres set plan_cache_mode = {'force_custom_plan' if filter_name else 'auto'}")
        where, types = ("where part >= $2 and part < $3", (0, INT8, INT8)) if filter_name else ("", ())
        greeting = postgres.greeting({"near": (f"select id, part from v {where} order by vector <#> $1::vector limit {NEAREST}", types)})
        return greeting, [postgres.bind("near", self.binary(self.dataset.queries[query]), *(self.dataset.window(filter_name, query) if filter_name else ()))
                          for query in order]

    def found(self, series: str, effort: Effort, filter_name: str | None, count: int) -> list:
        greeting, requests = self._prepare(series, effort, filter_name, list(range(count)))
        return [[row[0] for row in rows] for rows in self.send(*requests, greeting=greeting)]

    def rate(self, series: str, effort: Effort, filter_name: str | None, order: list[int], seconds: float) -> float:
        greeting, requests = self._prepare(series, effort, filter_name, order)
        # A new backend must first map the shared buffers, hence the longer warm-up.
        return replay(self, requests, 1, seconds, warm_up=seconds, greeting=greeting)["rate"]
