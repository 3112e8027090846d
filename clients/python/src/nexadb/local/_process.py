"""One run of `nexadb serve` with its watchdog; watchdog.sh describes the process group.

Output goes to an unlinked file: unlike a pipe it never blocks the node, and it needs no cleanup.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from ._command import LocalNodeError, environment

_WATCHDOG = Path(__file__).with_name("watchdog.sh")
_START_LINE = re.compile(r"^nexadb \S+ listening on .*\n", re.MULTILINE)
_LOG_BYTES_MAX = 1 << 20
_QUOTED_CHARACTERS_MAX = 4000
#: Three times the node's default `shutdown-timeout`.
_STOP_SECONDS = 30


class Process:
    def __init__(self, command: list[str], temporary_directory: Path | None):
        self._final_log = ""
        self._log = tempfile.TemporaryFile()  # noqa: SIM115
        try:
            self._child = subprocess.Popen(
                ["/bin/sh", _WATCHDOG, str(os.getpid()), temporary_directory or "", *command],
                stdin=subprocess.PIPE,
                stdout=self._log,
                stderr=self._log,
                env=environment(),
                start_new_session=True,
            )
        except BaseException:
            self._log.close()
            raise
        self.pid = self._child.pid

    def is_running(self) -> bool:
        return self._child.poll() is None

    def log(self) -> str:
        if self._log.closed:
            return self._final_log
        start = max(0, os.fstat(self._log.fileno()).st_size - _LOG_BYTES_MAX)
        return os.pread(self._log.fileno(), _LOG_BYTES_MAX, start).decode(errors="replace")

    def error(self, problem: str) -> LocalNodeError:
        return LocalNodeError(f"the node {problem}:\n{self.log()[-_QUOTED_CHARACTERS_MAX:].rstrip()}")

    def wait_until_listening(self, timeout: float) -> str:
        """Returns the line in which the node prints its addresses."""
        deadline = time.monotonic() + timeout
        while self.is_running():
            if line := _START_LINE.search(self.log()):
                return line[0]
            if time.monotonic() > deadline:
                raise self.error(f"did not start within {timeout:g} s")
            time.sleep(0.005)
        raise self.error(f"exited with status {self._child.returncode} while starting")

    def kill(self) -> None:
        self._child.kill()
        self._child.wait()

    def shut_down(self) -> None:
        if not self.is_running():
            return
        self._child.terminate()
        try:
            status = self._child.wait(_STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.kill()
            raise self.error(f"did not stop within {_STOP_SECONDS} s and was killed") from None
        if status != 0:
            raise self.error(f"exited with status {status} while stopping")

    def dismiss_watchdog(self) -> None:
        """Must precede closing the pipe, which the watchdog takes for the owner's death."""
        if self._log.closed:
            return
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)
        self._child.wait()
        self.close()

    def close(self) -> None:
        """Closes this process's descriptors. In a forked child that does not affect the node."""
        self._final_log = self.log()
        self._log.close()
        if self._child.stdin:
            self._child.stdin.close()
        # A forked child learns here that the node is not its own, and so does not warn of a leak.
        self._child.poll()
