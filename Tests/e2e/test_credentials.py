"""The life cycle of credentials: API keys that expire and overlap, and each user's last login."""
import json
import re
import time

import pytest

from rig import wire
from rig.cluster import PATIENT
from rig.gateway import Http, basic
from rig.node import tool, tool_ok
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0")
ROOT = {"username": "root", "password": "correct horse"}
VARIABLES = {"NEXADB_USER": ROOT["username"], "NEXADB_PASSWORD": ROOT["password"]}
HOUR = 3600


def as_root(node):
    """Creates the admin if the node has no users."""
    link = node.wire()
    link.ask(wire.CREATE_USER, {**ROOT, "role": "admin"})
    link.connect(dialect="plain", **ROOT)
    return link


@pytest.fixture
def admin(node):
    with as_root(node) as link:
        yield link


def add(admin, name, **fields):
    return admin.ok(wire.CREATE_USER, username=name, password="a password", **fields)["api_key"]


def rotate(admin, name, **fields):
    return admin.ok(wire.ALTER_USER, username=name, new_api_key=True, **fields)["api_key"]


def account(admin, name):
    return admin.ok(wire.LIST_USERS)["users"][name]


def holds(node, key):
    with node.wire() as link:
        return link.ask(wire.CONNECT, {"api_key": key}).type == wire.SUCCESS


def printed_key(*arguments):
    return re.search(r"nxdb_[\w-]+", tool_ok("user", *arguments, env=VARIABLES).stdout)[0]


def test_a_key_expires_and_the_password_does_not(node, admin):
    key = add(admin, "brief", api_key_ttl_s=1)
    listed = account(admin, "brief")
    assert listed["api_key_expires_at"] == pytest.approx(listed["created_at"] + 1, abs=1e-3)
    wait_until(lambda: not holds(node, key), "the expiry", every=0.1)
    assert time.time() >= listed["api_key_expires_at"]
    with node.wire() as link:
        assert "expired" in link.ask(wire.CONNECT, {"api_key": key}).value["error"]
        link.connect(username="brief", password="a password")


def test_only_a_key_that_never_expires_can_set_the_password(node, admin):
    lasting, expiring, overlapping = add(admin, "a"), add(admin, "b", api_key_ttl_s=HOUR), add(admin, "c")
    rotate(admin, "c", api_key_overlap_s=HOUR)
    for name, key, code in (("a", lasting, None), ("b", expiring, "FORBIDDEN"), ("c", overlapping, "FORBIDDEN")):
        with node.wire() as link:
            link.connect(api_key=key)
            assert link.ask(wire.CHANGE_PASSWORD, {"username": name, "new_password": "for ever"}).code == code


def test_the_end_of_an_overlap_ends_the_logins_of_the_old_key(node, admin):
    old = add(admin, "app")
    api = Http(node, X_API_Key=old)
    with node.wire() as link, node.wire() as stream, node.wire() as renewed:
        link.connect(api_key=old)
        stream.connect(api_key=old)
        stream.ok(wire.SUBSCRIBE_CHANGES, collection="c", heartbeat_ms=0)
        assert api("GET", "/collections")[0] == 200
        renewed.connect(api_key=rotate(admin, "app", api_key_overlap_s=1))
        end = account(admin, "app")["previous_api_key_expires_at"]
        assert stream.recv().code == "SUBSCRIPTION_LOST" and time.time() >= end
        assert link.ask(wire.LIST_COLLECTIONS, {}).code == "UNAUTHENTICATED" and api("GET", "/collections")[0] == 401
        renewed.ok(wire.LIST_COLLECTIONS)
    assert not holds(node, old)


def test_at_most_two_keys_hold(node, admin):
    keys = [add(admin, "rotated")]
    with node.wire() as link:
        link.connect(api_key=keys[0])
        keys.append(rotate(admin, "rotated", api_key_overlap_s=HOUR))
        link.ok(wire.LIST_COLLECTIONS)
        assert [holds(node, key) for key in keys] == [True, True]
        keys.append(rotate(admin, "rotated", api_key_overlap_s=HOUR))
        assert link.ask(wire.LIST_COLLECTIONS, {}).code == "UNAUTHENTICATED"
    assert [holds(node, key) for key in keys] == [False, True, True]
    keys.append(rotate(admin, "rotated"))
    assert [holds(node, key) for key in keys[1:]] == [False, False, True]


def test_an_overlap_does_not_prolong_a_key(admin):
    add(admin, "bounded", api_key_ttl_s=HOUR)
    end = account(admin, "bounded")["api_key_expires_at"]
    rotate(admin, "bounded", api_key_overlap_s=2 * HOUR)
    listed = account(admin, "bounded")
    assert listed["previous_api_key_expires_at"] == end


def test_a_new_key_has_the_lifetime_of_its_predecessor(make_node):
    node = make_node().start()

    def renews_for(seconds, renew):
        start = time.time()
        renew()
        with as_root(node) as admin:
            return start <= account(admin, "app")["api_key_expires_at"] - seconds <= time.time()

    def renew_stopped():
        node.kill()
        printed_key("key", "app", "--data-dir", str(node.data))
        node.start()

    with as_root(node) as admin:
        add(admin, "app", api_key_ttl_s=HOUR)
        assert renews_for(HOUR, lambda: rotate(admin, "app"))
        assert renews_for(5 * HOUR, lambda: rotate(admin, "app", api_key_ttl_s=5 * HOUR))
        assert renews_for(5 * HOUR, lambda: printed_key("key", "app", "--overlap", "1h", "--port", str(node.port)))
        add(admin, "lasting")
        rotate(admin, "lasting")
        assert account(admin, "lasting")["api_key_expires_at"] is None
    assert renews_for(5 * HOUR, renew_stopped)


def test_http_takes_both_fields(node, admin):
    api, start = Http(node, Authorization=basic(*ROOT.values())), time.time()
    old = api("POST", "/users", {"username": "web", "password": "a password", "api_key_ttl_s": 3 * HOUR})[1]["api_key"]
    assert start <= account(admin, "web")["api_key_expires_at"] - 3 * HOUR <= time.time()
    new = api("PUT", "/users/web", {"new_api_key": True, "api_key_ttl_s": 2 * HOUR, "api_key_overlap_s": HOUR})[1]["api_key"]
    listed = account(admin, "web")
    assert start <= listed["previous_api_key_expires_at"] - HOUR <= time.time()
    assert start <= listed["api_key_expires_at"] - 2 * HOUR <= time.time()
    assert holds(node, old) and holds(node, new)
    assert api("PUT", "/users/web", {"password": "another one", "api_key_ttl_s": HOUR})[0] == 400


def test_bad_periods_are_refused(node, admin):
    key = add(admin, "kept")
    for field in ("api_key_ttl_s", "api_key_overlap_s"):
        for fields in [{field: HOUR}, *({"new_api_key": True, field: value} for value in (0, -1, 1.5, "1h", True, 2**62, 2**64 - 1))]:
            assert admin.ask(wire.ALTER_USER, {"username": "kept", **fields}).value.get("field") == field, fields
    for option, value in (("--key-ttl", "0s"), ("--key-ttl", "90"), ("--overlap", f"{2**62}d")):
        refused = tool("user", "key", "kept", option, value, "--port", str(node.port), env=VARIABLES)
        assert refused.returncode == 64 and option in refused.stderr
    assert holds(node, key)


def test_keys_of_a_stopped_node_and_of_a_running_one_survive_a_crash(make_node):
    node, start = make_node().start(), time.time()
    as_root(node).close()
    first = printed_key("add", "app", "--role", "read", "--no-password", "--key-ttl", "90d", "--port", str(node.port))
    node.kill()
    second = printed_key("key", "app", "--key-ttl", "2d", "--overlap", "100d", "--data-dir", str(node.data))
    with as_root(node.start()) as admin:
        listed = account(admin, "app")
    assert start <= listed["previous_api_key_expires_at"] - 90 * 24 * HOUR <= listed["api_key_expires_at"] - 48 * HOUR <= time.time()
    assert holds(node, first) and holds(node, second)


def test_a_follower_knows_the_keys_and_has_its_own_last_logins(cluster):
    pair = cluster(2, *PATIENT, "--auth", "transitional")
    with as_root(pair[0]) as admin, pair[1].wire() as follower:
        keys = [add(admin, "app"), rotate(admin, "app", api_key_overlap_s=HOUR, api_key_ttl_s=HOUR)]
        pair.wait_caught_up(pair[1])
        assert all(holds(pair[1], key) for key in keys)
        follower.connect(dialect="plain", **ROOT)
        assert account(follower, "app")["last_login"] and account(admin, "app")["last_login"] is None
        brief = rotate(admin, "app", api_key_ttl_s=1)
        pair.wait_caught_up(pair[1])
        wait_until(lambda: not holds(pair[1], brief), "the expiry", every=0.1)


def test_the_last_login_survives_a_restart_but_not_its_account(make_node):
    node = make_node().start()
    with as_root(node) as admin, node.wire() as link:
        key = add(admin, "app")
        link.ask(wire.CONNECT, {"username": "app", "password": "wrong"})
        assert account(admin, "app")["last_login"] is None
        for credentials in ({"username": "app", "password": "a password"}, {"api_key": key}):
            start = time.time()
            link.connect(**credentials)
            last = account(admin, "app")["last_login"]
            assert start - 1e-3 <= last <= time.time()
    assert node.stop() == 0
    tool_ok("check", str(node.data))
    with as_root(node.start()) as admin:
        printed = tool_ok("user", "list", "--json", "--port", str(node.port), env=VARIABLES).stdout
        assert json.loads(printed)["users"]["app"]["last_login"] == last
        admin.ok(wire.DELETE_USER, username="app")
        add(admin, "app")
        assert account(admin, "app")["last_login"] is None
