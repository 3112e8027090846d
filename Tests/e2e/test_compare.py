"""`make bench` in its quick form: it measures nothing, and shows that the comparison works from end to end."""
import json
import sys

import msgpack
import pytest

from rig import wire
from rig.node import ROOT, tool

sys.path.append(str(ROOT / "Tests/bench"))
from smoke import quick  # noqa: E402

GRID = ["reads", "creates", "updates", "ycsb-a"]


def test_quick_comparison_drives_all_peers_without_an_error(tmp_path):
    parts = ",".join([*GRID, "batch", "scan", "check"])
    assert "pieces are missing" in quick("compare", tmp_path, "--only", parts, "--stop-after", 0.01)[1]
    results, report = quick("compare", tmp_path, "--only", parts, "--resume")
    peers = ["NexaDB", "Redis"] if "Valkey is skipped" in report else ["NexaDB", "Redis", "Valkey"]
    cells = sorted((r["part"], r["document_bytes"], r["in_flight"], r["peer"]) for r in results if r["part"] in GRID)
    assert cells == sorted((part, size, depth, peer) for part in GRID for size in (100, 1000) for depth in (1, 16) for peer in peers)
    assert all(r["errors"] == 0 and r["requests"] > 0 for r in results if r["part"] != "memory")
    table = (tmp_path / "compare.md").read_text()
    assert "| 1 KB | YCSB A | 16 x 16 |" in table and "pieces are missing" not in table


@pytest.mark.parametrize("size", [58, 65, 96, 100, 321, 1000, 65_600])
def test_documents_have_the_size_that_was_asked_for(node, size):
    name = f"sized{size}"
    ran = tool("bench", "--port", str(node.port), "--mix", "get", "--collection", name, "--records", "10", "--requests", "300",
               "--document-bytes", str(size), "--json", "-")
    assert ran.returncode == 0, ran.stderr
    assert json.loads(ran.stdout)["verified"] >= 2
    with node.wire() as link:
        found = link.ask(wire.QUERY, {"collection": name, "limit": 3}).value
    for document in found:
        written = {key: value for key, value in document.items() if not key.startswith("_")}
        assert len(msgpack.packb(written)) == size, document
    assert len({str(document) for document in found}) == 3
    other = tool("bench", "--port", str(node.port), "--collection", name, "--records", "10", "--document-bytes", "200")
    assert other.returncode == 1 and "--drop" in other.stderr
