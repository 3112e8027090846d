"""Replays MongoDB's recorded responses; `rig/differential` describes the cases and the live run."""
import contextlib
import re

import pytest

from rig import differential
from rig.differential import runner
from rig.differential.nexadb import NexaDB
from rig.node import ROOT

FAMILIES = differential.families()


@pytest.mark.parametrize("family", FAMILIES)
def test_results_are_those_of_mongodb(node, report, family):
    with contextlib.closing(NexaDB(node)) as nexadb:
        tally = runner.replay(family, FAMILIES[family], nexadb)
    report(f"MongoDB's recorded {family}: {tally}")
    assert not tally.differences, "\n".join(map(str, tally.differences[:5]))
    assert tally.cases >= FAMILIES[family].SAMPLE


@pytest.mark.parametrize("family", FAMILIES)
def test_the_sample_has_every_fixed_case(family):
    recorded = {repr(case) for case, _ in runner.recorded(family)}
    assert [case for case in FAMILIES[family].FIXED if repr(case) not in recorded] == [], "python -m rig.differential --record"


def test_every_exemption_names_a_documented_difference():
    rows = re.findall(r"^- \*\*(.+?)\*\*", (ROOT / "docs/reference/mongodb.md").read_text(), re.MULTILINE)
    assert [each.row for family in FAMILIES.values() for each in family.EXEMPTIONS if each.row not in rows] == []
