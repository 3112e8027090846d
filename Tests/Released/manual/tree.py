"""Copies a release's manual, and the tests that ran its examples, out of the git history."""
import subprocess
from collections.abc import Iterable
from pathlib import Path

from . import ROOT, Build
from .breaks import Edit

#: No source of the product: the copy gets the clients under test instead.
PATHS = ["README.md", "docs", "clients/*/README.md", "clients/*/docs/*", "clients/*/examples/*",
         "clients/python/tests", "clients/javascript/test", "Tests/e2e", "Tests/Released/*/cluster.tar.gz",
         "cluster/prometheus"]


def extract(release: str, build: Build, edits: Iterable[Edit], tree: Path) -> Path:
    archive = subprocess.run(["git", "archive", release, "--", *PATHS], cwd=ROOT, capture_output=True)
    if archive.returncode:
        raise SystemExit(f"cannot read release {release}; if this clone is shallow, run `git fetch --unshallow`:\n"
                         + archive.stderr.decode())
    tree.mkdir()
    subprocess.run(["tar", "--extract", "--directory", tree], input=archive.stdout, check=True)
    for edit in edits:
        path = tree / edit.file
        text = path.read_text()
        if edit.old not in text:
            raise SystemExit(f"breaks.toml: {edit.file} of {release} does not contain {edit.old!r}")
        path.write_text(text.replace(edit.old, edit.new))
    for link, target in (("clients/python/src", build.clients / "python"), ("node_modules", build.clients / "node_modules"),
                         (".venv-e2e", ROOT / ".venv-e2e")):
        (tree / link).symlink_to(target)
    return tree
