"""The manual lists exactly the names that `--disable-optimizations` accepts."""
import re

from rig.node import ROOT
from rig.optimizer.metamorphic import optimizations


def test_the_documented_optimizations_are_those_of_the_node() -> None:
    page = (ROOT / "docs/internals/optimizer.md").read_text()
    assert sorted(re.findall(r"^\| `([a-z-]+)` \|", page, re.MULTILINE)) == sorted(optimizations())
