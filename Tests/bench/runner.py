"""The state of one run, and the loop of paired rounds."""

import argparse
import contextlib
import functools
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

from report import Results

from rig.node import environment

Item = TypeVar("Item")


def progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def execute(*command: object, **settings: Any) -> str:
    """Returns the command's output; raises OSError if it fails. `settings` are subprocess.run's."""
    words = list(map(str, command))
    ran = subprocess.run(words, capture_output=True, env=environment(), **settings)
    if ran.returncode != 0:
        output = (ran.stdout + ran.stderr)[-3000:].decode(errors="replace")
        raise OSError(f"{' '.join(words)}\nfailed with {ran.returncode}:\n{output}")
    return ran.stdout.decode()


def machine() -> str:
    cpu_lines = Path("/proc/cpuinfo").read_text().splitlines()
    model = next((line.split(":")[1].strip() for line in cpu_lines if line.startswith("model name")), "unknown processor")
    return f"{os.cpu_count()} cores of {model}, Linux {platform.release()}"


def timed(function: Callable[..., Item], *arguments: Any, **settings: Any) -> tuple[float, Item]:
    """The seconds that the call took, and its result."""
    begin = time.monotonic()
    result = function(*arguments, **settings)
    return time.monotonic() - begin, result


def in_turn(items: Sequence[Item], number: int) -> list[Item]:
    """The order of round `number`: a rotation, so that each item takes each position."""
    return [items[(number + position) % len(items)] for position in range(len(items))]


def turns(items: Sequence[Item], rounds: int, warm_up: bool = False) -> Iterator[tuple[int, Item]]:
    """Paired rounds: each item once per round, so that a drift of the machine's speed affects all
    alike. Yields the round's number with the item; the warm-up is round -1."""
    for number in range(-warm_up, rounds):
        yield from ((number, item) for item in in_turn(items, number))


class Bench:
    """Owns the servers, scratch data and results of a run. NAME.md and NAME.json are its report."""

    def __init__(self, name: str, title: str, options: argparse.Namespace) -> None:
        self.name, self.title, self.options = name, title, options
        self.quick: bool = options.quick
        self.output: Path = options.output
        self.output.mkdir(parents=True, exist_ok=True)
        self.scratch_parent: Path | None = self.output
        self.part, self.results = "", Results()
        self.lines: list[str] = []
        #: What NAME.json has besides the results. A benchmark may add to it.
        self.facts: dict[str, Any] = {"versions": [], "notes": []}
        #: Unwound at the end of the innermost scope.
        self.cleanup = self._outermost = contextlib.ExitStack()
        self.background = ThreadPoolExecutor(8)

    @functools.cached_property
    def scratch(self) -> Path:
        directory = Path(self._outermost.enter_context(tempfile.TemporaryDirectory(prefix="data-", dir=self.scratch_parent)))
        # PostgreSQL runs as another user.
        directory.chmod(0o755)
        return directory

    @contextlib.contextmanager
    def scope(self) -> Iterator[None]:
        """Servers that start within the block stop at its end."""
        outer = self.cleanup
        with contextlib.ExitStack() as self.cleanup:
            self.cleanup.callback(setattr, self, "cleanup", outer)
            yield

    def compile(self, name: str, *flags: str, variant: object = "") -> Path:
        """Builds one of the C programs beside this file, once for each `variant`."""
        program, source = self.scratch / f"{name}{variant}.out", Path(__file__).with_name(f"{name}.c")
        if not program.exists():
            execute(shutil.which("cc") or "clang", "-O2", "-D_GNU_SOURCE", "-o", program, source, *flags)
        return program

    def run_parts(self, parts: Mapping[str, Callable[["Bench"], Iterable[str]]]) -> None:
        """Runs the parts that --only selects, each in its own scope, and reports their lines."""
        for part in self.options.only:
            self.part = part
            with self.scope():
                self.write(parts[part](self))

    def keep(self, details: Mapping[str, Any] | None = None, /, **result: Any) -> None:
        """Records a result of the current part. Progress shows it without its `details`."""
        self.results.append({"part": self.part, **(details or {}), **result})
        shown = (f"{name} {value:,.2f}" if isinstance(value, float) else f"{name} {value}" for name, value in result.items())
        progress(f"  {self.part:8} {', '.join(shown)}")

    def note(self, text: str, kind: str = "notes") -> None:
        """Adds a remark to the head of the report, such as why something was skipped."""
        if text not in self.facts[kind]:
            self.facts[kind].append(text)
            progress(f"  {text}")

    def text(self) -> str:
        setting = ", ".join([machine(), *self.facts["versions"]])
        head = [f"# {self.title}", f"{setting}; client and servers share the cores; {time.strftime('%Y-%m-%d')}."]
        return "\n\n".join([*head, *self.facts["notes"], "\n".join(self.lines)])

    def write(self, lines: Iterable[str]) -> None:
        """Appends to the report and saves it, so that an interrupted run leaves whole parts."""
        self.lines += lines
        options = {name: value for name, value in vars(self.options).items() if not callable(value)}
        data = json.dumps({"options": options, **self.facts, "results": self.results}, indent=1, default=str)
        for suffix, text in ((".md", self.text()), (".json", data)):
            draft = self.output / f"{self.name}.new"
            draft.write_text(text)
            draft.replace(draft.with_suffix(suffix))
