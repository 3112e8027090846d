"""Each client's test program for ingest channels; clients/conformance/README.md specifies them."""
import os
import shutil
import subprocess

from .node import ROOT

#: The program without which a client cannot be built or run.
TOOLCHAINS: dict[str, str] = {"python": "python3", "javascript": "node", "go": "go", "java": "javac", "rust": "cargo", "swift": "swift"}


def why_unavailable(client: str) -> str | None:
    if client not in TOOLCHAINS:
        raise ValueError(f"no client is named {client!r}; the clients are {', '.join(TOOLCHAINS)}")
    if not (ROOT / "clients" / client / "channel-program.sh").exists():
        return f"clients/{client}/channel-program.sh is missing"
    return None if shutil.which(TOOLCHAINS[client]) else f"{TOOLCHAINS[client]} is not installed"


def command_of(client: str, is_optimized: bool = False) -> list[str]:
    """Builds the program if necessary. Some scripts optimize it only for a soak."""
    built = subprocess.run([ROOT / "clients" / client / "channel-program.sh"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                           text=True, check=True, env={**os.environ, "NEXA_SOAK": "1"} if is_optimized else None)
    return built.stdout.splitlines()[-1].split()
