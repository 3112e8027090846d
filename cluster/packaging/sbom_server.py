"""The components that are linked statically into the binary, read from its build folder.

A library that is missing from the tables here stops the packaging, so none is left out silently.
So does one that has a pending update: users cannot update a library that is linked statically.
"""
import functools
import json
import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from notices import licence_folders
from sbom_component import Component, component, purl

PINS = Path(__file__).resolve().parents[2] / "Package.resolved"
SWIFT_LICENCE = "Apache-2.0 WITH Swift-exception"
#: The repositories of what `-static-stdlib` links. They are tagged with each toolchain.
SWIFT_RUNTIME = ("swift", "swift-corelibs-libdispatch", "swift-experimental-string-processing", "swift-foundation")


class Library(NamedTuple):
    name: str
    licence: str
    #: The vendor and the product in the National Vulnerability Database.
    cpe: str | None = None


#: By the names of the archives that Tests/scripts/release.sh offers to the linker.
LIBRARIES = {
    **{f"libabsl_{part}": Library("abseil", "Apache-2.0") for part in ("int128", "time", "time_zone")},
    "libargon2": Library("argon2", "CC0-1.0 OR Apache-2.0"),
    "libbidgcc000": Library("intelrdfpmath", "BSD-3-Clause"),
    "libbson-1.0": Library("libbson", "Apache-2.0 AND MIT AND ISC"),
    "libcrypto": Library("openssl", "Apache-2.0", "openssl:openssl"),
    "libexpat": Library("expat", "MIT", "libexpat_project:libexpat"),
    "liblz4": Library("lz4", "BSD-2-Clause", "lz4_project:lz4"),
    "libminizip": Library("minizip", "Zlib"),
    "libre2": Library("re2", "BSD-3-Clause"),
    "libssl": Library("openssl", "Apache-2.0", "openssl:openssl"),
    "libstdc++": Library("libstdc++", "GPL-3.0-or-later WITH GCC-exception-3.1"),
    "libstemmer": Library("snowball", "BSD-3-Clause"),
    "liburing": Library("liburing", "MIT"),
    "libutf8proc": Library("utf8proc", "MIT AND Unicode-DFS-2015"),
    "libxxhash": Library("xxhash", "BSD-2-Clause"),
    "libz": Library("zlib", "Zlib", "zlib:zlib"),
    "libzstd": Library("zstd", "BSD-3-Clause OR GPL-2.0-only", "facebook:zstandard"),
}


def cpe(product: str | None, version: str | None) -> str | None:
    """A CPE has the upstream version, without a distribution's epoch and revision."""
    upstream = re.match(r"(?:\d+:)?(\d+(?:\.\d+)*)", version or "")
    return f"cpe:2.3:a:{product}:{upstream[1]}:*:*:*:*:*:*:*" if product and upstream else None


def dpkg_query(*arguments: str) -> str:
    return subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True).stdout if shutil.which("dpkg-query") else ""


@functools.cache
def owner(archive: Path) -> str:
    """The Debian package that installed it, or an empty string."""
    return dpkg_query("--search", str(archive.resolve())).partition(": ")[0]


def pending_update(archive: Path) -> str | None:
    """Why the package of an archive may lack a fix. Any newer version counts, because a point
    release moves security updates into the main suite."""
    package = owner(archive)
    if not package:
        return None
    policy = subprocess.run(["apt-cache", "policy", package], stdout=subprocess.PIPE, text=True, check=True,
                            env=os.environ | {"LC_ALL": "C"}).stdout
    if not re.search(r" Packages$", policy, re.M):
        return f"{package} is in none of apt's lists"
    installed, candidate = (re.search(rf"^ *{name}: (\S+)", policy, re.M)[1] for name in ("Installed", "Candidate"))
    return None if installed == candidate else f"{package} {installed} is linked, and {candidate} is available"


def distribution() -> tuple[str, str]:
    release = platform.freedesktop_os_release()
    return release["ID"], release.get("VERSION_ID", "unstable")


def c_library(archive: Path) -> Component:
    """Debian's security advisories name source packages, so a library from Debian has that name."""
    library = LIBRARIES.get(archive.stem) or sys.exit(f"sbom.py: add {archive.stem} to LIBRARIES in {__file__}")
    if package := owner(archive):
        name, version = dpkg_query("--show", "--showformat=${source:Package} ${source:Version}", package).split()
        vendor, release = distribution()
        url = purl(f"deb/{vendor}/{name}", version, arch="source", distro=f"{vendor}-{release}")
    else:
        descriptions = (archive.with_name(f"{name}.pc") for name in (archive.stem, library.name))
        found = re.search(r"^Version: *(\S+)", "".join(file.read_text() for file in descriptions if file.exists()), re.M)
        name, version = library.name, found[1] if found else None
        if not version:
            print(f"sbom.py: neither dpkg nor pkg-config has the version of {archive.resolve()}", file=sys.stderr)
        url = purl(f"generic/{name}", version)
    return component(name, version, url, library.licence, cpe=cpe(library.cpe, version),
                     description=None if name == library.name else f"Only {library.name} is linked.")


def c_libraries(build: Path) -> Iterator[Component]:
    binary = build / "release/nexadb"
    archives = sorted((build / "libraries").glob("lib*.a"))
    if pending := sorted({reason for archive in archives if (reason := pending_update(archive))}):
        sys.exit("sbom.py: statically linked libraries may lack security fixes:\n" + "".join(f"  {reason}\n" for reason in pending)
                 + "Run apt-get update and apt-get upgrade, and then make package")
    for archive in archives:
        # The SBOM would claim security fixes that the binary lacks.
        if binary.exists() and archive.stat().st_mtime > binary.stat().st_mtime:
            sys.exit(f"sbom.py: {archive.resolve()} is newer than {binary}: remove the binary and run make build")
        yield c_library(archive)


def llhttp(module: Path) -> Component:
    headers = "".join(header.read_text() for header in sorted(module.glob("include/*.h")))
    version = ".".join(re.search(rf"#define LLHTTP_VERSION_{part} (\d+)", headers)[1] for part in ("MAJOR", "MINOR", "PATCH"))
    return component("llhttp", version, purl("github/nodejs/llhttp", f"v{version}"), "MIT", cpe=cpe("llhttp:llhttp", version))


def swift_packages(build: Path) -> Iterator[Component]:
    pins = {pin["identity"]: pin for pin in json.loads(PINS.read_text())["pins"]}
    for folder in licence_folders(build):
        licence = "".join(file.read_text() for file in sorted(folder.glob("LICENSE*")))
        if folder.parent.name == "Sources":
            # A module with its own licence is a copy of another project.
            if folder.name == "CNIOLLHTTP":
                yield llhttp(folder)
            elif licence:
                sys.exit(f"sbom.py: add the vendored library in {folder} to {__file__}")
            continue
        if not re.match(r"\s*Apache License\s+Version 2\.0", licence):
            sys.exit(f"sbom.py: add the licence of {folder} to {__file__}")
        pin = pins[folder.name.lower()]
        repository, version = pin["location"].removeprefix("https://").removesuffix(".git"), pin["state"]["version"]
        yield component(folder.name, version, purl(f"swift/{repository}", version),
                        SWIFT_LICENCE if "Runtime Library Exception" in licence else "Apache-2.0")


def swift_runtime(build: Path) -> Iterator[Component]:
    """SwiftPM records the compiler that it used, which need not be the one on the PATH."""
    record = max((build / "release").glob("swift-version-*.txt"), key=lambda file: file.stat().st_mtime)
    version, tag = re.search(r"Swift version (\S+) \((.+?)\)", record.read_text()).groups()
    for name in SWIFT_RUNTIME:
        yield component(name, version, purl(f"github/swiftlang/{name}", tag), SWIFT_LICENCE)


def components(build: Path) -> list[Component]:
    found = {each["purl"]: each for each in (*c_libraries(build), *swift_packages(build), *swift_runtime(build))}
    if not any(url.startswith("pkg:deb/") for url in found):
        return list(found.values())
    # Scanners choose a distribution's advisories by this component.
    vendor, release = distribution()
    return [*found.values(), {"type": "operating-system", "bom-ref": f"os:{vendor}", "name": vendor, "version": release,
                              "description": "The distribution whose libraries are linked."}]
