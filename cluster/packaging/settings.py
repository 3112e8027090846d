#!/usr/bin/env python3
"""Writes nexadb.conf, every setting explained, and its manual page: settings.py NEXADB FOLDER.

Names and defaults come from the binary, the explanations from docs/reference/configuration.md. A setting that the page does not explain ends this with 1, so the
file cannot lag behind the program.
"""
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import manual

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/configuration.md"
HEAD = """\
# Settings of a NexaDB node. A line that begins with # and a name shows a default: take the # away and change it, then `systemctl restart nexadb`.
#
# The service is told its data directory by a flag, /var/lib/nexadb, which wins over this file. `nexadb doctor` says whether this machine suits
# the settings, `nexadb serve --config FILE --print-config` what a node would run with."""


def plain(markdown: str) -> str:
    """Text without the marks of links and code."""
    return re.sub(r"\\(.)", r"\1", re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", markdown)).replace("`", "")


def sections(page: str, settings: set[str]):
    """(heading, [(names, explanation)]) as the tables of the page have them."""
    for heading, body in re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", page, re.M | re.S):
        rows = []
        for line in body.splitlines():
            cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
            if len(cells) == 3 and (names := re.findall(r"`([a-z-]+)`", cells[0])) and set(names) <= settings:
                meaning = plain(cells[2])
                # A value stays as it is written.
                rows.append((names, meaning if cells[2].startswith("`") else meaning[:1].upper() + meaning[1:]))
        if rows:
            yield heading, rows


def main(binary: str, folder: Path) -> int:
    printed = subprocess.run([binary, "serve", "--print-config"], capture_output=True, text=True, check=True, env={}).stdout
    defaults = dict(re.findall(r"^(\S+) *= (.*)$", printed, re.M))
    found = list(sections(PAGE.read_text(), set(defaults)))
    explained = [name for _, rows in found for names, _ in rows for name in names]
    if sorted(explained) != sorted(defaults):
        print(f"{PAGE.name} and the binary differ in these settings: {sorted(set(explained) ^ set(defaults))}", file=sys.stderr)
        return 1

    file = [HEAD]
    page = manual.Page("nexadb.conf", 5, "settings of a NexaDB node")
    page.section("DESCRIPTION")
    page.text("Lines of the form \"name = value\", read by \"nexadb serve --config FILE\"; # begins a comment. Each setting is also a flag and a variable: "
              "max-frame is --max-frame and NEXADB_MAX_FRAME, and these win over the file.")
    for heading, rows in found:
        file.append(f"\n# --- {heading} ---")
        page.section(heading.upper())
        for names, explanation in rows:
            file += ["", *textwrap.wrap(explanation, 118, initial_indent="# ", subsequent_indent="# ", break_on_hyphens=False)]
            file += [f"#{name} = {defaults[name]}" for name in names]
            page.item(", ".join(f"{name} = {defaults[name]}" for name in names), explanation)
    page.section("SEE ALSO")
    page.text("nexadb(1), nexadb-serve(1), nexadb-doctor(1)")
    (folder / "nexadb.conf").write_text("\n".join(file) + "\n")
    page.write(folder)
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("use: settings.py NEXADB FOLDER")
    sys.exit(main(sys.argv[1], Path(sys.argv[2])))
