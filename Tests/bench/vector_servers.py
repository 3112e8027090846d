"""A node and PostgreSQL with pgvector: the same vectors with a number `part`, an index on each, searched through their protocols."""

import concurrent.futures
import contextlib
import json
import pathlib
import random
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

import numpy as np
import peers
import postgres_wire
from index_servers import Postgres
from vector_data import NEAREST, Data
from vector_libraries import GRAPH_EFFORTS, LIST_EFFORTS

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from rig import wire  # noqa: E402


def replayed(replay: pathlib.Path, port: int, kind: str, greeting: tuple[int, bytes], requests: list[bytes], connections: int,
             seconds: float) -> float:
    """Answers a second while the requests are sent again and again, one in flight on each connection."""
    path = replay.with_name("vector-requests")
    path.write_bytes(struct.pack(">I", greeting[0]) + b"".join(struct.pack(">I", len(part)) + part for part in [greeting[1], *requests]))
    ran = subprocess.run([replay, str(port), kind, path, str(connections), "1", str(seconds), str(1 << 40), "keep", str(seconds / 4)],
                         capture_output=True, text=True)
    figures = json.loads(ran.stdout) if ran.returncode == 0 else {}
    if not figures or figures["failed"]:
        sys.exit(f"{kind}: {figures.get('failed', 0)} searches failed {ran.stderr}")
    return figures["requests"] / figures["seconds"]


class Nexa(peers.Nexa):
    """The vectors are in the field `vector` of the collection `v`."""

    efforts = ("fast", "balanced", "thorough")
    has_filters = True

    def __init__(self, program: str, directory: pathlib.Path, memory: str, replay: pathlib.Path):
        self.program, self.directory, self.memory, self.replay = program, directory, memory, replay
        self.start()

    def start(self) -> None:
        super().__init__(self.program, self.directory, "--memory", self.memory)
        for _ in range(30_000):
            try:
                self.link = wire.Wire(self.port, timeout=900)
                break
            except ConnectionRefusedError:
                time.sleep(0.002)
        self.link.ask(wire.CONNECT, {"dialect": "plain"})

    def stop(self) -> None:
        self.link.close()
        super().stop()

    def ask(self, kind: int, **fields: object) -> dict:
        answer = self.link.ask(kind, {"collection": "v", **fields})
        if answer.type != wire.SUCCESS:
            raise OSError(f"NexaDB: {answer} {answer.value}")
        return answer.value

    def fill(self, data: Data) -> None:
        parts = data.parts
        for start in range(0, len(data.vectors), 1000):
            self.ask(wire.BATCH_WRITE, documents=[{"_id": str(number), "part": int(parts[number]), "vector": vector.tobytes()}
                                                  for number, vector in enumerate(data.vectors[start:start + 1000], start)])
        self.index(keys=["part"])
        self.build()

    def replace(self, data: Data, numbers: np.ndarray) -> None:
        """Gives these documents the vectors that `data` has for them."""
        for start in range(0, len(numbers), 1000):
            self.ask(wire.BATCH_WRITE, operations=[{"op": "update", "key": str(number), "updates": {"vector": data.vectors[number].tobytes()}}
                                                   for number in numbers[start:start + 1000]])

    def index(self, **fields: object) -> None:
        while self.ask(wire.CREATE_INDEX, **fields)["state"] != "ready":
            pass

    def build(self) -> None:
        begin = time.monotonic()
        self.index(keys=["vector"], vector={"metric": "cosine"})
        self.build_seconds = time.monotonic() - begin
        self.rest()

    def rebuild(self) -> None:
        self.ask(wire.DROP_INDEX, name="vector_vector")
        self.build()

    def rest(self) -> None:
        """Waits for the background work, also for what begins when writes have ended."""
        self.settle(120)
        time.sleep(3)
        self.settle(120)

    @property
    def byte_count(self) -> int:
        """Of the blocks and centroids, by their format: code, two factors, the end of the key, and the key."""
        index = next(index for index in self.ask(wire.LIST_INDEXES)["indexes"] if "vector" in index)
        dimensions, bits = -(-index["vector"]["dimensions"] // 64) * 64, int(index["vector"]["precision"].removeprefix("int"))
        return index["vectors"] * (dimensions * bits // 8 + 12 + len(str(index["vectors"] - 1))) + index["clusters"] * dimensions

    def peak_bytes(self) -> int:
        lines = pathlib.Path(f"/proc/{self.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) * 1024

    @staticmethod
    def fields(effort: str, below: float | None) -> dict:
        return {"limit": NEAREST, "effort": effort, "include_vector": False, **({} if below is None else {"filters": {"part": {"$lt": below}}})}

    def found(self, queries: np.ndarray, effort: str, below: int | None) -> list:
        return [[hit["id"] for hit in self.ask(wire.VECTOR_SEARCH, vector=query.tobytes(), **self.fields(effort, below))] for query in queries]

    def warm(self, queries: np.ndarray, below: int) -> float:
        """Searches until the node has cached the matches of a filter, for half a minute at most, and answers how long that took."""
        begin = time.monotonic()
        while time.monotonic() - begin < 30 and not self.ask(wire.EXPLAIN, vector=queries[0].tobytes(), **self.fields("balanced", below)).get("filter_cached"):
            self.rate(queries, "balanced", below, 0.1)
        return time.monotonic() - begin

    @contextlib.contextmanager
    def writing(self, data: Data, rate: int) -> Iterator[None]:
        """Meanwhile so many random documents a second get the vector of another one, in batches of ten."""
        stop, count = threading.Event(), len(data.vectors)

        def write() -> None:
            begin, written = time.monotonic(), 0
            while not stop.wait(max(0.0, begin + written / rate - time.monotonic())):
                self.ask(wire.BATCH_WRITE, operations=[
                    {"op": "update", "key": str(random.randrange(count)), "updates": {"vector": data.vectors[random.randrange(count)].tobytes()}}
                    for _ in range(10)])
                written += 10

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                stop.set()
            writer.result()

    def rate(self, queries: np.ndarray, effort: str, below: int | None, seconds: float, connections: int = 1, batch: int = 1,
             is_new: bool = False) -> float:
        """With `is_new` each request has another filter, with the same matches."""
        vectors = [query.tobytes() for query in queries]
        wanted = [{"vector": vectors[at]} if batch == 1 else {"vectors": vectors[at:at + batch]} for at in range(0, len(vectors), batch)]
        bounds = [below - random.random() if is_new and below else below for _ in wanted]
        requests = [wire.request(wire.VECTOR_SEARCH, {"collection": "v", **one, **self.fields(effort, bound)})
                    for one, bound in zip(wanted, bounds, strict=True)]
        greeting = (1, wire.request(wire.CONNECT, {"dialect": "plain"}))
        return batch * replayed(self.replay, self.port, "nexa", greeting, requests, connections, seconds)


class Pgvector(Postgres):
    """Its indexes have the parameters that it recommends; with a filter it scans on until it has enough rows."""

    SETTINGS = {**Postgres.SETTINGS, "maintenance_work_mem": "2GB", "max_parallel_maintenance_workers": "1", "jit": "off"}
    has_filters = True

    def __init__(self, programs: pathlib.Path, directory: pathlib.Path, is_graph: bool, replay: pathlib.Path):
        super().__init__(programs, directory, 4)
        self.replay = replay
        self.method, self.setting, self.efforts = ("hnsw", "ef_search", GRAPH_EFFORTS) if is_graph else ("ivfflat", "probes", LIST_EFFORTS)

    @staticmethod
    def binary(vector: np.ndarray) -> bytes:
        return struct.pack(">HH", len(vector), 0) + vector.astype(">f4").tobytes()

    def load(self, data: Data) -> None:
        count, dimensions = data.vectors.shape
        self.do(f"create extension vector; create table v(id int, part int, vector vector({dimensions}) storage plain)")
        rows = (struct.pack(">H5I", 3, 4, number, 4, part, 4 + 4 * dimensions) + self.binary(vector)
                for number, (part, vector) in enumerate(zip(data.parts, data.vectors, strict=True)))
        subprocess.run([self.programs / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-qc", "copy v from stdin binary"],
                       input=b"PGCOPY\n\xff\r\n" + bytes(9) + b"".join(rows) + b"\xff\xff", check=True)
        self.do("create index on v(part)")
        begin = time.monotonic()
        lists = f"with (lists = {count // 1000})" if self.method == "ivfflat" else ""
        self.do(f"create index near on v using {self.method} (vector vector_ip_ops) {lists}")
        self.build_seconds = time.monotonic() - begin
        self.byte_count = int(self.do("select pg_relation_size('near')"))
        self.do("vacuum analyze v")
        self.do(f"alter database postgres set {self.method}.iterative_scan = relaxed_order")
        self.settle()

    def prepared(self, queries: np.ndarray, effort: int, below: int | None) -> tuple[bytes, list[bytes]]:
        self.do(f"alter database postgres set {self.method}.{self.setting} = {effort}")
        statement = f"select id, part from v {'' if below is None else f'where part < {below}'} order by vector <#> $1::vector limit {NEAREST}"
        return postgres_wire.greeting({"near": (statement, ())}), [postgres_wire.execute("near", self.binary(query)) for query in queries]

    def found(self, queries: np.ndarray, effort: int, below: int | None) -> list:
        greeting, requests = self.prepared(queries, effort, below)
        link = postgres_wire.Link(self.port, greeting)
        try:
            return [[row[0] for row in link.ask(request)] for request in requests]
        finally:
            link.close()

    def rate(self, queries: np.ndarray, effort: int, below: int | None, seconds: float) -> float:
        greeting, requests = self.prepared(queries, effort, below)
        return replayed(self.replay, self.port, "postgres", (2, greeting), requests, 1, seconds)
