"""surface.tsv: the surface of all releases as one sorted list, with a fact per line.

A line has the keys that lead to a value, the value as JSON, and the first release with that fact,
separated by tabs. Each element of a list is a fact of its own, except in `needs`, which `compare`
treats as a whole. If releases differ in a value, each variant has its line.
"""
import json
from collections.abc import Iterator
from pathlib import Path

PATH = Path(__file__).resolve().parents[1] / "surface.tsv"


def flatten(value: object, keys: tuple[str, ...] = ()) -> Iterator[str]:
    """Yields the facts of a surface, as lines without a release."""
    is_whole = not value or keys[-1:] == ("needs",)
    if isinstance(value, dict) and not is_whole:
        for key, inner in value.items():
            if not key.isprintable():
                raise ValueError(f"the key {key!r} of {keys} does not fit in a column")
            yield from flatten(inner, (*keys, key))
        return
    parts = [[one] for one in value] if isinstance(value, list) and not is_whole else [value]
    for part in parts:
        yield "\t".join([*keys, json.dumps(part)])


def nest(fact: str) -> dict:
    """Returns the surface that has only this fact."""
    *keys, text = fact.split("\t")
    value = json.loads(text)
    for key in reversed(keys):
        value = {key: value}
    return value


def read() -> dict[str, str]:
    """Returns each fact with its first release."""
    return dict(line.rsplit("\t", 1) for line in PATH.read_text("utf-8").splitlines())


def add(release: str, surface: dict) -> None:
    """Adds the facts that no earlier release has."""
    facts = dict.fromkeys(flatten(surface), release) | read()
    PATH.write_text("".join(sorted(f"{fact}\t{first}\n" for fact, first in facts.items())), "utf-8")
