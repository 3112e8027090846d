"""What the tests of the packages share. They use what `make package` left in .build/packages, and nothing else of the checkout runs."""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = Path(os.environ.get("PACKAGE_FOLDER", ROOT / ".build/packages"))
LICENCE = (ROOT / "LICENSE").read_text()
sys.path.insert(0, str(ROOT / "Tests/e2e"))

from rig import node as nodes  # noqa: E402


def package(pattern: str) -> Path:
    """The one file of this kind."""
    found = list(PACKAGES.glob(pattern))
    assert len(found) == 1, f"{pattern} in {PACKAGES}: {found}; make package"
    return found[0]


def first_example(page: str, language: str) -> str:
    """The first program on a page."""
    return re.search(rf"^```{language}\n(.*?)^```", (ROOT / page).read_text(), re.M | re.S)[1]


def tour() -> str:
    """The commands that verify an installation."""
    section = (ROOT / "docs/start/installation.md").read_text().split("## Verify the installation")[1]
    return re.search(r"```sh\n(.*?)```", section, re.S)[1]


@pytest.fixture(scope="session")
def installed(tmp_path_factory) -> Path:
    """The portable archive, installed into a folder by its own script."""
    folder = tmp_path_factory.mktemp("archive")
    subprocess.run(["tar", "-xzf", package("nexadb-*-linux-*.tar.gz"), "-C", folder], check=True)
    script = next(folder.glob("*/install.sh"))
    ran = subprocess.run([script, "--prefix", folder / "prefix"], capture_output=True, text=True, timeout=60, cwd="/")
    assert ran.returncode == 0 and f"{folder}/prefix/bin/nexadb" in ran.stdout, ran
    return folder / "prefix"


@pytest.fixture(scope="session")
def node(installed, tmp_path_factory):
    """A node of the installed program."""
    nodes.BINARY = installed / "bin/nexadb"
    with nodes.Node(tmp_path_factory.mktemp("node") / "data", "--http-port", "0") as one:
        yield one
        assert one.stop() == 0, one.output()


@pytest.fixture(scope="session")
def repository(tmp_path_factory) -> Path:
    """A Git repository as a server has it, with the checkout's last commit."""
    bare = tmp_path_factory.mktemp("git") / "nexadb.git"
    subprocess.run(["git", "clone", "--quiet", "--bare", ROOT, bare], check=True)
    return bare
