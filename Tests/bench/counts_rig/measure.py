"""Runs the workloads against one binary."""

import statistics
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from rig.waiting import wait_until

from . import callgrind, data
from .client import TIMEOUT_SECONDS, Connection, Rejected, call
from .compare import Counts
from .node import CountedNode, Node
from .workloads import REPLICATED, ROUND_COUNT, SINGLE_NODE, Workload


@dataclass(frozen=True)
class Result:
    workload: Workload
    #: The medians of the rounds.
    counts: Counts
    #: Callgrind's output for the round with the median of the instructions.
    dumps: list[str]


def measure(binary: Path, names: Collection[str], directory: Path, preload: Path) -> Iterator[Result]:
    directory.mkdir()
    if any(workload.name in names for workload in SINGLE_NODE):
        with Node(binary, directory / "single") as loader:
            keys = data.load(loader)
            loader.stop(TIMEOUT_SECONDS)
        with CountedNode(binary, directory / "single", preload) as node:
            data.insert(node, "recent", data.order, data.RECENT_COUNT, keys["admin"])
            yield from run(SINGLE_NODE, names, [node], keys)
    if any(workload.name in names for workload in REPLICATED):
        with (
            CountedNode(binary, directory / "leader", preload, "--node-name", "leader", needs_time=True) as leader,
            CountedNode(binary, directory / "follower", preload, "--follow", f"127.0.0.1:{leader.port}", needs_time=True) as follower,
        ):
            wait_until(lambda: is_ready(follower), "the follower", TIMEOUT_SECONDS, every=0.2)
            leader.send("stop")
            follower.send("stop")
            yield from run(REPLICATED, names, [leader, follower], {})


def is_ready(node: Node) -> bool:
    try:
        return bool(call(node.http_port, "GET", "/health/ready"))
    except Rejected:
        return False


def run(workloads: Sequence[Workload], names: Collection[str], nodes: Sequence[CountedNode], keys: Mapping[str, str]) -> Iterator[Result]:
    """Counts the work of all nodes for requests to the first. The workloads before a selected one
    run too, so that it meets the same data in every selection."""
    last = max(index for index, workload in enumerate(workloads) if workload.name in names)
    for workload in workloads[: last + 1]:
        api_key = keys.get(workload.user, "")
        is_http = not workload.request(0, api_key)[0].startswith(b"NEXA")
        counted = nodes if workload.name in names else []
        for node in counted:
            node.send("instrumentation on")
        try:
            connection = Connection(nodes[0].http_port) if is_http else data.connect(nodes[0], api_key)
            rounds = [run_round(workload, number, connection, api_key, counted) for number in range(ROUND_COUNT)][1:]
        except Rejected as error:
            print(f"{workload.name} is skipped: {error}", file=sys.stderr)
            continue
        if counted:
            yield summarize(workload, rounds)


def run_round(workload: Workload, number: int, connection: Connection, api_key: str, nodes: Sequence[CountedNode]) -> list[str]:
    for first in range(number * workload.count, (number + 1) * workload.count, workload.depth):
        # Otherwise a request may or may not share a turn or a wake-up with the one before it.
        for node in nodes:
            node.wait_idle()
        messages = [message for index in range(workload.depth) for message in workload.request(first + index, api_key)]
        responses = connection.exchange(messages, workload.status)
        if workload.expected not in repr(responses):
            raise Rejected(f"unexpected response {responses!r:.200}")
    return [dump for node in nodes for dump in node.dump()]


def summarize(workload: Workload, rounds: Sequence[list[str]]) -> Result:
    profiles = [callgrind.parse(dumps) for dumps in rounds]
    totals = {metric: [profile[metric].total() for profile in profiles] for metric in callgrind.METRICS}
    medians = {metric: statistics.median_low(values) for metric, values in totals.items()}
    counts = {metric: round(median / workload.count, 3) for metric, median in medians.items()}
    return Result(workload, counts, rounds[totals["instructions"].index(medians["instructions"])])
