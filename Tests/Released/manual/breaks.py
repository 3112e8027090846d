"""The exceptions of breaks.toml, and the entries of the changelog that permit them."""
import re
import tomllib
from typing import NamedTuple


class Edit(NamedTuple):
    """An upgrade step, applied to a file of the release."""

    file: str
    old: str
    new: str


class Break(NamedTuple):
    #: The title of its entry in the changelog.
    entry: str
    #: The cases that fail because of it.
    cases: list[str]
    #: With these the cases must pass. Without any, the cases are exempt.
    edits: list[Edit]


def parse(text: str) -> list[Break]:
    return [Break(**{**table, "edits": [Edit(**edit) for edit in table.get("edits", [])]})
            for table in tomllib.loads(text).get("break", [])]


def unreleased_entries(changelog: str) -> list[str]:
    """The bullets under the heading "Unreleased", each on one line."""
    section = changelog.partition("\n## Unreleased\n")[2].partition("\n## ")[0]
    return [" ".join(bullet.split()) for bullet in re.findall(r"^- (.*(?:\n+  .*)*)", section, re.MULTILINE)]


def problems(breaks: list[Break], changelog: str) -> list[str]:
    """Every entry needs a title and an upgrade step, and every exception an entry and a case."""
    entries = {entry: re.fullmatch(r"\*\*(.+?)\*\* .*\bUpgrade: \S.*", entry) for entry in unreleased_entries(changelog)}
    titles = {match[1] for match in entries.values() if match}
    return [*(f"the changelog's entry lacks a title or an upgrade step: {entry}" for entry, match in entries.items() if not match),
            *(f"the changelog has no unreleased entry {each.entry!r}" for each in breaks if each.entry not in titles),
            *(f"the exception {each.entry!r} names no case" for each in breaks if not each.cases)]
