"""`make bench-scaling` in its quick form: it measures nothing, and shows that it works from end to end."""
import json
import subprocess
import sys

from rig.node import BINARY, ROOT


def run(tmp_path, *options):
    command = [sys.executable, str(ROOT / "Tests/bench/scaling.py"), "--quick", "--nexadb", str(BINARY), "--output", str(tmp_path), *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    return done, json.loads((tmp_path / "scaling.json").read_text())["results"]


def test_the_quick_run_flags_nothing(tmp_path):
    names = ["sort", "$lookup with index", "delete by filter"]
    done, results = run(tmp_path, "--only", ",".join(names))
    assert done.returncode == 0, done.stdout + done.stderr
    assert [each["operator"] for each in results] == names
    assert all(each["large"]["seconds"] > 0 and each["large"]["resident_bytes"] > 0 and each["large"]["error"] is None for each in results)
