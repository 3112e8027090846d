"""Judges what an interface did with a sample, and prints the matrix."""
import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from samples import Sample, pack
from store import COUNTS, placeholder

from rig.ids import REFUSAL

WRITE, READ, CONDITION, WRITE_BACK = STEPS = ("write", "read", "condition", "write back")
#: From best to worst, with the sign of each in the matrix.
SIGNS = {"exact": ".", "warns": "w", "refused": "r", "listed": "t", "wrong": "X"}
#: The one warning that excuses a change: the console's CSV has no types, and names the format that has.
WARNING = "NDJSON keeps it"
TYPE_NAMES = {"timestamp": r"timestamp|date|nanosecond", "decimal": "decimal", "uuid": "uuid", "objectId": r"objectid|\$oid",
              "regex": r"regex|regular ?expression", "double": r"double|NaN|Infinity"}
SECTION = "## What a language cannot represent"


class Cell(NamedTuple):
    interface: str
    step: str
    sample: Sample
    verdict: str
    #: Where the value came from, what became of it, and what the interface said.
    detail: str = ""


def names_cause(sample: Sample, message: str) -> bool:
    """JSON has no constructors, so the shell's syntax is a cause too. The list of all types of ids is none."""
    return bool(re.search(f"{WARNING}|shell|{TYPE_NAMES.get(sample.type, sample.type)}", message.replace(REFUSAL, ""), re.IGNORECASE))


def judge_write(sample: Sample, found: list[dict], message: str) -> str:
    """`found` are the documents with the sample's name. No warning excuses a second document."""
    if pack(found) == pack([sample.document]):
        return "exact"
    if found in ([], [placeholder(sample)]):
        return "refused" if names_cause(sample, message) else "wrong"
    return "warns" if len(found) == 1 and WARNING in message else "wrong"


def judge_condition(sample: Sample, operator: str, count: int | None, message: str) -> str:
    """`count` is None for a refusal. No warning excuses a wrong match."""
    if count is None:
        return "refused" if names_cause(sample, message) else "wrong"
    return "exact" if count == COUNTS[operator] else "wrong"


def exceptions(manual: str) -> set[tuple[str, str, str]]:
    """The manual's table as (language, kind, step). Its first three columns are comma-separated."""
    section = manual.partition(SECTION)[2].partition("\n## ")[0]
    rows = [line.split("|")[1:4] for line in section.splitlines() if line.startswith("|")][2:]
    assert rows, f"the manual has no table under {SECTION!r}"
    columns = ([[name.strip() for name in column.split(",")] for column in row] for row in rows)
    return {(language, kind, step) for languages, kinds, steps in columns for language in languages for kind in kinds for step in steps}


def apply_exceptions(cells: Iterable[Cell], listed: set[tuple[str, str]]) -> tuple[list[Cell], set[tuple[str, str]]]:
    """Excuses the cells of each listed (kind, step). Also returns the entries that none needs."""
    judged = [cell._replace(verdict="listed") if cell.verdict != "exact" and (cell.sample.kind, cell.step) in listed else cell
              for cell in cells]
    return judged, listed - {(cell.sample.kind, cell.step) for cell in judged if cell.verdict == "listed"}


def render(cells: Sequence[Cell]) -> list[str]:
    """A row for each kind and a column for each interface, with the worst verdict of each step."""
    worst: dict[tuple[str, str, str], int] = defaultdict(lambda: -1)
    for cell in cells:
        place = cell.sample.kind, cell.interface, cell.step
        worst[place] = max(worst[place], list(SIGNS).index(cell.verdict))
    interfaces = list(dict.fromkeys(cell.interface for cell in cells))
    kinds = dict.fromkeys(cell.sample.kind for cell in sorted(cells, key=lambda cell: cell.sample.name))
    signs = [*SIGNS.values(), " "]
    lines = [f"{'':26}{'|    ' * number}{interface}" for number, interface in enumerate(interfaces)]
    lines += [f"{kind:26}" + " ".join("".join(signs[worst[kind, interface, step]] for step in STEPS) for interface in interfaces)
              for kind in kinds]
    return [*lines, f"{len(cells)} checks. Each column: {', '.join(STEPS)}. {', '.join(f'{sign} {name}' for name, sign in SIGNS.items())}"]
