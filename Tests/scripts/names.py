#!/usr/bin/env python3
"""Names the links, headings and files that documentation and comments mention and that do not exist,
and the imports of test files. Ends with 1 if there are any."""
import re
import subprocess
import sys
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).resolve().parents[2]
SOURCES = {".md", ".swift", ".py", ".js", ".ts", ".mjs", ".c", ".cpp", ".h", ".sh"}
#: `[text](target)` where the target is no address.
LINK = re.compile(r"\]\((?![a-z]+:)([^)\s#]*)(?:#([^)\s]+))?\)")
#: A file of the project, by a path from its top or by its name in backquotes.
PATH = re.compile(r"(?<![\w/.-])((?:docs|Sources|Tests|CSupport|cluster|clients)/[\w+/.-]*\.(?:md|swift|py|js|json|h|c|sh))\b")
NAME = re.compile(r"`([\w+./-]+\.(?:md|swift|py|h|c|sh))`")
#: Shared helpers belong in a suite's rig or conftest.py, so that each test file stands alone.
TEST_IMPORT = re.compile(r"^ *(?:from|import) [\w.]*\b(test_\w+)", re.MULTILINE)
#: Names of files that the product or its users make.
MADE = {"config.py", "app.py", "main.py", "main.swift", "main.c"}


def anchors(text: str) -> set[str]:
    """The fragments under which a page's headings are found."""
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-") for heading in headings}


def broken_links(page: str, text: str, pages: dict[str, str]) -> list[str]:
    found = []
    for match in LINK.finditer(text):
        target = str((Path(page).parent / match[1]) if match[1] else Path(page))
        resolved = (ROOT / target).resolve()
        if not resolved.exists():
            found.append(f"{page}: the link to {match[1]} leads nowhere")
            continue
        other = pages.get(resolved.relative_to(ROOT).as_posix())
        if match[2] and other is not None and match[2] not in anchors(other):
            found.append(f"{page}: {match[1] or page} has no heading #{match[2]}")
    return found


def endings(files: list[str]) -> set[str]:
    """All ends of all paths."""
    return {"/".join(parts[start:]) for parts in (PurePosixPath(file).parts for file in files) for start in range(len(parts))}


def missing_files(file: str, text: str, known: set[str]) -> list[str]:
    """A path counts from the top of the project or from the folder of `file`; of a name in backquotes the end of a path is enough."""
    found = []
    for number, line in enumerate(text.splitlines(), 1):
        for name in PATH.findall(line):
            if not (ROOT / name).exists() and not (ROOT / file).parent.joinpath(name).exists():
                found.append(f"{file}:{number}: there is no {name}")
        for name in NAME.findall(line):
            if name.lstrip("./") not in known and name not in MADE:
                found.append(f"{file}:{number}: there is no {name}")
    return found


def main() -> int:
    listed = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\n")
    files = [file for file in listed if file]
    texts = {file: (ROOT / file).read_text(errors="replace") for file in files if Path(file).suffix in SOURCES and (ROOT / file).is_file()}
    pages = {file: text for file, text in texts.items() if file.endswith(".md")}
    found = [problem for page, text in pages.items() for problem in broken_links(page, text, pages)]
    known = endings(files)
    found += [problem for file, text in texts.items() for problem in missing_files(file, text, known)]
    found += [f"{file}: imports {name}; move the helper to the rig"
              for file, text in texts.items() if file.endswith(".py") for name in TEST_IMPORT.findall(text)]
    print("\n".join(found), end="\n" if found else "")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
