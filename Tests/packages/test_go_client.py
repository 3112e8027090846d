"""The Go client in a new module, from its archive and from a Git repository, running the tour of its README."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from conftest import LICENCE, first_example, package

MODULE = "nexadb.example/nexadb"
LIBRARIES = ("github.com/vmihailenco/msgpack/v5", "github.com/vmihailenco/tagparser/v2")
MANIFEST = f"""\
module app

go 1.19

require (
\t{MODULE} v1.1.0
\t{LIBRARIES[0]} v5.3.5
\t{LIBRARIES[1]} v2.0.0
)
"""


@pytest.mark.parametrize("source", ["archive", "git"])
def test_go(source: str, node, repository: Path, tmp_path: Path) -> None:
    # The go command takes no file URL, so Git maps the host to the local repository and may use nothing else.
    environment = os.environ | {
        "GOPATH": str(tmp_path / "path"), "GOCACHE": str(tmp_path / "cache"), "GOFLAGS": "-mod=mod -modcacherw", "GOPROXY": "off",
        "GOPRIVATE": "git.example.com", "GOTOOLCHAIN": "local", "GIT_ALLOW_PROTOCOL": "file", "GIT_CONFIG_COUNT": "2",
        "GIT_CONFIG_KEY_0": f"url.file://{repository}.insteadOf", "GIT_CONFIG_VALUE_0": "https://git.example.com/nexadb",
        "GIT_CONFIG_KEY_1": f"url.file://{repository}.insteadOf", "GIT_CONFIG_VALUE_1": "git://git.example.com/nexadb"}
    app = tmp_path / "app"
    app.mkdir()

    def run(*command: object) -> str:
        ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=300, cwd=app, env=environment)
        assert ran.returncode == 0, f"{command}\n{ran.stdout[-3000:]}\n{ran.stderr[-3000:]}"
        return ran.stdout

    if source == "archive":
        archive = package("nexadb-go-*.tar.gz")
        run("tar", "-xzf", archive)
        target = "./" + archive.name.removesuffix(".tar.gz")
    else:
        target = "git.example.com/nexadb.git/clients/go@" + run("git", "-C", repository, "rev-parse", "HEAD").strip()
    (app / "go.mod").write_text(MANIFEST)
    (app / "main.go").write_text(first_example("clients/go/README.md", "go"))
    run("go", "mod", "edit", f"-replace={MODULE}={target}", *(f"-replace={name}=/usr/share/gocode/src/{name}" for name in LIBRARIES))
    assert run("go", "run", ".", f"nexadb://127.0.0.1:{node.port}/go_{source}") == first_example("clients/go/README.md", "text")
    module = Path(run("go", "list", "-f", "{{.Dir}}", MODULE).strip())
    assert (module / "LICENSE").read_text() == LICENCE
    required = re.findall(r"^require (\S+ \S+)", (module / "go.mod").read_text(), re.M)
    summed = re.findall(r"^(.+) h1:", (module / "go.sum").read_text(), re.M)
    assert len(required) == len(LIBRARIES) and {name + part for name in required for part in ("", "/go.mod")} <= set(summed)
