"""Measures replicated servers from outside: the lag of a follower, a limit on processor time, and
the plain copy that a full copy is compared with."""

import multiprocessing
import os
import pathlib
import signal
import socket
import threading
import time

from systems import Nexa, Request, Server
from systems.redis import command
from systems.server import Link

# Lag

def has(link: Link, request: bytes) -> bool:
    try:
        return link.ask(request) is not None
    except OSError as error:
        # The collection does not exist on a follower until the first write has arrived.
        if "NOT_FOUND" in str(error) or "NO_SUCH_COLLECTION" in str(error):
            return False
        raise


def write_and_read(server: Server, key: str) -> tuple[bytes, bytes]:
    """With `w: 1`: a write that waits for a follower would hide that follower's lag."""
    if not isinstance(server, Nexa):
        return command(b"SET", key.encode(), b"1"), command(b"GET", key.encode())
    return (server.encode(Request("insert", {"documents": [{"_id": key, "n": 1}], "w": 1}, "probes")),
            server.encode(Request("get", {"key": key}, "probes")))


def lags(leader: Server, follower: Server, seconds: float, tag: str) -> dict[str, float]:
    """Microseconds from the response to a write on the leader until a read on the follower finds
    it. They include the round trip of that read."""
    found, deadline = [], time.monotonic() + seconds
    with Link(leader) as writer, Link(follower) as reader:
        while time.monotonic() < deadline:
            write, read = write_and_read(leader, f"{tag}-{len(found)}")
            writer.ask(write)
            begin = time.perf_counter()
            while not has(reader, read):
                if time.perf_counter() - begin > 20:
                    raise TimeoutError(f"a write did not arrive on {follower.name} within 20 s")
            found.append(1e6 * (time.perf_counter() - begin))
            time.sleep(0.002)
    found.sort()
    return {"p50": found[len(found) // 2], "p99": found[len(found) * 99 // 100], "samples": len(found)}


# Processor time

class Share:
    """Holds processes to a part of one core while it is entered: by a control group where that may
    be made, else by stopping and continuing them (`how` says which)."""

    PERIOD_US = 20_000

    def __init__(self, pids: list[int], share: float):
        self.pids, self.share, self.groups, self.done = pids, share, [], threading.Event()
        self.how = self.controlled_by_group("/sys/fs/cgroup", "cgroup cpu.max") if pathlib.Path("/sys/fs/cgroup/cgroup.controllers").exists() \
            else self.controlled_by_group("/sys/fs/cgroup/cpu", "cgroup cpu.cfs_quota_us")

    def controlled_by_group(self, root: str, how: str) -> str:
        quota = round(self.PERIOD_US * self.share)
        try:
            for pid in self.pids:
                group = pathlib.Path(root) / f"nexadb-bench-{pid}"
                group.mkdir()
                self.groups.append(group)
                if (group / "cpu.max").exists():
                    (group / "cpu.max").write_text(f"{quota} {self.PERIOD_US}")
                else:
                    (group / "cpu.cfs_period_us").write_text(f"{self.PERIOD_US}")
                    (group / "cpu.cfs_quota_us").write_text(f"{quota}")
                (group / "cgroup.procs").write_text(f"{pid}")
            return how
        except OSError:
            self.leave_groups(root)
            return "SIGSTOP and SIGCONT"

    def leave_groups(self, root: str) -> None:
        for group in self.groups:
            try:
                for pid in (group / "cgroup.procs").read_text().split():
                    pathlib.Path(root, "cgroup.procs").write_text(pid)
                group.rmdir()
            except OSError:
                pass
        self.groups = []

    def __enter__(self) -> "Share":
        if not self.groups:
            self.threads = [threading.Thread(target=self.pulse, args=(pid,), daemon=True) for pid in self.pids]
            for thread in self.threads:
                thread.start()
        return self

    def pulse(self, pid: int) -> None:
        try:
            while not self.done.is_set():
                os.kill(pid, signal.SIGCONT)
                time.sleep(self.PERIOD_US * self.share / 1e6)
                os.kill(pid, signal.SIGSTOP)
                time.sleep(self.PERIOD_US * (1 - self.share) / 1e6)
            os.kill(pid, signal.SIGCONT)
        except ProcessLookupError:
            pass

    def __exit__(self, *_) -> None:
        self.done.set()
        if self.groups:
            self.leave_groups(str(self.groups[0].parent))
        else:
            for thread in self.threads:
                thread.join()


# The plain copy

def plain_copy(directory: pathlib.Path, byte_count: int) -> float:
    """Seconds to send a file that is in the page cache over loopback and have it on disk on the
    other side: what a full copy could take."""
    source, target = directory / "copy-source", directory / "copy-target"
    block = os.urandom(1 << 20)
    with open(source, "wb") as file:
        for _ in range(max(1, byte_count >> 20)):
            file.write(block)
        os.fsync(file.fileno())
    with socket.create_server(("127.0.0.1", 0)) as server:
        sender = multiprocessing.get_context("fork").Process(target=send_file, args=(server.getsockname()[1], source), daemon=True)
        begin = time.monotonic()
        sender.start()
        server.settimeout(60)
        link, _ = server.accept()
        link.settimeout(60)
        buffer = bytearray(1 << 20)
        with link, open(target, "wb", buffering=0) as file:
            while count := link.recv_into(buffer):
                file.write(memoryview(buffer)[:count])
            os.fsync(file.fileno())
        seconds = time.monotonic() - begin
        sender.join(60)
    source.unlink()
    target.unlink()
    return seconds


def send_file(port: int, path: pathlib.Path) -> None:
    with socket.create_connection(("127.0.0.1", port)) as link, open(path, "rb") as file:
        link.sendfile(file)
