#!/usr/bin/env python3
"""Generates the files of `NexaClient` from those of `AsyncNexaClient`, if they differ only in awaiting.

With --check, it only reports whether the files are up to date. Connections, pools and
`runner_base.py` differ more, so both versions are written by hand. Both versions of
`administration.py` are generated from the request table.
"""

import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
HERE = ROOT / "src" / "nexadb"
FILES = [
    "client.py",
    "documents.py",
    "transaction.py",
    "nodes.py",
    "collection.py",
    "collection_base.py",
    "by_filter.py",
    "indexes.py",
    "vectors.py",
    "text.py",
    "cursor.py",
    "bulk.py",
    "channels.py",
    "channel_pipeline.py",
    "channel_writer.py",
    "watch.py",
    "runner.py",
]
PYMONGO_FILES = [
    "client.py",
    "client_bulk.py",
    "context.py",
    "execution.py",
    "catalog.py",
    "cursors.py",
    "reads.py",
    "writes.py",
    "point_writes.py",
]
#: Each package with the files of its `_async`.
PACKAGES = {HERE: FILES, HERE / "pymongo": PYMONGO_FILES}
#: Applied to the files of `nexadb.pymongo` before REPLACED.
REPLACED_IN_PYMONGO = [
    (r"\._async\.", "._sync."),
    (r"\bpymongo\.asynchronous\b", "pymongo.synchronous"),
    (r"\bAsync(MongoClient|Connection|Generator)\b", r"\1"),
    (r"\bGenerator\[(.*)\]", r"Generator[\1, None]"),
    (r"\basynccontextmanager\b", "contextmanager"),
    (r" *async def aclose.*\n.*\n", ""),
]
#: Applied to one file before REPLACED; each must match. Sharing these lines through a method would
#: add a function call to every request.
REPLACED_IN = {
    "runner.py": [
        (r"import asyncio\n", r"\g<0>import threading\n"),
        (r"\basyncio\.Event\b", "threading.Event"),
        (r"\basynccontextmanager\b", "contextmanager"),
        (r"\bAsyncGenerator\[(.*)\]", r"Generator[\1, None]"),
        (r"\bAsyncGenerator\b", "Generator"),
        # Any thread may use the pool.
        (r" and pool\.runs_here\(\)", ""),
        # A thread sends and waits in one call, which also cleans up after an interrupt.
        (r" *future, request_id = connection\.submit\(call, clock\(\)\)\n", ""),
        (r"\bawait future\b", "connection.exchange(call, clock() if call.attempts else started)"),
        (r" *except asyncio\.CancelledError:\n *connection\.abandon\(request_id\)\n *raise\n", ""),
        # Threads share errors, so each handler that leads to a retry ends with `forget_frames`.
        (r"import RunnerBase\b", r"\g<0>, forget_frames"),
        (r"(?m)^( +)except NexaError as error:\n(?:\1 .*\n)+", r"\g<0>\1    forget_frames(error)\n"),
    ],
}
REPLACED = [
    (r"(?m)^ *# .*\n *await asyncio\.sleep\(0\)\n", ""),
    (r"\bAwaitable\[T\]", "T"),
    (r"\bimport Awaitable, ", "import "),
    (r"\basync def\b", "def"),
    (r"\basync (with|for)\b", r"\1"),
    (r"\bawait ", ""),
    (
        r"\bAsync(NexaClient|Documents|Transaction|Administration|CollectionAdministration|Nodes|Indexes|Vectors|Text|Collection|CollectionBase|ByFilter|Cursor|BulkWriter|Channels|ChannelWriter|ChangeStream|ExitStack|Iterator)\b",
        r"\1",
    ),
    (r"\benter_async_context\b", "enter_context"),
    (r"\b(resources|_resources)\.aclose\b", r"\1.close"),
    (r"\basyncio\.sleep\b", "time.sleep"),
    (r"\bimport asyncio\b", "import time"),
    (r"__a(iter|next|enter|exit)__", r"__\1__"),
    (r"\bStopAsyncIteration\b", "StopIteration"),
    (r"The client for asyncio", "The client for threads"),
    (r"the client for asyncio", "the client for threads"),
    (r"only what awaits", "only what waits"),
    (
        r"A client for asyncio, used by any number of tasks of one event loop at once\.",
        "A client for any number of threads at once.",
    ),
]
HEADER = "# Written by tools/make_sync.py from _async/{name}: change that file.\n"


def made(package: pathlib.Path, name: str) -> str:
    text = (package / "_async" / name).read_text()
    for pattern, replacement in REPLACED_IN.get(name, []):
        text, count = re.subn(pattern, replacement, text)
        if not count:
            sys.exit(f"_async/{name} no longer matches {pattern}: update REPLACED_IN in tools/make_sync.py")
    for pattern, replacement in REPLACED if package == HERE else REPLACED_IN_PYMONGO + REPLACED:
        text = re.sub(pattern, replacement, text)
    text = HEADER.format(name=name) + text
    for step in (["check", "--select=I", "--fix", "-q", "-"], ["format", "-q", "-"]):
        command = ["ruff", step[0], "--config", str(ROOT / "pyproject.toml"), *step[1:]]
        text = subprocess.run(command, input=text, capture_output=True, text=True, check=True).stdout
    return text


def main() -> int:
    texts = {package / "_sync" / name: made(package, name) for package, names in PACKAGES.items() for name in names}
    stale = [path for path, text in texts.items() if not path.exists() or path.read_text() != text]
    if "--check" in sys.argv:
        print(f"not as they would be written: {', '.join(str(path.relative_to(HERE)) for path in stale)}" if stale else "up to date")
        return 1 if stale else 0
    for path in stale:
        path.write_text(texts[path])
        print("written", path.relative_to(HERE))
    return 0


if __name__ == "__main__":
    sys.exit(main())
