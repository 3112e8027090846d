"""A node with one collection, and PostgreSQL, as the benchmarks of searches use them."""

import pathlib
import subprocess
import sys
import time

import peers
import replicated

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from rig import wire  # noqa: E402

COLLECTION = "documents"
CONNECT = wire.request(wire.CONNECT, {"dialect": "plain"})


def request(kind: int, **fields: object) -> bytes:
    return wire.request(kind, {"collection": COLLECTION, **fields})


def send(link: wire.Wire, frame: bytes) -> dict:
    """The result of an encoded request; raises OSError if it fails."""
    link.raw(frame)
    response = link.recv()
    if response.type != wire.SUCCESS:
        raise OSError(f"NexaDB: {response} {response.value}")
    return response.value


class Node(peers.Nexa):
    def __init__(self, program: str, directory: pathlib.Path, memory: str):
        self.program, self.directory, self.memory = program, directory, memory
        self.start()

    def start(self) -> None:
        super().__init__(self.program, self.directory, "--memory", self.memory)
        self.link: wire.Wire | None = None
        self.wait_for_port()
        self.link = wire.Wire(self.port, timeout=900)
        send(self.link, CONNECT)

    def stop(self) -> None:
        if self.link:
            self.link.close()
        super().stop()

    def ask(self, kind: int, **fields: object) -> dict:
        return send(self.link, request(kind, **fields))

    def create_index(self, **fields: object) -> float:
        """Waits until the index is ready and returns the seconds that took."""
        begin = time.monotonic()
        while (state := self.ask(wire.CREATE_INDEX, **fields)["state"]) != "ready":
            if state == "failed":
                raise OSError(f"NexaDB: an index failed: {self.ask(wire.LIST_INDEXES)}")
        return time.monotonic() - begin

    def describe_index(self, kind: str) -> dict:
        """The entry of the "vector" or "text" index in LIST_INDEXES."""
        return next(index for index in self.ask(wire.LIST_INDEXES)["indexes"] if kind in index)

    def rest(self) -> None:
        """Waits for background work, including work that starts only after writes have ended."""
        self.settle(120)
        time.sleep(3)
        self.settle(120)


class Postgres(replicated.PostgresNode):
    """Configured for data that fits in memory. An existing data directory is reopened."""

    SETTINGS = {"synchronous_standby_names": "", "random_page_cost": "1.1", "shared_buffers": "4GB", "work_mem": "64MB",
                "maintenance_work_mem": "2GB", "max_parallel_maintenance_workers": "1", "jit": "off"}

    def __init__(self, programs: pathlib.Path, directory: pathlib.Path):
        super().__init__(programs, directory, settings=self.SETTINGS)

    def do(self, statement: str, stdin: bytes = b"") -> str:
        """Runs a statement without a time limit; raises OSError if it fails."""
        ran = subprocess.run([self.programs / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-Atqc", statement],
                             input=stdin, capture_output=True)
        if ran.returncode != 0:
            raise OSError(f"PostgreSQL: {ran.stderr.decode().strip()}")
        return ran.stdout.decode().strip()


def postgres_programs(output: pathlib.Path, may_install: bool) -> pathlib.Path | None:
    """The directory of conda-forge's PostgreSQL, which has pgvector."""
    found = peers.from_conda(output / "pgvector", "postgres", ["postgresql", "pgvector"], may_install)
    return pathlib.Path(found).parent if found else None
