"""The applications as processes, because the tests' environment has a published client of the same
name as ours."""
import contextlib
import json
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from ..node import BINARY, ROOT, environment
from ..workload import SOURCES
from .site import KEY_COUNTS, Site, tenant

#: The environment of the Python client's tests has PyMongo. Without it, that step is left out.
PYTHON = next(filter(Path.exists, (ROOT / ".venv-clients-python/bin/python", Path(sys.executable))))


class Applications:
    def __init__(self, site: Site, rng: random.Random) -> None:
        self.processes: dict[Path, subprocess.Popen] = {}
        for count in KEY_COUNTS:
            path = site.directory / f"{tenant(count)}.jsonl"
            with open(path, "w") as notes, open(path.with_suffix(".log"), "w") as log:
                self.processes[path] = subprocess.Popen(
                    [PYTHON, "-m", "rig.features.actor", site.directory, str(rng.getrandbits(32)), str(count)],
                    stdin=subprocess.PIPE, stdout=notes, stderr=log, cwd=Path(__file__).parents[2], start_new_session=True,
                    env=environment({"PYTHONPATH": str(SOURCES), "NEXADB_BIN": str(BINARY.resolve())}))

    def kill(self) -> None:
        """With the commands that they run."""
        for process in self.processes.values():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def stop(self) -> None:
        """Each ends after its step and its final checks."""
        for process in self.processes.values():
            process.stdin.close()

    def notes(self, kind: str) -> Iterator[dict]:
        """Those of `application.note`, one application after the other."""
        for path in self.processes:
            yield from (json.loads(line) for line in path.read_text().split("\n")[:-1] if line.startswith(f'{{"kind": "{kind}"'))

    def have_ended(self) -> bool:
        for path, process in self.processes.items():
            assert not process.poll(), f"{path}:\n{path.read_text()[-1000:]}{path.with_suffix('.log').read_text()[-6000:]}"
        return all(process.returncode == 0 for process in self.processes.values())

    def progress_count(self, since: float) -> int:
        """How many have reported progress a second or more after that monotonic time."""
        assert not self.have_ended()
        return sum(time.time() - path.stat().st_mtime < time.monotonic() - since - 1 for path in self.processes)

    def has_progressed(self, since: float) -> bool:
        return self.progress_count(since) == len(self.processes)
