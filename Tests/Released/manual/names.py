"""The commands, flags, settings, variables, routes and metrics that a manual names still exist."""
import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from node import Node, rig_node, tool

from . import ROOT, Build, Results

PAGES = ("README.md", "docs/start/*.md", "docs/using/*.md", "docs/operating/*.md", "docs/reference/*.md",
         "clients/*/README.md", "clients/*/docs/*.md")
#: These describe tests and benchmarks, whose scripts have flags and variables of their own.
FOR_CONTRIBUTORS = ("clients/conformance/README.md", "docs/reference/benchmarks.md")
OTHER_PROGRAMS = re.compile(r"\b(openssl|curl|docker|podman|systemctl|kubectl|helm|pip|npm|mongodump|mongoexport|spark-submit|make)\b")
#: A constant of the encryption of backups.
NO_COMMAND = "`nexadb object 1`"
FENCED = re.compile(r"^```(.*?)\n(.*?)^```", re.MULTILINE | re.DOTALL)
FLAG = r"(?<![\w-])--[a-z][a-z0-9-]*"

#: A case, and whether the build has what it names.
Found = Iterator[tuple[str, bool]]


def options(command: dict) -> set[str]:
    """The flags of a command, and of the subcommand that it defaults to."""
    own = {f"--{name['name']}" for argument in command.get("arguments", []) for name in argument.get("names", [])}
    default = subcommands(command).get(command.get("defaultSubcommand"))
    return own | options(default) if default else own


def subcommands(command: dict) -> dict[str, dict]:
    return {each["commandName"]: each for each in command.get("subcommands", [])}


def all_options(command: dict) -> set[str]:
    return options(command).union(*map(all_options, subcommands(command).values()))


def calls(text: str, root: dict) -> Found:
    """Reads the command lines in code spans and code blocks."""
    blocks = [source for language, source in FENCED.findall(text) if language in ("", "sh", "bash", "text")]
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", FENCED.sub("", text))]
    for call in re.findall(r"(?:^|[$|&;(] ?|sudo |-- ) *nexadb ([^\n|#;&]*)", "\n".join(blocks + spans), re.MULTILINE):
        command, path = root, "nexadb"
        for word in call.split():
            if not (subcommands(command) and re.fullmatch(r"[a-z][a-z-]*", word)):
                break
            path, command = f"{path} {word}", subcommands(command).get(word, {})
            yield f"command {path}", bool(command)
        if command:
            yield from ((f"flag {path} {flag}", flag in options(command)) for flag in re.findall(FLAG, call))


def flags(text: str, binary: str) -> Found:
    root = json.loads(tool(binary, "--experimental-dump-help").stdout)["command"]
    # The argument parser omits this flag of its own from the dump.
    if tool(binary, "--generate-completion-script", "bash").returncode == 0:
        root["arguments"].append({"names": [{"name": "generate-completion-script"}]})
    yield from calls(text.replace(NO_COMMAND, ""), root)
    migrate = "".join(path.read_text() for path in (ROOT / "clients/python/src/nexadb/migrate").glob("*.py"))
    known = all_options(root) | set(re.findall(f'"({FLAG})"', migrate))
    for line in text.splitlines():
        if not OTHER_PROGRAMS.search(line):
            yield from ((f"flag {flag}", flag in known) for flag in re.findall(f"`({FLAG})", line))


def settings(text: str, tree: Path, binary: str) -> Found:
    """A variable that is no setting must occur in the source of a tool, a client or a package."""
    known = set(re.findall(r"^(\S+) +=", tool(binary, "serve", "--print-config").stdout, re.MULTILINE))
    table = (tree / "docs/reference/configuration.md").read_text()
    for cell in re.findall(r"^\| ((?:`[a-z][a-z0-9-]*`(?:, )?)+) \|[^|]*\|[^|]*\|$", table, re.MULTILINE):
        yield from ((f"setting {name}", name in known) for name in re.findall(r"`(.*?)`", cell))
    read = subprocess.run(["git", "grep", "-ohw", "NEXADB_[A-Z_]*", "--", "Sources", "clients/*/src/*", "cluster"],
                          cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    for variable in re.findall(r"\bNEXADB_[A-Z_]*[A-Z]\b", text):
        yield f"variable {variable}", variable in read or variable.removeprefix("NEXADB_").lower().replace("_", "-") in known


def routes(text: str, tree: Path, node: Node) -> Found:
    """Those of the gateway, by the OpenAPI document that it serves, and those of the admin port."""
    with rig_node.DIRECT.open(f"http://127.0.0.1:{node.http_port}/openapi.json", timeout=30) as response:
        paths = json.load(response)["paths"]
    known = {(method.upper(), re.sub(r"\{\w+\}", "*", path)) for path, methods in paths.items() for method in methods}
    for method, path in re.findall(r"`(GET|POST|PUT|PATCH|DELETE) (/[^ `?]+)", text):
        yield f"route {method} {path}", (method, re.sub(r"/[A-Z]+\b", "/*", path)) in known
    for path in re.findall(r"`(/[a-z][^ `]*)`", (tree / "docs/operating/monitoring.md").read_text()):
        yield f"route {path} of the admin port", node.http(path)[0] in (200, 503)


def metrics(tree: Path, node: Node) -> Found:
    """Many are served only in some state, such as with a directory. For those it is enough that the
    name is a whole string of the binary."""
    known = set(re.findall(r"^# TYPE (\S+)", node.http("/metrics")[1], re.MULTILINE))
    known |= {name.decode() for name in re.findall(rb"(nexadb_[a-z_]+)\0", Path(node.binary).read_bytes())}
    for page in (*tree.glob("docs/operating/*.md"), *tree.glob("docs/reference/*.md")):
        for name in re.findall(r"(?<![\w.])nexadb_[a-z_]*[a-z]\b", page.read_text()):
            yield f"metric {name}", name in known


def run(tree: Path, build: Build, _: list[str]) -> Results:
    pages = {page for pattern in PAGES for page in tree.glob(pattern)} - {tree / name for name in FOR_CONTRIBUTORS}
    text = re.sub(r"\\\n\s*", " ", "\n".join(page.read_text() for page in sorted(pages)))
    with (tempfile.TemporaryDirectory() as folder,
          Node(build.binary, Path(folder, "data"), "--backup-repository", f"{folder}/backups") as node):
        found = [*flags(text, build.binary), *settings(text, tree, build.binary), *routes(text, tree, node), *metrics(tree, node)]
    return {case: None if exists else "it is gone" for case, exists in found}
