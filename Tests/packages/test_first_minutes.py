"""From the packages to an application's passing tests within two minutes: as an unprivileged user,
without a network, on a Debian that has Python and Node but neither Swift nor this checkout."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import PACKAGES, ROOT, first_example, package
from rig.manual import blocks, commands

INSTALLATION, TESTING = "docs/start/installation.md", "docs/using/testing.md"
NOBODY = 65534
LIMIT_SECONDS = 120

pytestmark = [pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("mmdebstrap"), reason="it takes root and mmdebstrap"),
              pytest.mark.timeout(1200)]


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    base, folder = PACKAGES / "work/runtimes.tar", tmp_path_factory.mktemp("root")
    subprocess.run([ROOT / "cluster/packaging/base.sh", base, "nodejs,npm,python3-venv"], check=True, timeout=900)
    subprocess.run(["tar", "-xf", base, "-C", folder], check=True)
    (folder / "etc/hosts").write_text("127.0.0.1 localhost\n")
    yield folder
    shutil.rmtree(folder)


def make_home(root: Path, name: str, packages: list[str], files: dict[str, str]) -> Path:
    home = root / "home" / name
    home.mkdir()
    os.chown(home, NOBODY, NOBODY)
    for pattern in packages:
        shutil.copy(package(pattern), home)
    for file, text in files.items():
        (home / file).write_text(text)
    return home


def run_as_user(root: Path, home: Path, script: str) -> str:
    """Runs bash in private namespaces, so that the default port is free and no process survives it."""
    enter = f'ip link set lo up && exec chroot --userspec={NOBODY}:{NOBODY} --groups= "$@"'
    result = subprocess.run(
        ["unshare", "--net", "--pid", "--kill-child", f"--mount-proc={root}/proc", "sh", "-c", enter, "sh", root,
         "bash", "-euo", "pipefail", "-c", f"cd; test $UID = {NOBODY}; if command -v swift nexadb; then exit 1; fi\n{script}"],
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": f"/{home.relative_to(root)}", "LC_ALL": "C.UTF-8",
             "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": "index", "npm_config_offline": "true"},
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_SECONDS)
    assert result.returncode == 0, f"{result.stdout[-3000:]}\n{result.stderr[-3000:]}"
    assert list((root / "tmp").glob("nexadb-*")) == []
    return result.stdout


def test_with_the_two_wheels(root):
    example, = [block for block in blocks("README.md") if block.language == "python"]
    home = make_home(root, "python", ["nexadb_server-*.whl", "nexadb-*.whl"],
                     {"example.py": example.source, "test_application.py": first_example(TESTING, "python")})
    # A directory takes the place of PyPI.
    version = (root / "usr/bin/python3").readlink().name.removeprefix("python")
    subprocess.run([sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check", "--only-binary=:all:",
                    f"--python-version={version}", "--dest", home / "index", "msgpack", "pytest"], check=True, timeout=300)
    # Without activation, the binary is not on the PATH.
    shown = run_as_user(root, home, commands(INSTALLATION, "pip install ./nexadb_server")
                        + "python example.py; pip install pytest; deactivate; .venv/bin/pytest test_application.py")
    assert example.output in shown and "3 passed" in shown, shown


def test_with_the_two_npm_packages(root):
    home = make_home(root, "javascript", ["nexadb-server-*.tgz", "nexaclient-*.tgz"],
                     {"example.cjs": first_example("clients/javascript/README.md", "cjs"), "application.mjs": first_example(TESTING, "mjs")})
    shown = run_as_user(root, home, commands(INSTALLATION, "npm install ./nexadb-server") + "node example.cjs; node --test application.mjs")
    assert "John" in shown and "pass 1\n" in shown, shown
