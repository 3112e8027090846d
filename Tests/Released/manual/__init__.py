"""The manual of a release, checked against a later build.

A suite turns the manual into cases, such as one example or one flag, and reports on each.
"""
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]

#: For each case its failure, or None if it passed.
Results = dict[str, str | None]


@dataclass(frozen=True)
class Build:
    """What is checked."""

    binary: str
    #: The Python and JavaScript clients, as install_clients.sh leaves them.
    clients: Path
