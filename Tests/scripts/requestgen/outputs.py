"""Runs the emitters and compares their output with the working tree."""

from __future__ import annotations

import json
import re
from pathlib import Path

from . import calls
from .emit import (
    console,
    docs,
    gateway,
    go_client,
    java_client,
    javascript_client,
    openapi,
    python_client,
    rust_client,
    shell_help,
    swift_client,
    swift_steps,
    swift_wire,
)
from .load import load
from .model import Table, TableError

TABLE = "Sources/Protocol/NexaWire/Table"
OPENAPI_PARTS = "Sources/Server/NexaGateway/OpenAPI/Parts"


def openapi_document(root: Path, table: Table) -> openapi.JSON:
    parts: dict[str, openapi.JSON] = {}
    for name in openapi.PARTS:
        try:
            parts[name] = json.loads((root / OPENAPI_PARTS / f"{name}.json").read_text(encoding="utf-8"))
        except json.JSONDecodeError as error:
            raise TableError(f"{OPENAPI_PARTS}/{name}.json: {error}") from None
    return openapi.document(table, parts)


def with_block(path: str, page: str, name: str, body: str) -> str:
    """Replaces a generated block of a hand-written page."""
    start, end = f"<!-- generated: {name} -->\n", "<!-- end generated -->\n"
    page, count = re.subn(f"{start}.*?{end}", lambda _: f"{start}\n{body}\n\n{end}", page, flags=re.DOTALL)
    if count != 1:
        raise TableError(f"{path}: expected one block from '{start.strip()}' to '{end.strip()}'")
    return page


def contents(root: Path) -> dict[str, str]:
    """The expected text of each generated file, by its path from `root`."""
    table = load(root / TABLE)
    document = openapi_document(root, table)
    files = openapi.files(document) | gateway.files(table, document) | console.files(root)
    clients = (swift_client, python_client, javascript_client, go_client, java_client, rust_client)
    for emitter in (swift_wire, swift_steps, *clients, shell_help, docs):
        files |= emitter.files(table)
    for client in clients:
        calls.check(table, client.__name__.rpartition(".")[2].removesuffix("_client"), client.call_sources(table, root))
    for (path, name), body in docs.blocks(table, document).items():
        files[path] = with_block(path, files.get(path) or (root / path).read_text(encoding="utf-8"), name, body)
    return files


def stale(root: Path) -> dict[str, str]:
    """The generated files that are missing or differ from the working tree."""
    files = contents(root).items()
    return {path: text for path, text in files if not (root / path).exists() or (root / path).read_text(encoding="utf-8") != text}
