"""Resolves `make test ONLY=NAME` to commands. Names come from the sources, so nothing is built
or installed before a name is known to exist."""
import dataclasses
import difflib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import stage_table as stages
from stage_table import ROOT, Stage

PYTEST = (".venv-e2e/bin/python", "-m", "pytest", "-q", "-rfEs")
#: The commands for single tests that differ from their stage's. Selectors are appended.
COMMANDS = {
    "swift": stages.swift(),
    "client-swift": stages.swift(),
    "end-to-end-core": PYTEST,
    "end-to-end": PYTEST,
    "console": PYTEST,
    "client-javascript": ("Tests/scripts/javascript.sh",),
}
#: Names for several stages.
GROUPS = {
    "e2e": ("end-to-end-core", "end-to-end", "exclusive"),
    "released": ("released-data", "released-manual", "released-removals"),
    "swift-debug": ("checked-swift",),
}


class Test(NamedTuple):
    """A test, or a group of them: its names, and the arguments that select it in its runner."""

    stage: str
    names: tuple[str, ...]
    selector: tuple[str, ...]
    targets: tuple[str, ...] = ()


def file_names(path: Path) -> tuple[str, ...]:
    return path.name, path.stem, path.relative_to(ROOT).as_posix()


def swift_tests() -> Iterator[Test]:
    """`--filter` takes a regular expression over `Module.Suite/function(arguments)`."""
    for module in sorted(ROOT.glob("Tests/*Tests")):
        stage = "client-swift" if module.name == "NexaClientTests" else "swift"
        yield Test(stage, (module.name,), ("--filter", rf"^{module.name}\."), (module.name,))
        for path in sorted(module.rglob("*.swift")):
            text = path.read_text()
            functions = re.findall(r"@Test\b.*?\bfunc (\w+)", text, re.DOTALL)
            for suite in re.findall(r"\b(?:struct|class|enum|extension) (\w+Tests)\b", text):
                yield Test(stage, (suite,), ("--filter", rf"[./]{suite}/"), (module.name,))
            for function in functions:
                yield Test(stage, (function,), ("--filter", rf"[./]{function}\("), (module.name,))


def python_tests(stage: str, folder: str, start: Path) -> Iterator[Test]:
    """`start` is the directory in which pytest runs."""
    for path in sorted((ROOT / folder).glob("test_*.py")):
        file = path.relative_to(start).as_posix()
        yield Test(stage, file_names(path), (file,))
        for function in re.findall(r"^(?:async )?def (test_\w+)", path.read_text(), re.MULTILINE):
            qualified = (f"{name}::{function}" for name in file_names(path))
            yield Test(stage, (function, *qualified), (f"{file}::{function}",))


def end_to_end_tests() -> Iterator[Test]:
    """Those of core.txt belong to its stage, which installs much less."""
    core = {f"Tests/e2e/{line}" for line in (ROOT / "Tests/e2e/core.txt").read_text().splitlines()}
    for test in python_tests("end-to-end", "Tests/e2e", ROOT):
        is_core = core & {test.selector[0], test.selector[0].partition("::")[0]}
        yield test._replace(stage="end-to-end-core") if is_core else test


def javascript_tests() -> Iterator[Test]:
    for path in sorted(ROOT.glob("clients/javascript/test/*.test.js")):
        file = f"test/{path.name}"
        yield Test("client-javascript", file_names(path), (file,))
        for _, title in re.findall(r"""\bit\((['"])([^\\\n]*?)\1,""", path.read_text()):
            pattern = re.sub(r"[][\\^$.*+?(){}|/]", r"\\\g<0>", title)
            yield Test("client-javascript", (title,), (f"--test-name-pattern=^{pattern}$", file))


def all_tests() -> list[Test]:
    fuzzers = [*ROOT.glob("Tests/Fuzz/fuzz_*.c"), *ROOT.glob("Tests/Fuzz/*Fuzz.swift")]
    return [*swift_tests(), *(Test("fuzz-smoke", (path.stem,), (path.stem,)) for path in fuzzers),
            *end_to_end_tests(),
            *python_tests("console", "Tests/console", ROOT),
            *python_tests("client-python", "clients/python/tests", ROOT / "clients/python"),
            *javascript_tests()]


def select(name: str) -> list[Stage]:
    """The stages to run, with commands for just that test. Raises LookupError for an unknown name."""
    if (stage_name := name.replace(" ", "-")) in stages.ALL | GROUPS:
        return [stages.ALL[each] for each in GROUPS.get(stage_name, (stage_name,))]
    # pytest names one case of a parametrized test `function[case]`.
    plain, bracket, case = name.partition("[") if "test_" in name else (name, "", "")
    tests = all_tests()
    selected: dict[str, Stage] = {}
    for test in dict.fromkeys(test for test in tests if plain in test.names):
        whole = stages.ALL[test.stage]
        stage = selected.get(test.stage) or dataclasses.replace(whole, command=COMMANDS.get(test.stage, whole.command))
        selector = (part + bracket + case for part in test.selector)
        selected[test.stage] = dataclasses.replace(stage, command=(*stage.command, *selector), targets=stage.targets + test.targets)
    if not selected:
        raise LookupError(describe_choices(name, [*stages.ALL, *GROUPS], tests))
    return list(selected.values())


def describe_choices(name: str, stage_names: list[str], tests: list[Test]) -> str:
    known = dict.fromkeys(stage_names, "stage") | {test.names[0]: test.stage for test in tests}
    similar = [one for one in known if name.lower() in one.lower()] or difflib.get_close_matches(name, known, 5)
    lines = [f"no stage or test is named {name!r}"]
    if similar:
        lines += ["similar names:", *(f"  {one}  ({known[one]})" for one in similar[:20])]
    if len(similar) > 20:
        lines.append(f"  and {len(similar) - 20} more")
    return "\n".join([*lines, f"stages: {', '.join(stage_names)}",
                      "tests: a Swift module, suite or function; a Python test file or function; "
                      "a JavaScript test file or title; a fuzz target"])
