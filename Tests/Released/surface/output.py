"""Output that scripts parse. Lines must stay as they are, because an addition breaks a pattern."""
import json
import re
from pathlib import Path

from node import Node, Witness, tool, wait
from surface.serving import shape


def template(text: str, folder: Path) -> str:
    """A line with placeholders for what differs between runs and versions."""
    text = re.sub(r"(?<=127\.0\.0\.1:)\d+", "PORT", text.replace(str(folder), "DIR"))
    return re.sub(r"(?<= )\d+\.\d+\.\d+(?= |$)", "VERSION", text)


def start_line(node: Node, folder: Path) -> str:
    with node:
        return template(re.search(r".*listening on .*", node.output())[0], folder)


def lines(leader: Node, folder: Path) -> dict:
    binary, address = leader.binary, f"127.0.0.1:{leader.port}"
    version, commit, formats = tool(binary, "--version").stdout.splitlines()[:3]

    def rows(command: str) -> list[list[str]]:
        shown = tool(binary, "cluster", command, address).stdout
        return [template(row, folder).split() for row in shown.splitlines()]

    streaming = wait(lambda: [row[0] for row in rows("lag") if "streaming" in row], "streaming follower")
    return {
        "serve": start_line(Node(binary, folder / "all"), folder),
        "serve without a console": start_line(Node(binary, folder / "api", "--http-console", "off"), folder),
        "serve without HTTP": start_line(Node(binary, folder / "bare", "--http-port", "off", "--admin-port", "off"), folder),
        "witness": start_line(Witness(binary, folder / "witness"), folder),
        "--version": {"version": template(version, folder), "commit": commit.split()[0],
                      "formats": re.sub(r"\d+", "N", formats)},
        # Scripts take the name, the address and the role by position, and `streaming` as a word.
        "cluster status": [" ".join(row[:3]) for row in rows("status")],
        "cluster lag": streaming,
    }


def summaries(leader: Node, folder: Path) -> dict:
    """The fields of what each tool prints with --json."""
    repository, port = folder / "backups", ("--port", leader.port)
    commands = {
        "import": ("import", "imported", "-", "--format", "jsonl", *port),
        "backup create": ("backup", "create", repository, "--name", "first", *port),
        "backup list": ("backup", "list", repository),
        "backup verify": ("backup", "verify", repository),
        "backup restore": ("backup", "restore", repository, "first", folder / "restored"),
        "check": ("check", folder / "restored"),
    }
    found = {}
    for name, arguments in commands.items():
        done = tool(leader.binary, *arguments, "--json", input='{"n": 1}\n')
        assert done.returncode == 0, f"{name}: {done.stderr}"
        found[name] = shape(json.loads(done.stdout))
    found["check"]["remarks"] = None  # there may be none
    return found | {"backup drill": drill(leader.binary, folder)}


def drill(binary: str, folder: Path) -> dict:
    """A drill needs a node that archives its WAL."""
    repository = folder / "drilled"
    with Node(binary, folder / "drill", "--backup-repository", str(repository),
              "--archive-interval", "1s") as node:
        wait(lambda: [*repository.glob("backups/*.json")], "scheduled backup")
        done = tool(binary, "backup", "drill", repository, "--port", node.port,
                    "--scratch-dir", folder, "--json")
    assert done.returncode == 0, f"backup drill: {done.stderr}"
    return shape(json.loads(done.stdout))
