"""S3 on loopback: a server of our own, SeaweedFS, a proxy that injects faults, and a client.

    with s3.start(tmp_path) as server, s3.FaultProxy(server, seed=1, rate=0.1) as proxy:
        bucket = server.bucket()
        tool("backup", "list", bucket.url("path"), env=s3.environment(proxy, tmp_path))
"""
import contextlib
import os
from pathlib import Path

from ..scale import IS_SOAK
from . import seaweed
from .client import Bucket, Endpoint
from .proxy import FAULTS, FaultProxy
from .seaweed import SeaweedFS
from .server import Server
from .signing import ACCESS_KEY, REGION, SECRET_KEY

__all__ = ["ACCESS_KEY", "FAULTS", "REGION", "SECRET_KEY", "Bucket", "Endpoint", "FaultProxy", "SeaweedFS", "Server", "environment", "start"]


def start(directory: Path) -> contextlib.AbstractContextManager[Server | SeaweedFS]:
    """SeaweedFS if $WEED names it, or in the soak if it can be installed. Otherwise our own server."""
    program: str | None = os.environ.get("WEED") or (seaweed.install() if IS_SOAK else None)
    return SeaweedFS(program, directory / "seaweedfs") if program else Server()


def environment(endpoint: Endpoint, home: Path, **more: str) -> dict[str, str]:
    """The `env` of a node or a tool that may reach only `endpoint`. It is laid over this process's
    variables, so it blanks the ones that must not leak in. Staging goes to `home`/tmp."""
    (home / "tmp").mkdir(parents=True, exist_ok=True)
    blanked: dict[str, str] = {name: "" for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")}
    return {**blanked, "no_proxy": "*", "HOME": str(home), "TMPDIR": str(home / "tmp"), "AWS_ENDPOINT_URL": endpoint.url,
            "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY, "AWS_REGION": REGION,
            "AWS_SHARED_CREDENTIALS_FILE": str(home / "aws-credentials"), "AWS_CONFIG_FILE": str(home / "aws-config"), **more}
