"""`$regex` finds the same documents by a scan, by a range of keys and by a range of an index."""
import pytest

from rig import wire

TEXTS = ["a", "a b", "a#b", "ab", "abb", "abc", "ac", "b"]


@pytest.fixture(scope="module")
def link(node):
    with node.wire() as link:
        documents = [{"_id": text, "plain": text, "indexed": text} for text in TEXTS]
        assert link.ask(wire.CREATE_INDEX, {"collection": "texts", "keys": {"indexed": 1}}).type == wire.SUCCESS
        assert link.ask(wire.BATCH_WRITE, {"collection": "texts", "documents": documents}).type == wire.SUCCESS
        yield link


@pytest.mark.parametrize("pattern, options, expected", [
    # A quantifier skips flag groups and empty quotations.
    (r"^ab(?i)*$", "", ["a", "ab", "abb"]), (r"^ab\Q\E*$", "", ["a", "ab", "abb"]),
    (r"^ab(?s-i)\Q\E(?U)?$", "", ["a", "ab"]), (r"^ab\Q\E{0}c", "", ["ac"]),
    (r"^ab+(?i)?$", "", ["a", "ab", "abb"]), (r"^ab+?\Q\E*$", "", ["a", "ab", "abb"]),
    (r"^ab(?i)C", "", ["abc"]), (r"^ab(?i:C)*$", "", ["ab", "abc"]), (r"^ab\Qc\E*$", "", ["ab", "abc"]),
    # Option x leaves quotations as they are.
    (r"^ \Qa b\E $", "x", ["a b"]), (r"^a \Q#\E b # comment", "x", ["a#b"]), (r"^a\Q b", "x", ["a b"]),
    (r"^a \Q\E b $", "x", ["ab"]), (r"^a (\\Q)? b $", "x", ["ab"]),
])
def test_every_access_path_finds_all_matches(link, pattern, options, expected):
    for field in ("plain", "_id", "indexed"):
        found = link.ask(wire.QUERY, {"collection": "texts", "filters": {field: {"$regex": pattern, "$options": options}}})
        assert found.type == wire.SUCCESS, found.value
        assert sorted(document["_id"] for document in found.value) == expected, field
