"""The command line of a benchmark: the options that all have, and those that several declare."""

import argparse
import math
import os
import shutil
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

from rig.node import BINARY, ROOT


def executable(text: str) -> str:
    if not (found := shutil.which(text)):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return os.path.abspath(found)


def parser_of(example: Any) -> Callable[[str], Any]:
    """Parses values of the example's type. Numbers are positive, and lists comma-separated."""
    def value(text: str) -> Any:
        if isinstance(example, list):
            return [parser_of(example[0])(each.strip()) for each in text.split(",")]
        parsed = type(example)(text)
        if isinstance(parsed, int | float) and not 0 < parsed < math.inf:
            raise argparse.ArgumentTypeError("must be above 0")
        return parsed
    return value


class Option:
    """Has the type of `default`, which `quick` replaces in a smoke run. `settings`: argparse's."""

    def __init__(self, flags: str, default: Any, help: str, quick: Any = None, **settings: Any) -> None:
        self.flags, self.default, self.quick = flags.split(), default, default if quick is None else quick
        if default is False:
            settings["action"] = "store_true"
        elif default:
            settings.setdefault("type", parser_of(default))
            help += f" ({','.join(map(str, default)) if isinstance(default, list) else default})"
        self.settings = {"help": help, **settings}


def subset(flag: str, names: Collection[str], help: str, default: list[str] | None = None) -> Option:
    """Selects some of `names`, which keep their order; "none" or an empty string selects none."""
    def selection(text: str) -> list[str]:
        chosen = {name.strip() for name in text.split(",")} - {"", "none"}
        if unknown := chosen - set(names):
            raise argparse.ArgumentTypeError(f"no such name: {', '.join(sorted(unknown))}")
        return [name for name in names if name in chosen]
    return Option(flag, default or list(names), help, type=selection, metavar="NAME,...")


def parts(names: Collection[str]) -> Option:
    return subset("--only", names, "the parts to run")


def runs(default: int = 3) -> Option:
    return Option("--runs", default, "of which the median counts", quick=1)


def seconds(default: float, quick: float) -> Option:
    return Option("--seconds", float(default), "the length of one measurement", quick)


def program(flag: str, help: str, **settings: Any) -> Option:
    return Option(flag, None, help, type=executable, metavar="PROGRAM", **settings)


BASELINE = program("--baseline", "another nexadb to compare with, such as a release")
MONGOD = program("--mongod", "by default from conda-forge; `make bench` accepts several", action="append")
PREPARE = Option("--prepare", False, "only fill the cache, so that a later run only measures")
SHARED = [
    Option("--quick", False, "a smoke run: shows that it works, measures nothing, installs no large peer"),
    Option("--output", ROOT / ".bench", "for reports, logs, caches and scratch data; on a real disk"),
]


def parse(name: str, benchmark: ModuleType, arguments: Sequence[str]) -> argparse.Namespace:
    """The result's `error` exits with a usage message."""
    parser = argparse.ArgumentParser(name, description=benchmark.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    declared = [(parser.add_argument(*each.flags, **each.settings).dest, each) for each in [*benchmark.OPTIONS, *SHARED]]
    parser.add_argument("--nexadb", "--program", type=executable, default=str(BINARY), metavar="PROGRAM",
                        help="the node to measure (NEXADB_BIN, or the release build)")
    options = parser.parse_args(arguments, argparse.Namespace(error=parser.error))
    for name, option in declared:
        if getattr(options, name) is None:
            setattr(options, name, option.quick if options.quick else option.default)
    options.output = Path(options.output).absolute()
    return options
