"""Reads the result of a stage from its log, and formats the summary of a run."""
import re
from dataclasses import dataclass, field

SWIFT_TOTAL = re.compile(r"Test run with (\d+) tests?.* (passed|failed) after")
#: The closing line of pytest, which the project's scripts print too.
TOTALS = re.compile(r"(=+ )?\d+ (passed|failed|skipped|error)")
FAILURE = re.compile(r"(FAILED|ERROR) \S+::|FAIL |\S+ Test .* (failed after|recorded an issue)|not ok \d")
SWIFT_SKIP = re.compile(r"\S+ Test (.* skipped\b.*)")
PYTEST_SKIP = re.compile(r"SKIPPED (\[\d+\] .*)")
PYTEST_PROGRESS_WITH_FAILURE = re.compile(r"^[.sx]*[FE][.sxFE]*( +\[ *\d+%\])?$", re.MULTILINE)


@dataclass
class Result:
    name: str
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    #: A line for each, as its runner names it; those of skips have the reason.
    failures: list[str] = field(default_factory=list)
    skips: list[str] = field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0


def parse(name: str, log: str, status: int, has_tests: bool) -> Result:
    """A stage fails by its counts, by its exit status, or by having run no test."""
    result = Result(name)
    # Swift Testing puts the comment of an issue on the line after it.
    lines = log.replace("\n↳ ", " ↳ ").splitlines()
    result.failures = list(dict.fromkeys(line[:500] for line in lines if FAILURE.match(line)))
    swift_skips = [skip[1] for line in lines if (skip := SWIFT_SKIP.match(line))]
    result.skips = swift_skips + [skip[1] for line in lines if (skip := PYTEST_SKIP.match(line))]
    for line in lines:
        if total := SWIFT_TOTAL.search(line):
            failed = len(re.findall(r"^\S+ Test (?!run with).* failed after", log, re.MULTILINE))
            failed = max(1, failed) if total[2] == "failed" else 0
            result.passed += int(total[1]) - failed - len(swift_skips)
            result.failed += failed
            result.skipped += len(swift_skips)
        elif TOTALS.match(line):
            for number, word in re.findall(r"(\d+) (passed|failed|error|skipped)", line):
                result.passed += int(number) * (word == "passed")
                result.skipped += int(number) * (word == "skipped")
                result.failed += int(number) * (word in ("failed", "error"))
    if status != 0 or (has_tests and result.passed + result.skipped == 0):
        result.failed = max(1, result.failed)
    return result


def cut_short(name: str, log: str) -> Result:
    """The result of a stage that was stopped for lack of time: it fails if a test has failed so far."""
    result = parse(name, log, status=0, has_tests=False)
    result.failed = max(result.failed, bool(result.failures or PYTEST_PROGRESS_WITH_FAILURE.search(log)))
    result.skipped += 1
    result.skips.append("stopped before its end: the time budget is spent")
    return result


def summary(results: list[Result], seconds: float) -> list[str]:
    lines = [f"{each.name:<20} {each.passed:>6} passed {each.failed:>4} failed {each.skipped:>4} skipped"
             f" {each.seconds:>6.0f} s {each.cpu_seconds:>6.0f} s of CPU" for each in results]
    lines.append(f"{'total':<59} {seconds:>6.0f} s {sum(each.cpu_seconds for each in results):>6.0f} s of CPU")
    if skips := [f"  {each.name}: {skip}" for each in results for skip in each.skips]:
        lines += ["", "Skipped", *skips]
    if failures := [f"  {each.name}: {failure}" for each in results if each.failed
                    for failure in each.failures[:8] or ["see its log"]]:
        lines += ["", "Failed", *failures]
    return lines


def totals(results: list[Result]) -> str:
    return (f"{sum(each.passed for each in results)} passed, {sum(each.failed for each in results)} failed, "
            f"{sum(each.skipped for each in results)} skipped")
