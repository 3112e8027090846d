#!/usr/bin/env python3
"""Prints the licences of everything from elsewhere that was linked into the binary: notices.py BUILD-FOLDER SWIFT, the compiler.

What that is says the linker's list of objects: a module whose sources lie in a checkout belongs to that package.
"""
import json
import re
import subprocess
import sys
from pathlib import Path

# The Debian packages whose names differ from those of their archives.
DEBIAN_NAMES = {"libstdc++": "libstdc++-*", "libz": "zlib1g", "libexpat": "libexpat1", "libbson-1.0": "libbson",
                "libbidgcc000": "libintelrdfpmath", **{f"libabsl_{part}": "libabsl" for part in ("int128", "time", "time_zone")}}
STOP_WORDS_NOTICE = Path(__file__).resolve().parents[2] / "CSupport/text/NOTICE"


def licence_folders(build: Path) -> list[Path]:
    """The checkouts whose modules are in the binary, and those modules: vendored code has its own licence."""
    objects = (build / "release/nexadb.product/Objects.LinkFileList").read_text()
    names = set(re.findall(r"/(\w+)\.build/", objects))
    modules = [module for module in (build / "checkouts").glob("*/Sources/*") if module.name in names]
    return sorted({*modules, *(module.parents[1] for module in modules)})


def texts(build: Path, swift: Path):
    """(whose, text) of each licence and notice."""
    for folder in licence_folders(build):
        for file in sorted((*folder.glob("LICENSE*"), *folder.glob("NOTICE*"))):
            yield folder.name, file.read_text()
    # `swift` may be a program that starts one of several compilers.
    facts = json.loads(subprocess.run([swift, "-print-target-info"], check=True, capture_output=True).stdout)
    runtime = Path(facts["paths"]["runtimeResourcePath"])
    yield "Swift's runtime", (runtime.parents[1] / "share/swift/LICENSE.txt").read_text()
    yield "Stop word lists and collation weights", STOP_WORDS_NOTICE.read_text()
    for archive in sorted((build / "libraries").glob("lib*.a")):
        package = DEBIAN_NAMES.get(archive.stem, archive.stem)
        for page in sorted(Path("/usr/share/doc").glob(f"{package}-dev/copyright")):
            yield archive.stem, page.read_text()


def main(build: Path, swift: Path):
    owners: dict[str, list[str]] = {}
    for owner, text in texts(build, swift):
        owners.setdefault(text.strip("\n"), []).append(owner)
    print("The program contains these works of others, each under its own terms.")
    for text, names in owners.items():
        print(f"\n{'=' * 100}\n{', '.join(names)}\n{'=' * 100}\n\n{text}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("use: notices.py BUILD-FOLDER SWIFT")
    main(*map(Path, sys.argv[1:]))
