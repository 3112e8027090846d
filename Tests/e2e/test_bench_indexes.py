"""`make bench-indexes` in its quick form: it measures nothing, and shows that both servers are asked, and give the same answers."""
import shutil
import sys
import tempfile
from pathlib import Path

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402

WHAT = {"key", "equality", "range", "scattered", "page", "compound", "count"}
WHOLE = {"distinct", "distinct_steps", "group", "build"}


@pytest.fixture
def data():
    """A directory that PostgreSQL's own user can reach, as those of the tests cannot be."""
    directory = Path(tempfile.mkdtemp(prefix="nexadb-indexes-", dir="/var/tmp"))
    directory.chmod(0o755)
    yield directory
    shutil.rmtree(directory)


def test_quick_comparison_of_indexes_drives_both_peers(tmp_path, data):
    try:
        results, report = quick("indexes", tmp_path, "--data", data)
    except AssertionError as error:
        if "PostgreSQL is missing" in str(error):
            pytest.skip("PostgreSQL is missing")
        raise
    creates = {f"creates{count}" for count in (0, 1, 3)}
    assert {(r["what"], r["connections"], r["peer"]) for r in results} == {
        (what, connections, peer) for peer in ("NexaDB", "PostgreSQL")
        for what, connections in [*((what, connections) for what in WHAT | creates for connections in (1, 16)), *((what, 1) for what in WHOLE)]}
    assert all(r["rate"] > 0 for r in results)
    assert "| aim | result |" in report
