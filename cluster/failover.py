#!/usr/bin/env python3
"""What a cluster does when its leader dies, in half a minute: the three nodes of `cluster/local`, writes with the default write concern, `kill -9` for the
leader, and a line a second with who leads and how many writes were acknowledged. In the end each acknowledged write is looked for.

    make failover        (or .venv-e2e/bin/python cluster/failover.py; CLUSTER_DATA and CLUSTER_PORT as for `cluster/local`)
"""
import logging
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "clients/python/src"))
from nexadb import NexaClient, NexaError  # noqa: E402

LOCAL = ROOT / "cluster/local"
DATA = Path(os.environ.get("CLUSTER_DATA", ROOT / "cluster-data")).absolute()
PORT = int(os.environ.get("CLUSTER_PORT", "6970"))
PORTS = {f"n{number + 1}": PORT + 10 * number for number in range(3)}
ADDRESS = "nexadb://" + ",".join(f"127.0.0.1:{port}" for port in PORTS.values()) + "/?timeoutMS=20000"
WRITERS, KILLED_AFTER, SECONDS = 8, 5, 20


class Writers:
    """Threads that each write one document after the other; the client finds the leader, and repeats what was lost on the way without doing it twice."""

    def __init__(self) -> None:
        self.keys: list[str] = []
        self.failed = 0
        self.longest_gap, self.last = 0.0, time.monotonic()
        self.is_over = False
        self.threads = [threading.Thread(target=self.write, daemon=True) for _ in range(WRITERS)]

    def write(self) -> None:
        with NexaClient(ADDRESS) as db:
            while not self.is_over:
                try:
                    key = db.create("failover", {"at": time.time()})["_id"]
                except NexaError:
                    self.failed += 1
                    continue
                now = time.monotonic()
                self.longest_gap, self.last = max(self.longest_gap, now - self.last), now
                self.keys.append(key)


def leader() -> str | None:
    """The name of the node that `nexadb cluster status` calls the leader."""
    shown = subprocess.run([LOCAL, "status"], capture_output=True, text=True).stdout
    return next((row[0] for row in map(str.split, shown.splitlines()) if len(row) > 2 and row[2] == "leader"), None)


def main() -> None:
    # Each writer's client warns of the lost leader, which would bury the lines of the seconds.
    logging.getLogger("nexadb").setLevel(logging.ERROR)
    subprocess.run([LOCAL, "start"], check=True)
    writers, killed = Writers(), None
    for thread in writers.threads:
        thread.start()
    for second in range(1, SECONDS + 1):
        before = len(writers.keys)
        time.sleep(1)
        leads = leader()
        print(f"{second:3} s   leader {leads or '-':4} {len(writers.keys) - before:6} writes acknowledged", flush=True)
        if second == KILLED_AFTER and leads:
            killed = leads
            os.kill(int((DATA / f"{leads}.pid").read_text()), signal.SIGKILL)
            print(f"        kill -9 {leads}", flush=True)
        if second == SECONDS - 5 and killed:
            subprocess.run([LOCAL, "start"], check=True, stdout=subprocess.DEVNULL)
            print(f"        {killed} is started again, and follows", flush=True)
    writers.is_over = True
    for thread in writers.threads:
        thread.join(30)
    with NexaClient(ADDRESS) as db:
        found = {document["_id"] for document in db.find("failover")}
    lost = [key for key in writers.keys if key not in found]
    print(f"{len(writers.keys)} writes were acknowledged, {len(lost)} of them are lost, {writers.failed} failed; "
          f"the longest time without one was {writers.longest_gap:.1f} s. The nodes go on: cluster/local stop ends them")
    sys.exit(1 if lost or killed is None else 0)


if __name__ == "__main__":
    main()
