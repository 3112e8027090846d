"""The portable archive as somebody uses it who has neither Swift nor this checkout."""
import subprocess

from conftest import package, tour
from rig.node import DIRECT, ROOT, environment


def test_the_commands_that_verify_an_installation(installed, node, tmp_path):
    block = tour().replace("6971", str(node.admin_port)).replace("6969", str(node.http_port))
    more = {"PATH": f"{installed}/bin:/usr/bin:/bin", "HOME": str(tmp_path), "NEXADB_PORT": str(node.port)}
    ran = subprocess.run(["bash", "-euo", "pipefail", "-c", block], capture_output=True, text=True, timeout=60, cwd=tmp_path,
                         env=environment(more))
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert all(text in ran.stdout for text in ("Grace", '"name":"Ada"', "backup ")), ran.stdout


def test_the_packaged_program_serves_the_console(node):
    with DIRECT.open(f"http://127.0.0.1:{node.http_port}/console/", timeout=20) as page:
        assert page.read() == (ROOT / "Sources/Server/NexaConsole/Assets/index.html").read_bytes()


def test_what_was_installed_is_removed_again(tmp_path):
    subprocess.run(["tar", "-xzf", package("nexadb-*-linux-*.tar.gz"), "-C", tmp_path], check=True)
    script = next(tmp_path.glob("*/install.sh"))
    # The second time it replaces what the first one left.
    for _ in range(2):
        subprocess.run([script, "--prefix", tmp_path / "p"], check=True, timeout=60, stdout=subprocess.DEVNULL)
    assert (tmp_path / "p/bin/nexadb").exists()
    subprocess.run([script, "--prefix", tmp_path / "p", "--remove"], check=True, timeout=60)
    assert [path for path in (tmp_path / "p").rglob("*") if path.is_file()] == []
    assert subprocess.run([script, "--nonsense"], capture_output=True, timeout=60).returncode == 64
