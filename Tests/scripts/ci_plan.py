"""Chooses what CI runs after `make test`. Pure functions of the history and recorded durations.

A job is a stage or an end-to-end file. Jobs are taken in this order while they fit the budget: those
that always run, this run's share of the rotation, those that recent changes touch, and then the
next shares. The share comes before the changes, so that no amount of change can starve a test.
"""
import re
import zlib
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

ALWAYS = ("lint", "released-manual", "freed-arrays")
#: The stages of each share, together if they need the same build. With three shares, six runs
#: cover all of them even if every second run repeats its predecessor's.
SHARES = (
    ("checked-swift", "langchain", "odms", "spark", "fuzz-smoke"),
    ("client-swift", "client-go", "client-java", "client-rust", "round-trips", "released-removals"),
    ("client-javascript", "swift-vectors", "console", "packages"),
)
#: End-to-end files go to these by hash; the checked build fills most of the first share.
FILE_SHARES = (1, 2)
#: The commits of one push are assumed to span at most this long.
PUSH_SECONDS = 3 * 3600
#: A commit with more files, such as a renaming, says nothing about which test covers which source.
COMMIT_FILE_COUNT_MAX = 40


class Commit(NamedTuple):
    time: int
    paths: tuple[str, ...]


def run_number(history: Sequence[Commit]) -> int:
    """Counts windows of PUSH_SECONDS, each opened by the first commit after the one before. A push
    opens at most one, so the rotation skips no share. `history` is oldest first."""
    count, end = 0, 0
    for commit in history:
        if commit.time > end:
            count, end = count + 1, commit.time + PUSH_SECONDS
    return count


def recent_paths(history: Sequence[Commit]) -> set[str]:
    return {path for commit in history if commit.time >= history[-1].time - PUSH_SECONDS for path in commit.paths}


def share(job: str) -> int:
    by_hash = FILE_SHARES[zlib.crc32(job.encode()) % len(FILE_SHARES)]
    return next((number for number, names in enumerate(SHARES) if job in names), by_hash)


def short_name(job: str) -> str:
    return job.removeprefix("Tests/e2e/test_").removesuffix(".py")


def relevance(jobs: Collection[str], changed: Collection[str], subjects: Mapping[str, str],
              history: Iterable[Commit]) -> Counter[str]:
    """Scores the touched jobs: a changed test, a job of a changed subject, and a test that past
    commits changed together with a changed file (co-change mining; Zimmermann et al., 2004)."""
    scores = Counter({job: 1000 for job in jobs if job in changed})
    for expression, patterns in subjects.items():
        if any(re.search(expression, path) for path in changed):
            scores.update({job: 10 for job in jobs if any(fnmatchcase(short_name(job), each) for each in patterns.split())})
    code = {path for path in changed if path not in jobs and not path.endswith((".md", ".txt"))}
    together = Counter(path for commit in history if len(commit.paths) <= COMMIT_FILE_COUNT_MAX and not code.isdisjoint(commit.paths)
                       for path in commit.paths if path in jobs)
    return scores + Counter({job: min(count, 9) for job, count in together.items()})


def prioritize(jobs: Iterable[str], scores: Counter[str], number: int) -> dict[str, str]:
    """Returns the reason for each job, most urgent job first."""
    def rank(job: str) -> tuple[int, int, str]:
        turn = (share(job) - number) % len(SHARES)
        if job in ALWAYS:
            return 0, 0, "always"
        if turn == 0:
            return 1, 0, "this run's share"
        return (2, -scores[job], "touched") if scores[job] else (3, turn, "time remains")

    return {job: rank(job)[2] for job in sorted(jobs, key=rank)}


def fit(jobs: Iterable[str], needs: Mapping[str, Collection[str]], costs: Mapping[str, float], budget: float) -> list[str]:
    """Takes each job that still fits. A build that several jobs need is paid for once."""
    chosen, paid = [], set[str]()
    for job in jobs:
        unpaid = {job, *needs.get(job, ())} - paid
        cost = sum(costs[name] for name in unpaid)
        if cost <= budget or job in ALWAYS:
            chosen.append(job)
            paid |= unpaid
            budget -= cost
    return chosen
