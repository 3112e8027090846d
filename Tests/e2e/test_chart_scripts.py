"""When the chart's scripts let a member stop, start a rollout, or report a member as ready.

They run in Bash against a described cluster: `get` and `nexadb` are replaced, so nothing connects.
"""
import os
import subprocess

import pytest

from rig.node import ROOT

SCRIPTS = ROOT / "cluster/chart/scripts"
#: STATES has a letter for each member: Leader, Follower, Alone without a leader, Empty, or "-" for down.
CLUSTER = r"""
get() {
    local name=${1%%.*}
    [ "$1" != 127.0.0.1 ] || name=$HOSTNAME
    [ "$1" = 127.0.0.1 ] || [ -z "${ISOLATED:-}" ] || return
    [[ ${STATES:${name##*-}:1}$2 != E/metrics ]] || { printf '\nnexadb_wal_end_lsn 0\nnexadb_up 1\n' && return; }
    [[ ${STATES:${name##*-}:1}$2 =~ ^(L/leader|F/replica.*|[LF]/readyz|[LFA]/metrics)$ ]]
}
nexadb() {
    [ "$1 $2" = "cluster status" ] || return 0
    for ((n = 0; n < ${#STATES}; n++)); do echo "db-$n  db-$n:6970  follower  2  5  0  5  0.2 s  db-0:6970  yes    ok"; done
    echo "db-6  db-6:6970  follower  2  5  0  5  0.2 s  db-0:6970  no     ok"
}
has_service() { (($1 < ${SERVICES:-0})); }
await() { "${@:2}"; }
sleep() { SECONDS=$((SECONDS + 60)); }
"""


def run(directory, script, states, *arguments, only=None, **variables):
    """`only` is a function of the script, which is called in place of its commands."""
    text = (SCRIPTS / script).read_text().replace("/proc/1/fd/2", "/dev/null")
    if only:
        text = text[:text.index("\n}\n", text.index(f"{only}() {{"))] + f"\n}}\n{only}\n"
    text = text.replace("/tmp/", f"{directory}/").replace("/tls/", f"{directory}/")
    text = text.replace(". /scripts/common.sh\n", (SCRIPTS / "common.sh").read_text() + CLUSTER)
    env = {"PATH": os.environ["PATH"], "RELEASE": "db", "DOMAIN": "test", "HOSTNAME": "db-2", "STATES": states, **variables}
    ran = subprocess.run(["bash", "-c", text, script, *arguments], env=env, capture_output=True, text=True, timeout=60)
    assert ": line " not in ran.stderr
    return ran


@pytest.mark.parametrize(("states", "stops"), [
    ("LFF", True), ("-LF", False), ("F-L", False), ("LFA", True), ("--A", True), ("--L", True), ("-LFFF", True), ("-LFF-", False)])
def test_a_member_stops_unless_the_quorum_depends_on_it(tmp_path, states, stops):
    assert (run(tmp_path, "stop.sh", states).returncode == 0) == stops


@pytest.mark.parametrize(("states", "count", "rollout", "blockers"), [
    ("LFF", 3, "new", None), ("LF-", 3, "new", None), ("---", 3, "new", None), ("A--", 3, "new", None),
    ("-LF", 3, "new", "db-0"), ("LAF", 3, "new", "db-1"), ("-LF", 3, "old", None), ("-LF", 3, "", None), ("-LF", 5, "new", "db-0"),
    ("-LFFF", 5, "new", None), ("-LFF-", 5, "new", None), ("-L-FF", 5, "new", "db-0 db-2"), ("-LFFF", 3, "new", "db-0")])
def test_a_rollout_is_refused_if_it_would_lose_the_quorum(tmp_path, states, count, rollout, blockers):
    (tmp_path / "tls.crt").touch()
    ran = run(tmp_path, "hook.sh", states, "pre-upgrade", HOSTNAME="hook", MEMBERS=str(count), ROLLOUT=rollout, CURRENT_ROLLOUT="old",
              ADMIN_PASSWORD="secret", NEXADB_TLS_AUTHORITY=str(tmp_path / "tls.crt"))
    assert ran.returncode == bool(blockers), ran.stderr
    assert not blockers or f"because of: {blockers}." in ran.stderr


@pytest.mark.parametrize(("states", "passes"), [("---", True), ("LFF", False)], ids=["first sync", "running cluster"])
def test_only_a_running_cluster_needs_its_secrets_before_an_upgrade(tmp_path, states, passes):
    ran = run(tmp_path, "hook.sh", states, "pre-upgrade", HOSTNAME="hook", MEMBERS="3", ROLLOUT="new")
    assert (ran.returncode == 0, "is missing" in ran.stderr) == (passes, not passes)


@pytest.mark.parametrize(("states", "started", "variables", "is_ready"), [
    ("LFF", "now", {}, True), ("FFL", "now", {}, True), ("--A", "now", {}, False), ("--A", "long ago", {}, True),
    ("AAA", "long ago", {}, True), ("LFA", "long ago", {}, False), ("LFA", "long ago", {"ISOLATED": "1"}, False),
    ("---", "long ago", {}, False), ("--A", "long ago", {"HOSTNAME": "db-replica-2"}, False),
    ("LFF", "caught up", {}, True), ("--A", "caught up", {}, False)])
def test_a_member_is_ready_when_it_has_caught_up_or_has_never_seen_a_quorum(tmp_path, states, started, variables, is_ready):
    marker = tmp_path / "starting"
    if started != "caught up":
        marker.touch()
        os.utime(marker, (0, 0 if started == "long ago" else marker.stat().st_mtime + 3600))
    assert (run(tmp_path, "current.sh", states, **variables).returncode == 0) == is_ready
    assert marker.exists() == (started != "caught up" and states[2] in "A-")


@pytest.mark.parametrize(("states", "is_new"), [("-EE", True), ("-E-", False), ("-EA", False), ("-EEEE", True), ("-EE--", False), ("-EEEA", False)])
def test_a_cluster_is_new_only_if_every_other_member_is_empty(tmp_path, states, is_new):
    ran = run(tmp_path, "start.sh", states, only="is_new_cluster", HOSTNAME="db-0", SERVICES=str(len(states)))
    assert (ran.returncode == 0) == is_new
