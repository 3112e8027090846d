"""A node on a host that restricts it: an old seccomp profile, fewer cores, a reduced tz database."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from rig import wire
from rig.faults import without_system_call


def test_a_node_serves_where_seccomp_denies_epoll_pwait2(make_node):
    node = make_node("node", wrapper=without_system_call("epoll_pwait2")).start()
    with node.wire() as link:
        assert link.ask(wire.CREATE, {"collection": "c", "data": {"_id": "a"}}).type == wire.SUCCESS
        assert link.ask(wire.READ, {"collection": "c", "key": "a"}).type == wire.SUCCESS
    assert node.stop() == 0, node.output()


def test_aliases_of_time_zones_need_no_files_of_their_own(make_node, tmp_path):
    """The folder is that of Debian 13 without tzdata-legacy: only `tzdata.zi` names the aliases."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("no permission to create a mount namespace")
    installed, reduced = Path("/usr/share/zoneinfo"), tmp_path / "zoneinfo"
    for name in ("tzdata.zi", "Asia/Kolkata", "Europe/Kyiv"):
        (reduced / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(installed / name, reduced / name)
    wrapper = ["unshare", "--mount", "sh", "-c", f'mount --bind "$0" {installed} && exec "$@"', str(reduced)]
    with make_node("node", wrapper=wrapper).start().wire() as link:
        assert link.ask(wire.CREATE, {"collection": "c", "data": {}}).type == wire.SUCCESS

        def offset(zone: str):
            text = {"$dateToString": {"date": "2026-07-01", "format": "%z", "timezone": zone}}
            return link.ask(wire.AGGREGATE, {"collection": "c", "pipeline": [{"$project": {"_id": 0, "offset": text}}]})

        assert offset("Asia/Calcutta").value == [{"offset": "+0530"}]
        assert offset("Europe/Kiev").value == [{"offset": "+0300"}]
        # An alias of a zone that is not installed.
        assert offset("Asia/Saigon").code == "BAD_REQUEST"


def event_loop_count(node) -> int:
    assert node.answers_ping(within=10)
    return sum(name.read_text().startswith("nexa-net-") for name in Path(f"/proc/{node.pid}/task").glob("*/comm"))


def test_the_event_loops_follow_the_cpu_affinity(make_node):
    core = min(os.sched_getaffinity(0))
    node = make_node("node", wrapper=["taskset", "--cpu-list", str(core)]).start()
    assert event_loop_count(node) == 1
