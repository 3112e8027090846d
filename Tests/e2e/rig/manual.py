"""Runs the code blocks of the manual against a test's node.

A `sh` block runs in bash, a `js` block in `nexadb shell` and a `python` block with this repository's
client. A `text` block that directly follows one of them is its expected output. A `bash` block
needs more than a node, and runs only if a test takes it from `commands`.
"""
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from .node import BINARY, ROOT, Node, environment


class Block(NamedTuple):
    language: str
    source: str
    output: str | None


def blocks(page: str) -> list[Block]:
    found = re.findall(r"^```(sh|js|python)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", (ROOT / page).read_text(), re.M | re.S)
    return [Block(language, source, output or None) for language, source, output in found]


def commands(page: str, text: str) -> str:
    """Returns the page's only `bash` block that contains the text."""
    source, = [each for each in re.findall(r"^```bash\n(.*?)^```", (ROOT / page).read_text(), re.M | re.S) if text in each]
    return source


def run(block: Block, node: Node, directory: Path) -> str:
    """Returns the standard output of the block, run with the node's ports in place of the defaults."""
    source = block.source.replace(":6971", f":{node.admin_port}").replace(":6969", f":{node.http_port}")
    source = source.replace("nexadb://localhost", f"nexadb://127.0.0.1:{node.port}").replace("port=6970", f"port={node.port}")
    command = {
        "sh": ["bash", "-euo", "pipefail", "-c", f'nexadb() {{ "{BINARY}" "$@"; }}\n{source}'],
        "js": [str(BINARY), "shell", "--mode", "jsonl", "-e", source],
        "python": [sys.executable, "-c", source],
    }[block.language]
    variables = {"NEXADB_HOST": "127.0.0.1", "NEXADB_PORT": str(node.port), "PYTHONPATH": str(ROOT / "clients/python/src")}
    ran = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, cwd=directory, env=environment(variables))
    assert ran.returncode == 0, f"{block.source}\n{ran.stdout}\n{ran.stderr}"
    return ran.stdout


def matches(expected: str, actual: str) -> bool:
    """Compares outputs, ignoring white space. `...` stands for any text within one line."""
    pattern = r"\s*".join(".*".join(map(re.escape, word.split("..."))) for word in expected.split())
    return re.fullmatch(pattern, actual.strip()) is not None


def security_blocks(heading: str) -> list[str]:
    section = re.search(rf"^#+ {heading}\n(.*?)^##", (ROOT / "docs/operating/security.md").read_text(), re.S | re.M)[1]
    return re.findall(r"```sh\n(.*?)```", section, re.S)
