"""The manual's commands for testing, profiling and benchmarking a checkout."""
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from rig.manual import blocks, commands
from rig.node import BINARY, ROOT, environment

MANUAL = "\n".join(page.read_text() for page in sorted((ROOT / "docs").rglob("*.md")))
#: `make` commands with arguments, from code blocks and from prose.
MAKE = sorted({" ".join(call.split()) for call in re.findall(r'(?:^|`)(make [a-z-]+\s(?:ARGS|ONLY)=(?:"[^"]*"|[\w./:-]+))', MANUAL, re.M)})


def output(*command, cwd=ROOT, source="", **variables):
    variables["NEXADB_BIN"] = str(BINARY)
    ran = subprocess.run(command, input=source, cwd=cwd, capture_output=True, text=True, timeout=240, env=environment(variables))
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def arguments_of(script, call):
    """Returns what the `make` command would pass to the script."""
    recipe = output(*shlex.split(call), "--dry-run", MAKEFLAGS="")
    return shlex.split(re.search(rf"{script} (.*)", recipe)[1])


@pytest.mark.parametrize("call", [call for call in MAKE if call.startswith("make bench") and "bench-counts" not in call])
def test_benchmarks_accept_their_arguments(call, tmp_path):
    """At these sizes they take hours. Their own tests run them with `--quick`."""
    (tmp_path / "nexadb-before").symlink_to(BINARY)
    parse = "import run, sys; run.options.parse('', __import__(run.BENCHMARKS[sys.argv[1]][0]), sys.argv[2:])"
    output(sys.executable, "-c", parse, *arguments_of("bench/run.py", call), cwd=tmp_path, PYTHONPATH=str(ROOT / "Tests/bench"))


@pytest.mark.parametrize("call", [call for call in MAKE if "ONLY=" in call and "=NAME" not in call])
def test_selections_find_tests(call):
    _, only = arguments_of("scripts/test.py", call)
    output(sys.executable, "-c", "import selection, sys; assert selection.select(sys.argv[1])", only, PYTHONPATH="Tests/scripts")


@pytest.mark.soak
@pytest.mark.exclusive
def test_the_profile_has_demangled_symbols(make_node, tmp_path):
    if not shutil.which("perf") or subprocess.run(["perf", "record", "true"], cwd=tmp_path, capture_output=True).returncode:
        pytest.skip("perf is missing or not permitted")
    source = commands("docs/internals/contributing.md", "perf record").replace(".build/release/nexadb", str(BINARY))
    # Finds only this test's node, and stops the load afterwards.
    setup = f"""pgrep() {{ command pgrep -P {os.getpid()} "$@"; }}; trap 'kill $! || true' EXIT\n"""
    with make_node() as node:
        profile = output("bash", "-euo", "pipefail", source=setup + source, cwd=tmp_path, NEXADB_PORT=str(node.port))
    assert re.search(r"\bGroupCommit\.\w+\(", profile), profile[:3000]


@pytest.mark.soak
@pytest.mark.exclusive
def test_the_stress_run_sends_the_selected_requests():
    block, = [block for block in blocks("docs/internals/testing.md") if "rig.stress" in block.source]
    report = output("bash", source=block.source.replace(".venv-e2e/bin/python", sys.executable))
    assert re.findall(r"^  ([a-z]+) +\d", report, re.M) == ["sort", "facet"], report
