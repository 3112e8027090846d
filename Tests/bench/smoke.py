"""Runs the quick form of a benchmark, for the end-to-end tests."""

import json
import subprocess
import sys
from pathlib import Path

from report import Results

from rig.node import BINARY, environment


def quick(name: str, output: Path, *arguments: object) -> tuple[Results, str]:
    """Returns the results and the report of a run that must succeed and remove its scratch data."""
    command = [sys.executable, Path(__file__).with_name("run.py"), name, "--quick", "--nexadb", BINARY, "--output", output, *arguments]
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment()) as run:
        try:
            report, errors = run.communicate(timeout=240)
        except subprocess.TimeoutExpired:
            # On SIGTERM it stops its servers.
            run.terminate()
            raise AssertionError(f"not done in time:\n{run.communicate(timeout=60)[1][-3000:]}") from None
    assert run.returncode == 0, report + errors[-3000:]
    assert not list(output.glob("data-*")), "the scratch data is removed"
    return Results(json.loads((output / f"{name}.json").read_text())["results"]), report
