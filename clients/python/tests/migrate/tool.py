"""`nexadb-migrate` as a child process."""

import os
import re
import subprocess
import sys
from pathlib import Path

from rig.waiting import wait_until


class Tool:
    def __init__(self, log, *arguments, env=None, has_session=False):
        self.log = log
        command = [sys.executable, "-m", "nexadb.migrate", "--quiet-time", "0.1", "--progress", "0.2", *arguments]
        with open(log, "wb") as output:
            self.process = subprocess.Popen(command, stdout=output, stderr=output, env=os.environ | (env or {}), start_new_session=has_session)

    @property
    def output(self):
        return self.log.read_text()

    def wait_until(self, condition, what, within=60):
        """Fails at once if the command exits."""

        def check():
            has_exited = self.process.poll() is not None
            result = condition()
            assert result or not has_exited, f"exit code {self.process.returncode} before {what}:\n{self.output[-3000:]}"
            return result

        return wait_until(check, lambda: f"{what}:\n{self.output[-3000:]}", within, every=0.02)

    def says(self, pattern, within=60, after=0):
        self.wait_until(lambda: re.search(pattern, self.output[after:], re.MULTILINE), f"'{pattern}'", within)
        return self

    def exits(self, code=0, within=60):
        """Returns the output."""
        self.wait_until(lambda: self.process.poll() is not None, "the exit", within)
        assert self.process.returncode == code, self.output[-3000:]
        assert "Traceback" not in self.output, self.output[-3000:]
        assert code == 0 or "safe to switch" not in self.output
        return self.output

    def peak_bytes(self):
        return 1024 * int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[1])

    def kill(self):
        self.process.kill()
        self.process.wait()
