#!/usr/bin/env python3
"""Copies the manual and the files that its readers need into a folder: documentation.py FOLDER.

A link to any other file of the source tree becomes that file's path in a code span.
"""
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SHIPPED = [
    "README.md", "docs/**/*",
    "clients/*/*.md", "clients/*/docs/*.md", "clients/java/ycsb/README.md",
    "clients/python/examples/**/*.py", "clients/javascript/examples/*.mjs", "clients/swift/examples/*.swift",
    "cluster/chart/values.yaml", "cluster/grafana/nexadb.json", "cluster/grafana/provider.yml", "cluster/haproxy/*",
    "cluster/prometheus/*", "cluster/systemd/*.conf",
]
LINK = re.compile(r"\[([^\[\]]+)\]\((?![a-z]+:)([^)\s#]+)(?:#[^)\s]*)?\)")


def unlinked(page: Path, present: set[Path]) -> str:
    """The text of a page, without links to source files that are not in `present`."""
    def replacement(link: re.Match[str]) -> str:
        target = (page.parent / link[2]).resolve()
        # Code such as Go's `f[T](x)` looks like a link, but names no file.
        if target in present or not target.exists():
            return link[0]
        path = target.relative_to(ROOT).as_posix()
        return f"`{path}`" if link[1].strip("`") in path else f"{link[1]} (`{path}`)"

    return LINK.sub(replacement, page.read_text(encoding="utf-8"))


def main(folder: Path):
    files = {file for pattern in SHIPPED for file in ROOT.glob(pattern) if file.is_file()}
    # Each package adds the licence in its own way.
    present = files | {ROOT / "LICENSE"}
    for file in files:
        copy = folder / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(unlinked(file, present).encode() if file.suffix == ".md" else file.read_bytes())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("use: documentation.py FOLDER")
    main(Path(sys.argv[1]))
