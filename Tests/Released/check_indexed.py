"""Checks the store of make_indexed.py: its probes hold, and its indexes are used as stored."""
import re
from pathlib import Path

import node as nodes
import wire
from features import FEATURES, contains, text
from make_indexed import VECTOR_INDEXES, VECTORS
from node import Node, Report, tool

#: Releases whose vector indexes have no stopping rules, so that a leader retrains them.
RETRAINED = {"a19e035b"}
CACHED = r'nexadb_vector_cache_bytes\{kind="clusters"\} [1-9]'


def check_probes(report: Report, link: wire.Wire, probes: list[dict], name: str) -> None:
    for probe in probes:
        _, response = link.call(probe["type"], wire.Raw(bytes.fromhex(probe["payload"])))
        response.get("indexes", []).sort(key=lambda index: index["name"])  # unspecified order
        for index in response.get("indexes", []):
            # `vectors` counts at the last training, which may follow the probe that deletes one.
            if index.get("vectors") == VECTORS - 1:
                index["vectors"] = VECTORS
        report.check(contains(response, probe["expected"]),
                     f"{name}: {probe['what']}: {nodes.short(probe['expected'])} is not in {response}")


def built(running: Node) -> list[str]:
    """The names of the indexes that this process has built."""
    return sorted(re.findall(r"index built.*\bindex=(\w+)", running.output()))


def rebuilt(running: Node, link: wire.Wire) -> list[str]:
    """Returns the stored indexes that were built again: at least one, if any is due.

    Each kind has a background thread that visits all its indexes in a round. Once it has built a
    new one, it has therefore begun whatever the stored ones need.
    """
    link.ask(wire.CREATE, {"collection": "new", "data": {"vector": [1.0, 0.0], "text": "a"}})
    for name, definition in (("new_plain", {"keys": "text"}),
                             ("new_vector", {"keys": "vector", "vector": {}}),
                             ("new_text", {"keys": ["text"], "text": {}})):
        link.ask(wire.CREATE_INDEX, {"collection": "new", "name": name, **definition})
    nodes.wait(lambda: not any(one.get("collection")
                               for one in link.ask(wire.LIST_OPERATIONS, {})["operations"]),
               "end of the index builds", 120)
    link.ask(wire.DROP_COLLECTION, {"collection": "new"})
    return [name for name in built(running) if not name.startswith("new_")]


def check(report: Report, binary: str, data: Path, release: str, content: dict) -> None:
    """Sends the probes after recovery, after the background work, and after a clean restart."""
    vectors = [precision for _, _, precision in VECTOR_INDEXES] if release in RETRAINED else []
    texts = []
    if "analyzers" in content and text.fingerprints(binary, data.parent) != content["analyzers"]:
        report.note(f"{release}: the analyzer or its libraries differ, so text indexes are rebuilt")
        texts = [*text.LANGUAGES.values()]
    for name, due in (("indexed", sorted(vectors + texts)), ("indexed, opened again", [])):
        found = tool(binary, "check", "--quiet", data)
        report.check(found.returncode == 0, f"{name}: nexadb check: {found.stdout[-300:]}{found.stderr[-300:]}")
        with Node(binary, data) as running, wire.Wire(running.port, features=FEATURES) as link:
            # Unlike a vector index, a text index does not serve during its rebuild.
            nodes.wait(lambda: {*due} & {*texts} <= {*built(running)}, "rebuilt text indexes")
            check_probes(report, link, content["indexed"], name)
            nodes.wait(lambda: {*due} <= {*built(running)}, "retraining", 120)
            report.equal(rebuilt(running, link), due, f"{name}: rebuilt indexes")
            if due:  # A retrained index has no cached partitions until it is searched.
                check_probes(report, link, content["indexed"], f"{name}, rebuilt")
            # Searches use sketches only for the partitions that earlier ones had cached.
            nodes.wait(lambda: re.search(CACHED, running.http("/metrics")[1]), "cached partitions")
            check_probes(report, link, content["indexed"], f"{name}, second pass")
            report.equal(running.stop(), 0, f"{name}: exit code")
