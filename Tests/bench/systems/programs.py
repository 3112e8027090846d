"""Finds the programs of peers, and installs those that are missing."""

import functools
import shutil
import subprocess
from pathlib import Path

from runner import Bench, execute

from rig.node import ROOT

#: The title, option and conda-forge package of each peer. Versions are fixed, so that runs can be
#: compared. Its MongoDB 8 is a debug build; 7.0 is its latest release build.
PACKAGES = {
    "valkey-server": ("Valkey", "valkey-server", "valkey-server=9.1.0"),
    "mongod": ("MongoDB", "mongod", "mongodb=8.3.7"),
    "release-mongod": ("MongoDB", "mongod", "mongodb=7.0.34"),
    "fio": ("The disk's own rate", "fio", "fio=3.41"),
    "rocksdb": ("RocksDB", "rocksdb", "rocksdb=11.8.1"),
}


def from_apt(group: str) -> None:
    subprocess.run([ROOT / "Tests/scripts/setup.sh", group], check=False)


@functools.cache
def from_conda(bench: Bench, directory: str, file: str, *packages: str) -> Path | None:
    """A file of conda-forge's packages, under the output. A smoke run installs nothing."""
    prefix = bench.output / directory
    if not (prefix / file).exists() and not bench.quick and (micromamba := shutil.which("micromamba")):
        subprocess.run([micromamba, "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge", *packages],
                       stdout=subprocess.DEVNULL, check=False)
    return prefix / file if (prefix / file).exists() else None


def packaged(bench: Bench, name: str, file: str = "") -> Path | None:
    """A file of one of PACKAGES, by default its program."""
    _, option, package = PACKAGES[name]
    return from_conda(bench, package.replace("=", "-"), file or f"bin/{option}", package)


def skip(bench: Bench, name: str) -> None:
    title, option, package = PACKAGES[name]
    bench.note(f"{title} is skipped: {option} was not found. Name it with --{option}, or install micromamba "
               f"(https://mamba.readthedocs.io), with which a run without --quick gets {package} from conda-forge.")


def find(bench: Bench, name: str) -> str | None:
    """One of PACKAGES: from its option, else from the PATH, else from conda-forge."""
    named = getattr(bench.options, PACKAGES[name][1].replace("-", "_"), None)
    found = (named[-1] if isinstance(named, list) else named) or shutil.which(name) or packaged(bench, name)
    return str(found) if found else skip(bench, name)


@functools.cache
def version(program: str | Path) -> str:
    line = execute(program, "--version").split("\n")[0].split("sha")[0].strip()
    return line.replace("db version v", "MongoDB ").replace("postgres (PostgreSQL)", "PostgreSQL")
