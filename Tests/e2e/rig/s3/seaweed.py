"""SeaweedFS as a real S3 server: one process on loopback, without telemetry."""
import contextlib
import json
import subprocess
from pathlib import Path
from typing import Self

from .. import conda
from ..ports import free_ports
from ..waiting import wait_until
from .client import Bucket, Endpoint
from .signing import ACCESS_KEY, SECRET_KEY

SERVICES: list[str] = ["master", "volume", "filer", "s3"]


def install() -> str | None:
    return conda.install("seaweedfs", "weed")


class SeaweedFS(Endpoint):
    """Runs within a `with` block."""

    # Not NexaDB's key, because SeaweedFS creates a missing bucket when an administrator writes to it.
    administrator: tuple[str, str] = ("NEXADBTESTADMIN", "test/secret+of/the/administrator")

    def __init__(self, program: str, directory: Path) -> None:
        self.program: str = program
        self.directory: Path = directory
        # HTTP and gRPC for each service.
        self.ports: list[int] = free_ports(2 * len(SERVICES))
        self.port = self.ports[-2]

    def __enter__(self) -> Self:
        self.directory.mkdir(parents=True)
        users: list[tuple[str, str, list[str]]] = [(*self.administrator, ["Admin"]), (ACCESS_KEY, SECRET_KEY, ["Read", "Write", "List"])]
        (self.directory / "s3.json").write_text(json.dumps({"identities": [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": secret}], "actions": actions} for key, secret, actions in users]}))
        options: list[str] = [f"-{service}.{kind}" for service in SERVICES for kind in ("port", "port.grpc")]
        with open(self.directory / "log", "wb") as log:
            self.process: subprocess.Popen[bytes] = subprocess.Popen(
                [self.program, "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-s3", "-s3.config=s3.json",
                 "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=1024", "-volume.max=1000", "-volume.minFreeSpace=0",
                 *(f"{option}={port}" for option, port in zip(options, self.ports, strict=True))],
                cwd=self.directory, env={"HOME": str(self.directory)}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            wait_until(self.is_ready, self.log_end, within=120, every=0.2)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait(20)
        # It has no option for the place of these sockets.
        for port in self.ports:
            for path in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                path.unlink()

    def log_end(self) -> str:
        return "SeaweedFS:\n" + (self.directory / "log").read_text(errors="replace")[-3000:]

    def is_ready(self) -> bool:
        assert self.process.poll() is None, self.log_end()
        with contextlib.suppress(OSError, AssertionError):
            bucket: Bucket = self.bucket()
            bucket.put("probe", b"1")
            return True
        return False
