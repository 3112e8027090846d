"""A node as a child process, natively or under callgrind."""

import os
import re
import socket
import subprocess
from pathlib import Path
from typing import Self

import rig.node
from rig.waiting import wait_until

from . import callgrind
from .client import TIMEOUT_SECONDS

#: One worker disables parallel scans, whose helpers come and go with the machine's load.
FLAGS = ("--port 0 --admin-port 0 --http-port 0 --threads 1 --workers 1 --memory 1GiB --scrub-rate 0 "
         "--disk-reads threads --failover-timeout 600s").split()
CALLGRIND = ("valgrind --tool=callgrind --instr-atstart=no --separate-threads=yes --separate-recs=1 "
             "--collect-systime=yes --dump-instr=yes --dump-line=no --vgdb=no").split()
#: The threads that a response waits for ("qos" marks Dispatch's). All others do background work.
SERVING = re.compile(r"NIO-.*|.*-qos.*|nexa-(net|http|standby|tls|read|write|batch|pattern|io|scan|disk|login|log|follow)(-\d+)?")


class Node(rig.node.Node):
    """Keeps its data and log in `directory`. Unlike a test's node, it inherits no flags or
    variables, which would change the counts."""

    def __init__(self, binary: Path, directory: Path, *flags: str) -> None:
        super().__init__(directory / "data", *FLAGS, *flags, binary=binary)
        directory.mkdir(exist_ok=True)
        self.env = {"PATH": os.environ["PATH"], "SWIFT_DETERMINISTIC_HASHING": "1", "SWIFT_BACKTRACE": "enable=no"}
        self.process: subprocess.Popen[bytes]
        self.passed_fds: list[int] = []

    def start(self) -> Self:
        self.log_start = 0
        with open(self.output_path, "wb") as log:
            self.process = subprocess.Popen(
                [*self.wrapper, str(self.binary), "serve", "--data-dir", str(self.data), *self.options], env=self.env,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=self.passed_fds, preexec_fn=confine)
        try:
            # `ports_of` would match the command line that valgrind prints.
            self.port = int(self.wait_started(lambda: re.findall(r"listening on [\d.]+:(\d+).*\n", self.output()), TIMEOUT_SECONDS)[0])
        except BaseException:
            self.process.kill()
            raise
        return self


def confine() -> None:
    """On one core and without preemption by wake-ups, threads hand work over in the same order in
    each run, and the node sizes itself alike on each machine."""
    cores = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {cores[os.getppid() % len(cores)]})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))


class CountedNode(Node):
    """A node under callgrind, with the library compiled from preload.c. `needs_time`: its clocks
    run until the command "stop"."""

    def __init__(self, binary: Path, directory: Path, preload: Path, *flags: str, needs_time: bool = False) -> None:
        super().__init__(binary, directory, *flags)
        self.control, self.remote = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.control.settimeout(TIMEOUT_SECONDS)
        self.passed_fds = [self.remote.fileno()]
        self.env |= {"LD_PRELOAD": str(preload), "COUNTS_CONTROL_FD": str(self.remote.fileno())}
        if not needs_time:
            self.env["COUNTS_STOPPED"] = "1"
        self.wrapper = [*CALLGRIND, f"--callgrind-out-file={directory}/callgrind"]

    def send(self, command: str) -> None:
        """Runs a command of preload.c once the node has finished its work."""
        self.wait_idle()
        self.control.send(command.encode())
        self.control.recv(1)

    def wait_idle(self) -> None:
        def is_idle() -> bool:
            assert self.alive, f"the node exited:\n{self.output()[-2000:]}"
            return all(self.thread_file(task, "stat").rpartition(") ")[2].startswith("S") for task in os.listdir(tasks))

        tasks = f"/proc/{self.process.pid}/task"
        # A single pass can miss a thread that is woken behind it.
        wait_until(lambda: is_idle() and is_idle(), "the node to become idle", TIMEOUT_SECONDS, every=0.002)

    def dump(self) -> list[str]:
        """The profiles of the serving threads since the last `zero` or dump."""
        self.send("dump")
        start = len(self.output())
        self.send("v.info scheduler")
        threads = callgrind.thread_ids(self.output()[start:])
        dumps = []
        for path in sorted(self.data.parent.glob("callgrind.*-*")):
            thread = threads.get(int(path.name.rpartition("-")[2]))
            if thread and SERVING.fullmatch(self.thread_file(thread, "comm").strip()):
                dumps.append(path.read_text())
            path.unlink()
        if not dumps:
            raise RuntimeError("callgrind wrote no profile of a serving thread")
        return dumps

    def thread_file(self, thread: int | str, name: str) -> str:
        """Empty if the thread has just exited."""
        try:
            with open(f"/proc/{self.process.pid}/task/{thread}/{name}", "rb", buffering=0) as file:
                return file.read(512).decode()
        except (FileNotFoundError, ProcessLookupError):
            return ""
