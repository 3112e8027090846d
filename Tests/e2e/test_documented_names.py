"""What the documentation names exists, and what exists is documented: settings with their defaults, flags, variables, commands."""
import re
import subprocess
from functools import cache
from pathlib import Path

import pytest

from rig.node import ROOT, tool_ok

# The changelog also names what is gone.
PAGES = sorted({ROOT / "README.md", *(ROOT / "docs").rglob("*.md")} - {ROOT / "docs/CHANGELOG.md"})
# What the pages call besides nexadb takes flags of its own.
OTHERS = re.compile(r"\b(openssl|curl|docker|podman|redis|systemctl|useradd|kubectl|strace|pytest|pip|npm|node|gcc|swift|make|python3?)\b")


def printed(*arguments: str) -> dict[str, str]:
    shown = tool_ok("serve", "--print-config", *arguments)
    return {name.strip(): value.strip() for name, value in (line.split("=", 1) for line in shown.stdout.splitlines())}


def test_a_node_starts_beside_the_variables_that_the_manual_exports():
    exported = {name for page in PAGES for line in re.findall(r"\bexport (.*)", page.read_text()) for name in re.findall(r"NEXADB_\w+", line)}
    settings = {"NEXADB_" + name.upper().replace("-", "_") for name in printed()}
    assert "NEXADB_URI" in exported
    tool_ok("serve", "--print-config", env=dict.fromkeys(exported - settings, "1"))


def documented() -> dict[str, str]:
    """Names and defaults of the tables of docs/reference/configuration.md; a row may have several of both."""
    found: dict[str, str] = {}
    for line in (ROOT / "docs/reference/configuration.md").read_text().splitlines():
        cells = line.split("|")
        names = re.findall(r"`([a-z][a-z0-9-]*)`", cells[1]) if len(cells) == 5 and re.fullmatch(r" (`[a-z0-9-]+`(, )?)+ ", cells[1]) else []
        defaults = re.findall(r"`([^`]+)`", cells[2]) if names else []
        found.update(zip(names, defaults if len(defaults) == len(names) else defaults[:1] * len(names), strict=True))
    return found


def test_every_setting_is_documented_with_its_default_and_no_other(tmp_path):
    assert set(documented()) == set(printed())
    # Read by the node, because `60s` and `1m` are one time.
    (tmp_path / "documented.conf").write_text("".join(f"{name} = {value}\n" for name, value in documented().items()))
    assert printed("--config", str(tmp_path / "documented.conf")) == printed()


@cache
def help_of(*command: str) -> str:
    shown = tool_ok(*command, "--help")
    return shown.stdout


@cache
def subcommands(*command: str) -> frozenset[str]:
    listed = help_of(*command).partition("SUBCOMMANDS:")[2]
    return frozenset(re.findall(r"^  ([a-z][a-z-]*)", listed, re.M))


def flags(*command: str) -> set[str]:
    """Those of a command, and of the subcommand that it is without one."""
    own = set(re.findall(r"(?<![\w-])(--[a-z][a-z0-9-]*)", help_of(*command)))
    default = re.search(r"^  ([a-z-]+) \(default\)", help_of(*command), re.M)
    return own | flags(*command, default[1]) if default else own


def test_every_setting_is_a_flag():
    assert {f"--{name}" for name in printed()} - flags("serve") == set()


def test_the_help_of_serve_gives_the_defaults_that_hold(tmp_path):
    """Those of one word; others are told in words."""
    text = " ".join(help_of("serve").split())
    given = dict(re.findall(r"--([a-z-]+) <[a-z-]+> (?:(?!--).)*?\(default: ([^ )]+)\)", text))
    assert len(given) > 30, given
    (tmp_path / "helped.conf").write_text("".join(f"{name} = {value}\n" for name, value in given.items()))
    assert printed("--config", str(tmp_path / "helped.conf")) == printed()


def commands(page: Path) -> list[tuple[tuple[str, ...], list[str], str]]:
    """The calls of nexadb on a page: subcommand, flags, and the text for who looks for it."""
    text = re.sub(r"\\\n\s*", " ", page.read_text())
    found = []
    for call in re.findall(r"(?<![\w/.-])nexadb ([a-z][^`\n|#;&]*)", text):
        words, path = call.split(), ()
        while words and words[0] in subcommands(*path):
            path += (words.pop(0),)
        if path:
            found.append((path, re.findall(r"(?<![\w-])(--[a-z][a-z0-9-]*)", " ".join(words)), call))
    return found


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_commands_of_a_page_have_the_flags_that_it_gives_them(page):
    unknown = [(call, flag) for path, given, call in commands(page) for flag in given if flag not in flags(*path)]
    assert unknown == []


def every_flag(*command: str) -> set[str]:
    return flags(*command).union(*(every_flag(*command, name) for name in subcommands(*command) if name != "help"))


def test_flags_that_stand_alone_on_a_page_belong_to_some_command():
    folders = ("Tests/bench", "Tests/e2e/rig/optimizer", "clients/python/src/nexadb/migrate")
    scripts = "".join(path.read_text() for folder in folders for path in (ROOT / folder).glob("*.py"))
    known = every_flag() | set(re.findall(r"\"(--[a-z-]+)\"", scripts))
    for page in PAGES:
        text = "\n".join(line for line in re.sub(r"\\\n\s*", " ", page.read_text()).splitlines() if not OTHERS.search(line))
        unknown = set(re.findall(r"`(--[a-z][a-z0-9-]*)", text)) - known
        assert unknown == set(), page.name


def test_variables_of_the_pages_are_read_by_something():
    settings = {"NEXADB_" + name.upper().replace("-", "_") for name in printed()}
    for page in PAGES:
        for variable in set(re.findall(r"\bNEXADB_[A-Z_]*[A-Z]\b", page.read_text())) - settings:
            used = subprocess.run(["grep", "-rqwF", variable, "Sources", "Tests", "cluster", "clients", "Makefile"], cwd=ROOT, timeout=60)
            assert used.returncode == 0, f"{page.name}: {variable}"


def test_make_has_the_targets_of_the_pages():
    targets = {word for page in PAGES for call in re.findall(r"`make((?: [a-z][a-z\d-]*(?=[ `]))+)|^make((?: [a-z][a-z\d-]*)+)(?=  | [A-Z]+=)", page.read_text(), re.M)
               for word in "".join(call).split()}
    phony = subprocess.check_output(["make", "--dry-run", "--print-data-base", "help"], cwd=ROOT, text=True)
    assert "format" in targets and targets <= set(re.search(r"^\.PHONY:(.*)", phony, re.M)[1].split())
