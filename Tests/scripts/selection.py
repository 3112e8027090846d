"""Resolves `make test ONLY=NAME` to commands. Names come from the sources, so nothing is built
or installed before a name is known to exist."""
import difflib
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
#: Not through `swift test`, which would lock .build against the debug build.
SWIFT = ["env", f"NEXA_TEST_SCALE={os.environ.get('NEXA_TEST_SCALE', 'small')}",
         ".build/release/nexadbPackageTests.xctest", "--testing-library", "swift-testing", "--no-parallel"]
#: These targets run in the incremental debug build. Only the soak compiles them in release too.
DEBUG_TARGETS = {"NexaStorageTests", "NexaReplicationTests", "NexaDocumentsTests"}
#: The command of each stage for single tests; their selectors are appended.
RUNNERS = {
    "swift": SWIFT,
    "swift debug": ["Tests/scripts/debug.sh"],
    "fuzz smoke": ["Tests/Fuzz/run.sh", os.environ.get("FUZZ_SECONDS", "2")],
    "end to end": ["sh", "-c", 'Tests/e2e/setup.sh >/dev/null && '
                   'exec .venv-e2e/bin/python -m pytest -q -rfEs "$@"', "sh"],
    "console": ["sh", "-c", 'Tests/console/setup.sh >/dev/null && '
                'exec .venv-e2e/bin/python -m pytest -q -rfEs "$@"', "sh"],
    "client python": ["sh", "-c", 'cd clients/python && ./setup.sh && '
                      'exec ../../.venv-clients-python/bin/python -m pytest -p no:cacheprovider "$@"', "sh"],
    "client javascript": ["Tests/scripts/javascript.sh"],
}


class Test(NamedTuple):
    """A test, or a group of them: its names, and the arguments that select it in its runner."""

    stage: str
    names: tuple[str, ...]
    selector: tuple[str, ...]


def release_targets() -> str:
    """The value of NEXA_TEST_TARGETS for the release build of `make test`."""
    return ",".join(sorted({module.name for module in ROOT.glob("Tests/*Tests")} - DEBUG_TARGETS))


def file_names(path: Path) -> tuple[str, ...]:
    return path.name, path.stem, path.relative_to(ROOT).as_posix()


def swift_tests() -> Iterator[Test]:
    """`--filter` takes a regular expression over `Module.Suite/function(arguments)`."""
    for module in sorted(ROOT.glob("Tests/*Tests")):
        is_debug = module.name in DEBUG_TARGETS
        stage = "swift debug" if is_debug else "swift"
        target = ("--target", module.name) if is_debug else ()
        yield Test(stage, (module.name,), (*target, "--filter", rf"^{module.name}\."))
        for path in sorted(module.rglob("*.swift")):
            text = path.read_text()
            functions = re.findall(r"@Test\b.*?\bfunc (\w+)", text, re.DOTALL)
            for suite in re.findall(r"\b(?:struct|class|enum|extension) (\w+Tests)\b", text):
                yield Test(stage, (suite,), (*target, "--filter", rf"[./]{suite}/"))
            for function in functions:
                yield Test(stage, (function,), (*target, "--filter", rf"[./]{function}\("))


def python_tests(stage: str, folder: str, start: Path) -> Iterator[Test]:
    """`start` is the directory in which pytest runs."""
    for path in sorted((ROOT / folder).glob("test_*.py")):
        file = path.relative_to(start).as_posix()
        yield Test(stage, file_names(path), (file,))
        for function in re.findall(r"^(?:async )?def (test_\w+)", path.read_text(), re.MULTILINE):
            qualified = (f"{name}::{function}" for name in file_names(path))
            yield Test(stage, (function, *qualified), (f"{file}::{function}",))


def javascript_tests() -> Iterator[Test]:
    for path in sorted(ROOT.glob("clients/javascript/test/*.test.js")):
        file = f"test/{path.name}"
        yield Test("client javascript", file_names(path), (file,))
        for _, title in re.findall(r"""\bit\((['"])([^\\\n]*?)\1,""", path.read_text()):
            pattern = re.sub(r"[][\\^$.*+?(){}|/]", r"\\\g<0>", title)
            yield Test("client javascript", (title,), (f"--test-name-pattern=^{pattern}$", file))


def all_tests() -> list[Test]:
    fuzzers = [*ROOT.glob("Tests/Fuzz/fuzz_*.c"), *ROOT.glob("Tests/Fuzz/*Fuzz.swift")]
    return [*swift_tests(), *(Test("fuzz smoke", (path.stem,), (path.stem,)) for path in fuzzers),
            *python_tests("end to end", "Tests/e2e", ROOT),
            *python_tests("console", "Tests/console", ROOT),
            *python_tests("client python", "clients/python/tests", ROOT / "clients/python"),
            *javascript_tests()]


def select(name: str, stages: dict[str, list[str]]) -> list[tuple[str, list[str]]]:
    """The stages to run, each with its command. Raises LookupError for an unknown name."""
    stage = name.replace("-", " ")
    if stage in ("e2e", "end to end"):
        return [(part, stages[part]) for part in ("end to end", "exclusive")]
    if stage in stages:
        return [(stage, stages[stage])]
    # pytest names one case of a parametrized test `function[case]`.
    plain, case = re.fullmatch(r"(.*?)(\[.*\])?" if "test_" in name else r"(.*)()", name, re.DOTALL).groups("")
    tests, commands = all_tests(), {}
    for test in dict.fromkeys(test for test in tests if plain in test.names):
        commands.setdefault(test.stage, [*RUNNERS[test.stage]]).extend(part + case for part in test.selector)
    if not commands:
        raise LookupError(describe_choices(name, [stage.replace(" ", "-") for stage in stages], tests))
    return list(commands.items())


def describe_choices(name: str, stages: list[str], tests: list[Test]) -> str:
    known = dict.fromkeys(stages, "stage") | {test.names[0]: test.stage for test in tests}
    similar = [one for one in known if name.lower() in one.lower()] or difflib.get_close_matches(name, known, 5)
    lines = [f"no stage or test is named {name!r}"]
    if similar:
        lines += ["similar names:", *(f"  {one}  ({known[one]})" for one in similar[:20])]
    if len(similar) > 20:
        lines.append(f"  and {len(similar) - 20} more")
    return "\n".join([*lines, f"stages: {', '.join(stages)}",
                      "tests: a Swift module, suite or function; a Python test file or function; "
                      "a JavaScript test file or title; a fuzz target"])
