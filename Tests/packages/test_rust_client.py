"""The Rust client in a new project, from its package and from a Git repository, running the first example of its README."""
import os
import subprocess
from pathlib import Path

import pytest

from conftest import LICENCE, first_example, package

README = "clients/rust/README.md"
# Debian's copies of the libraries replace crates.io.
CONFIGURATION = """\
[source.crates-io]
replace-with = "debian"
[source.debian]
directory = "/usr/share/cargo/registry"
[profile.dev]
debug = 0
incremental = false
"""


@pytest.fixture(scope="module")
def cargo_home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Shared by both projects, so that the libraries are compiled once."""
    home = tmp_path_factory.mktemp("cargo")
    (home / "config.toml").write_text(CONFIGURATION)
    return home


def test_an_old_toolchain_is_named(tmp_path: Path) -> None:
    (tmp_path / "cargo").write_text("#!/bin/sh\necho cargo 1.63.0\n")
    (tmp_path / "cargo").chmod(0o755)
    script = Path(__file__).parents[2] / "clients/rust/test.sh"
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    ran = subprocess.run([script, "build"], env=environment, capture_output=True, text=True, timeout=60)
    assert ran.returncode == 1 and ran.stdout == "0 passed, 1 failed\n"
    assert "Rust 1.87 or newer is needed, but cargo is 1.63.0" in ran.stderr


@pytest.mark.timeout(900)
@pytest.mark.parametrize("source", ["package", "git"])
def test_rust(source: str, node, repository: Path, cargo_home: Path, tmp_path: Path) -> None:
    dependencies = first_example(README, "toml")
    if source == "package":
        subprocess.run(["tar", "-xzf", package("nexadb-*.crate"), "-C", tmp_path], check=True)
        assert next(tmp_path.glob("nexadb-*/LICENSE")).read_text() == LICENCE
    else:
        lines = [line for line in dependencies.splitlines() if not line.startswith("nexadb ")]
        # Without the feature `tls`, so that both configurations are built.
        dependencies = "\n".join([*lines, f'nexadb = {{ git = "file://{repository}", default-features = false }}\n'])
    (tmp_path / "Cargo.toml").write_text(f'[package]\nname = "app"\nversion = "0.1.0"\nedition = "2024"\n\n{dependencies}')
    (tmp_path / "src").mkdir()
    (tmp_path / "src/main.rs").write_text(first_example(README, "rust").replace("localhost:6970", f"127.0.0.1:{node.port}/rust_{source}"))
    environment = os.environ | {"CARGO_HOME": str(cargo_home), "CARGO_TARGET_DIR": str(cargo_home / "target")}
    ran = subprocess.run(["cargo", "run", "--quiet"], cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=840)
    assert ran.returncode == 0 and ran.stdout == '[User { name: "Anna", age: 31 }]\n', ran.stdout[-3000:] + ran.stderr[-3000:]
