"""Data directories that releases have written, from Tests/Released."""
import tarfile
from pathlib import Path

from .node import ROOT


def unpack(archive: str, directory: Path) -> None:
    """`archive` is a release's folder and a name, such as `96abe11c/partial`."""
    unpacked = directory.with_name(f"{directory.name}-unpacked")
    with tarfile.open(ROOT / f"Tests/Released/{archive}.tar.gz") as packed:
        packed.extractall(unpacked, filter="data")
    next(unpacked.iterdir()).rename(directory)
