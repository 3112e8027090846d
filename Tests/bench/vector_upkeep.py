"""A node's vector searches while its vectors are replaced, and after a restart. Single runs."""

import multiprocessing
import pathlib
import signal
import statistics
import time

import numpy as np
from generators import prepare, replay
from search_servers import request
from systems.server import Link
from vector_data import QUERIES, SEED
from vector_servers import Nexa

from rig import wire

EFFORT = "balanced"
#: Updates in one BATCH_WRITE.
BATCH = 100
#: The number of consecutive samples that count as "right after" the last update.
SAMPLES_AFTER = 4


def _write(node: Nexa, requests: list[bytes], pace: int | None) -> None:
    with Link(node) as link:
        begin = time.monotonic()
        for number, frame in enumerate(requests):
            if pace:
                time.sleep(max(0.0, begin + number * BATCH / pace - time.monotonic()))
            link.ask(frame)


def _rate(samples: list[dict]) -> float:
    return sum(each["requests"] for each in samples) / sum(each["seconds"] for each in samples)


class Replacement:
    """Shuffles the vectors among a random half of the documents. The set of vectors stays the same,
    so the rates and recalls before and after are comparable."""

    def __init__(self, node: Nexa, seconds: float):
        self.node, self.seconds, self.rng = node, seconds, np.random.default_rng(SEED + 1)
        #: The number of the vector that each document holds.
        self.held = np.arange(len(node.dataset.vectors))

    def _updates(self) -> list[bytes]:
        numbers = self.rng.permutation(len(self.held))[:len(self.held) // 2]
        self.held[numbers] = self.held[self.rng.permutation(numbers)]
        vectors = self.node.dataset.vectors
        return [request(wire.BATCH_WRITE, operations=[{"op": "update", "key": str(number), "updates": {"vector": vectors[self.held[number]].tobytes()}}
                                                      for number in numbers[start:start + BATCH]])
                for start in range(0, len(numbers), BATCH)]

    def _steady(self, path: pathlib.Path) -> float:
        return statistics.median(replay(self.node, path, 1, self.seconds, warm_up=self.seconds / 4)["rate"] for _ in range(3))

    def _recall(self) -> float:
        found = self.node.found("level", EFFORT, None, QUERIES)
        return self.node.dataset.recall([self.held[list(map(int, ids))] for ids in found], None)

    def run(self, pace: int | None) -> dict:
        """`pace` is in updates a second. The writer is another process, and its requests are
        encoded beforehand, so that it takes little processor time from the node."""
        node, updates = self.node, self._updates()
        path = prepare(node, node.searches(EFFORT, None, range(QUERIES)))
        steady = self._steady(path)
        writer = multiprocessing.get_context("fork").Process(target=_write, args=(node, updates, pace), daemon=True)
        writer.start()
        begin, during = time.monotonic(), []
        while not during or writer.is_alive():
            during.append(replay(node, path, 1, self.seconds))
        elapsed = time.monotonic() - begin
        if writer.exitcode != 0:
            raise OSError("the writer failed")
        after = [replay(node, path, 1, self.seconds) for _ in range(SAMPLES_AFTER)]
        node.rest()
        # The last sample extends beyond the last update.
        return {"pace": pace, "updates": len(self.held) // 2 / elapsed, "steady": steady, "during": _rate(during[:-1] or during),
                "after": _rate(after), "worst": min(each["rate"] for each in during + after), "recall": self._recall(), "rested": self._steady(path)}


def restart(node: Nexa) -> dict[str, str]:
    """The node's memory so far, and the time from its start to its first result."""
    status = node.counters("status")
    results = {f"resident MiB with --memory {node.bench.options.memory}": f"{status['VmRSS'] >> 20:,}, at most {status['VmHWM'] >> 20:,}"}
    for how in (signal.SIGKILL, signal.SIGTERM):
        node.process.send_signal(how)
        node.process.wait()
        begin = time.monotonic()
        node.start()
        node.found("level", EFFORT, None, 1)
        results[f"start to first result after {how.name}"] = f"{time.monotonic() - begin:.2f} s"
    return results
