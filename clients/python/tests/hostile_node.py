"""clients/conformance/hostile.py as a child process."""

import json
import subprocess
import sys
from pathlib import Path

SHARED = Path(__file__).resolve().parents[2] / "conformance"


class Hostile:
    """The misbehaving node in a separate process."""

    def __init__(self, scenario, *tls_directory):
        command = [sys.executable, "-I", SHARED / "hostile.py", scenario, *tls_directory]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.ports = [int(each) for each in self.process.stdout.readline().split()[1:]]
        self.port = self.ports[0]

    def stats(self):
        self.process.stdin.write("\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()
