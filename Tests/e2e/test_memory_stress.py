"""A node stays within 1.25 times `memory` under the heaviest legal requests, and fits itself to a lower limit."""
import json
import os
import subprocess

import pytest

from rig.control_group import ControlGroup
from rig.node import BINARY, environment
from rig.scale import scaled
from rig.stress import run

# `make soak` sets it. Only then is latency asserted: a shared machine cannot promise one.
SOAK_SECONDS = float(os.environ.get("NEXA_STRESS_SECONDS", "0"))


@pytest.mark.parametrize("mebibytes", [256, pytest.param(1024, marks=pytest.mark.soak)])
@pytest.mark.exclusive
def test_heavy_requests_end_in_a_result_or_a_named_error_within_the_limit(mebibytes, rng, report):
    result = run.run(mebibytes, SOAK_SECONDS or scaled(15, 30), rng.randrange(10**9))
    for line in result.report():
        report(line)
    assert not result.faults, "\n".join(result.faults)
    assert result.points["count"] and any(counts["ok"] for counts in result.outcomes.values())
    if SOAK_SECONDS:
        assert result.points["p99"] < 10
        assert [kind for kind, counts in result.outcomes.items() if not counts["ok"]] == []


@pytest.fixture
def group():
    try:
        made = ControlGroup(512 << 20)
    except OSError as error:
        pytest.skip(f"no control group can be created: {error}")
    yield made
    made.remove()


def test_the_default_of_memory_fits_the_control_group(group, make_node):
    origin = "80% of the cgroup limit of 512MiB"
    printed = subprocess.check_output([*group.wrapper, BINARY, "serve", "--print-config"], text=True, env=environment())
    assert f"# memory is {origin}\nmemory                    = 409MiB\n" in printed
    with make_node(wrapper=group.wrapper) as node:
        assert f"memory is not set: using 409MiB, {origin}" in node.output()
        assert f"memory 409MiB ({origin})" in node.output() and "kills the node" not in node.output()
        # From outside the group: the limit is that of the running node.
        doctor = subprocess.run([BINARY, "doctor", "--json", "--data-dir", node.data, "--port", "0"], capture_output=True,
                                env=environment({"NEXADB_ADMIN_PORT": "off"}))
        finding = next(each for each in json.loads(doctor.stdout) if each["name"] == "memory")
        assert finding["verdict"] == "ok" and "cgroup is 512 MiB" in finding["found"] and "409 MiB, fitted" in finding["found"]


def test_a_memory_that_does_not_fit_is_kept_with_a_warning(group, make_node):
    with make_node("node", "--memory", "1GiB", wrapper=group.wrapper) as node:
        assert "the system then kills the node: set memory = 409MiB, or give the node 1280MiB" in node.output()
        assert ", memory 1GiB\n" in node.output()
