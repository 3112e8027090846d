"""`nexadb backup` as a test runs it, and documents to back up and to compare."""

import json
import os

import msgpack

from . import wire
from .node import tool


def backup(command, repository, *more, timeout=60, env=None):
    return tool("backup", command, str(repository), *map(str, more), timeout=timeout, env=env)


def made(repository, node, *more, timeout=60, env=None) -> dict:
    """A backup that has to succeed, as its summary."""
    ran = backup("create", repository, "--port", node.port, "--json", *more, timeout=timeout, env=env)
    assert ran.returncode == 0, ran.stderr
    return json.loads(ran.stdout)


def restored(repository, name, node, *more):
    """The data directory of `node`, which is not started yet, from a backup."""
    ran = backup("restore", repository, name, node.data, "--json", *more)
    assert ran.returncode == 0, ran.stderr
    return json.loads(ran.stdout)


def content(node, collection) -> dict[str, bytes]:
    """Every document's bytes by its key."""
    with node.wire(timeout=30) as link:
        link.connect(features=["stream"], dialect="plain")
        answer = link.ask(wire.QUERY, {"collection": collection, "filters": {}, "limit": 1_000_000})
        documents = []
        if answer.type == wire.STREAM_START:
            while (chunk := link.recv()).type == wire.STREAM_CHUNK:
                documents += chunk.value["documents"]
                link.send(wire.CURSOR_CREDIT, {"stream": answer.value["stream"], "credit": 1})
            assert chunk.type == wire.STREAM_END, chunk
        else:
            assert answer.type == wire.SUCCESS, answer
            documents = answer.value
    return {d["_id"]: msgpack.packb(d) for d in documents}


def fill(node, count, collection="docs", start=0, filler=200):
    with node.wire() as link:
        for first in range(start, start + count, 500):
            link.ok(wire.BATCH_WRITE, {"operations": [
                {"op": "create", "collection": collection, "data": {"_id": f"k{i:07}", "n": i, "filler": os.urandom(filler // 2).hex()}}
                for i in range(first, min(first + 500, start + count))]})
