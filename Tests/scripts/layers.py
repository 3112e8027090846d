#!/usr/bin/env python3
"""Checks the layering of the Swift modules; exits with 1 and a line for each violation.

SwiftPM refuses cycles, but lets a file import any module that happens to be built before it.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
#: Bottom up. A module may depend only on lower layers, so those of one layer compile in parallel.
LAYERS: list[set[str]] = [
    {"NexaSystem", "NexaWire", "NexaTLS", "NexaClientConfiguration", "NexaDoctor", "NexaText", "NexaGeometry", "NexaConsole"},
    {"NexaWAL", "NexaTable", "NexaWorkspace", "NexaClient", "NexaBlockingClient", "NexaShellText", "NexaObjectStore", "NexaResources",
     "NexaDocumentModel"},
    {"NexaManifest"},
    {"NexaStorage", "NexaClientTLS", "NexaTransfer", "NexaShell"},
    {"NexaDocuments", "NexaReplication"},
    {"NexaTextIndex", "NexaOptimizer", "NexaBackup", "NexaSettings", "NexaTestKit"},
    {"NexaQuery", "NexaCluster", "NexaTracing", "NexaTransactions", "NexaWitness"},
    {"NexaAggregation", "NexaTextSearch", "NexaVectorSearch", "NexaAccess", "NexaProfiling"},
    {"NexaCommands", "NexaBench"},
    {"NexaServer", "NexaTools"},
    {"NexaGateway", "NexaBackupService"},
    {"nexadb"},
]
IMPORT = re.compile(r"^(?:@\w+ |\w+ )*import (\w+)$", re.MULTILINE)

Graph = dict[str, set[str]]


def read_targets() -> dict[str, Any]:
    """The targets of Package.swift by name, as SwiftPM describes them."""
    with tempfile.TemporaryDirectory() as scratch:  # .build may be locked by a running build
        command = [os.environ.get("SWIFT", "swift"), "package", "--scratch-path", scratch, "dump-package"]
        package = json.loads(subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout)
    return {target["name"]: target for target in package["targets"]}


def reachable(graph: Graph, module: str) -> set[str]:
    return {found for direct in graph[module] for found in {direct} | reachable(graph, direct)}


def check_layer(graph: Graph, module: str) -> list[str]:
    levels = {name: level for level, layer in enumerate(LAYERS) for name in layer}
    if module not in levels:
        return [f"{module} is in no layer: add it to LAYERS in Tests/scripts/layers.py"]
    return [f"{module} depends on {other}, which is not in a lower layer"
            for other in sorted(graph[module]) if levels.get(other, -1) >= levels[module]]


def check_files(graph: Graph, module: str, files: dict[str, str]) -> list[str]:
    forbidden = graph.keys() - reachable(graph, module)
    return [f"{path}: imports {other}, on which {module} does not depend in Package.swift"
            for path, text in files.items() for other in IMPORT.findall(text) if other in forbidden]


def main() -> int:
    targets = read_targets()
    graph = {name: {each["byName"][0] for each in target["dependencies"] if "byName" in each}
             for name, target in targets.items()}
    found = [f"{name} is part of the client and has unsafe flags, which prevent a dependency by version"
             for name in sorted({"NexaClientTLS"} | reachable(graph, "NexaClientTLS"))
             if any("unsafeFlags" in setting["kind"] for setting in targets[name]["settings"])]
    for folder in sorted([*ROOT.glob("Sources/*/"), *ROOT.glob("Tests/*Tests/")]):
        if folder.name not in graph:
            found.append(f"{folder.relative_to(ROOT)} is not a target in Package.swift")
            continue
        files = {path.relative_to(ROOT).as_posix(): path.read_text() for path in sorted(folder.rglob("*.swift"))}
        if folder.parent.name == "Sources":
            found += check_layer(graph, folder.name)
        found += check_files(graph, folder.name, files)
    for line in found:
        print(line)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
