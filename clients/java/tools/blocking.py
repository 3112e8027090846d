#!/usr/bin/env python3
"""Generates the methods of NexaDatabase and NexaCollection from their asynchronous counterparts.

With --check it writes nothing, and fails if a file is stale.
"""

import re
import sys
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[1] / "src/main/java/io/nexadb"
MARKER = "by clients/java/tools/blocking.py. Do not edit.\n"
METHOD = re.compile(r"^(    /\*\*(?:(?!\*/).)*\*/\n)    public (<\w> )?([^(\n]+) (\w+)\(\s*([^)]*)\) \{", re.M | re.S)
IMPORT = re.compile(r"import ([\w.]+);\n")
HAND_WRITTEN = {"sync", "transaction", "readOnlyTransaction"}
# Any other method counts as a write, whose failure aborts a transaction.
READ = re.compile(r"get\w*|find|findOne|query|page|count|distinct|aggregate|explain|\w+Search(Like)?|list\w+|describe|ping|status|watch"
                  r"|stats|splitPoints|slowQueries|collectionLoad")
PRIMITIVES = {"Void": "void", "Long": "long", "Boolean": "boolean"}
WIDTH = 120


def blocking(comment: str, generic: str, result: str, name: str, parameters: str) -> str:
    arguments = ", ".join(re.findall(r"(\w+)(?:,|$)", re.sub(r"<[^<>]*(?:<[^<>]*>)?>", "", parameters)))
    body = f"async.{name}({arguments})"
    if future := re.fullmatch(r"CompletableFuture<(.*)>", result):
        is_write = "type != null && type.isWrite()" if name == "command" else "false" if READ.fullmatch(name) else "true"
        result, body = PRIMITIVES.get(future[1], future[1]), f"async.scope.await({is_write}, () -> {body})"
    if re.match("Async(Database|Collection)", result):
        result, body = result.replace("Async", "Nexa"), f"{body}.sync()"
    elif result.startswith("Async"):
        result = result.removeprefix("Async")
        body = f"new {result.split('<')[0]}<>({body})"
    head = f"    public {generic}{result} {name}("
    head += f"{parameters}) {{" if len(head + parameters) + 3 <= WIDTH else f"\n            {parameters}) {{"
    return f"\n{comment}{head}\n        {'' if result == 'void' else 'return '}{body};\n    }}\n"


def with_imports(text: str, sources: str) -> str:
    """Imports those classes of `text` and `sources` that `text` uses."""
    used = set(re.findall(r"\w+", IMPORT.sub("", text)))
    names = sorted({name for name in IMPORT.findall(text + sources) if name.rpartition(".")[2] in used})
    return re.sub(f"(?:{IMPORT.pattern})+", "".join(f"import {name};\n" for name in names), text, count=1)


def main() -> int:
    for kind in ("Database", "Collection"):
        target = SOURCES / f"Nexa{kind}.java"
        sources = "".join((SOURCES / name).read_text(encoding="utf-8") for name in (f"Async{kind}.java", f"{kind}Calls.java"))
        methods = METHOD.findall(sources)
        current = target.read_text(encoding="utf-8")
        generated = "".join(blocking(*method) for method in methods if method[3] not in HAND_WRITTEN)
        expected = with_imports(current[: current.index(MARKER)] + MARKER + generated + "}\n", sources)
        if "--check" not in sys.argv:
            target.write_text(expected, encoding="utf-8")
        elif expected != current:
            print(f"{target.name} is stale: run clients/java/tools/blocking.py", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
