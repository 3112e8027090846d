"""Reads callgrind's profiles (https://valgrind.org/docs/manual/cl-format.html)."""

import re
from collections import Counter
from collections.abc import Iterable

#: Totals by metric and function.
Profile = dict[str, Counter[str]]

METRICS = ("instructions", "allocations", "system_calls")
EVENTS = {"instructions": "Ir", "system_calls": "sysCount"}
ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc", "memalign"}
#: The function of preload.c whose cost, with that of its callees, is not the node's.
OVERHEAD = "counts_hold_baton"
#: Their system calls are subtracted: whether a lock is contended is up to the scheduler.
LOCKING = {"pthread_mutex_lock", "pthread_mutex_unlock", "pthread_cond_clockwait"}
FUNCTION = re.compile(r"(c?fn)=\((\d+)\)(?: ([^@]*))?")


def parse(dumps: Iterable[str]) -> Profile:
    """Sums the dumps of several threads. An allocation is charged to the allocator's caller."""
    profile: Profile = {metric: Counter() for metric in METRICS}

    def add(line: str, function: str, sign: int, metrics: Iterable[str] = EVENTS) -> None:
        costs = line.split()
        for metric in metrics:
            if columns[metric] < len(costs):
                profile[metric][function] += sign * int(costs[columns[metric]])

    for dump in dumps:
        names: dict[str, str] = {}
        current = {"fn": "", "cfn": ""}
        leaves_object = False
        lines = iter(dump.splitlines())
        for line in lines:
            if line.startswith("events:"):
                columns = {metric: line.split().index(event) for metric, event in EVENTS.items()}
            elif match := FUNCTION.match(line):
                current[match[1]] = names.setdefault(match[2], match[3])
            elif line.startswith("cob="):
                leaves_object = True
            elif line.startswith("calls="):
                caller, callee, inclusive = current["fn"], current["cfn"], next(lines)
                if callee == OVERHEAD:
                    add(inclusive, callee, -1)
                elif leaves_object and caller != OVERHEAD:  # The C library also calls itself.
                    if callee in ALLOCATORS:
                        profile["allocations"][caller] += int(line[6:].split()[0])
                    elif callee in LOCKING:
                        add(inclusive, callee, -1, ["system_calls"])
                leaves_object = False
            elif line and line[0] in "0123456789+-*":
                add(line, current["fn"], 1)
    return profile


def thread_ids(scheduler_report: str) -> dict[int, int]:
    """The kernel's thread ids by valgrind's, from the output of `v.info scheduler`."""
    found = re.findall(r"^Thread (\d+):.*\(lwpid (\d+)\)", scheduler_report, re.MULTILINE)
    return {int(thread): int(kernel) for thread, kernel in found}
