"""Updates and deletes by filter: the count comes first, and no document is changed twice."""
import re
from collections import Counter
from urllib.parse import urlencode

import pytest
from browser_rig import MARKUP, NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig.cluster import Cluster
from rig.node import Node
from rig.ports import free_ports
from rig.scale import scaled

INCREMENT = "{$inc: {hits: 1}}"
UPDATE_ROUTE = re.compile(r"/update$")


def load(api, collection, count):
    for start in range(0, count, 20_000):
        lines = "\n".join(f'{{"_id":{n},"n":{n},"hits":0}}' for n in range(start, min(count, start + 20_000)))
        api.text("POST", f"/collections/{collection}/bulk", lines, "application/x-ndjson")


def hits(api, collection):
    """The number of documents by their value of `hits`."""
    rows = api("POST", f"/collections/{collection}/aggregate", {"pipeline": [{"$sortByCount": "$hits"}]})["documents"]
    return Counter({row["_id"]: row["count"] for row in rows})


def begin(console, collection, condition, update=None, **others):
    """Opens the dialog, and returns its main button once the count is known."""
    page = console.open(f"#/d/default/c/{collection}/query?" + urlencode({"filter": condition, **others})).page
    expect(page.get_by_label("Filter")).to_have_value(condition)
    console.button("Delete matches" if update is None else "Update matches").click()
    expect(console.dialog).to_contain_text(re.compile(r"documents? match"))
    if update:
        console.dialog.get_by_label("Update", exact=True).fill(update)
    return console.dialog.locator("button.danger")


def lose_response(route):
    """The node executes the request."""
    route.fetch()
    route.abort()


def test_an_update_changes_every_match_whatever_the_limit(console, api, name):
    load(api, name, 20)
    api("PATCH", f"/collections/{name}/0", {"hits": 5})
    submit = begin(console, name, f"{{n: {{$lt: 12}}, text: {{$ne: '{MARKUP}'}}}}", "{$set: {hits: 5}}", sort="{n: -1}", limit="3")
    expect(console.dialog.locator("pre.code")).to_have_text(f'{{ "n": {{"$lt": 12}}, "text": {{"$ne": "{MARKUP}"}} }}')
    expect(console.dialog).to_contain_text("The query's sort and limit do not apply: every match is updated.")
    expect(submit).to_have_text("Update 12 documents")
    assert hits(api, name) == {0: 19, 5: 1}
    console.check("update-confirm")
    submit.click()
    expect(console.dialog).to_contain_text("Matched 12 documents and modified 11. The update made no difference to 1.")
    expect(console.dialog).not_to_contain_text("counted")
    console.check("update-result")
    assert hits(api, name) == {0: 8, 5: 12}


def test_a_delete_reports_a_difference_from_the_count_and_refreshes_the_results(console, api, name):
    load(api, name, 10)
    page = console.open(f"#/d/default/c/{name}/query").page
    console.button("Run").click()
    expect(page.locator(".results tbody tr")).to_have_count(10)
    page.get_by_label("Filter").fill("{n: {$gte: 7}}")
    console.button("Delete matches").click()
    expect(console.button("Delete 3 documents")).to_be_enabled()
    api("POST", f"/collections/{name}/bulk", [{"n": 50}, {"n": 51}])
    console.button("Delete 3 documents").click()
    expect(console.dialog).to_contain_text("Deleted 5 documents.")
    expect(console.dialog).to_contain_text("That is 2 more than the 3 counted")
    expect(page.locator(".results tbody tr")).to_have_count(7)


def test_the_change_has_the_filter_that_was_counted(console, api, name):
    """Parsing this text again would give another id."""
    load(api, name, 2)
    with console.page.expect_request("**/count") as counted:
        submit = begin(console, name, "{n: {$in: [1, 9007199254740993, ObjectId()]}}")
    with console.page.expect_request("**/delete") as deleted:
        submit.click()
    condition = counted.value.post_data_json["filter"]
    assert deleted.value.post_data_json == {"filter": condition, "many": True}
    expect(console.dialog.locator("pre.code")).to_contain_text(f'9007199254740993, ObjectId("{condition["n"]["$in"][2]["$oid"]}")')
    expect(console.dialog).to_contain_text("Deleted 1 document.")


@pytest.mark.parametrize("condition, update", [("", None), ("{}", INCREMENT), ("{n: {$gte: 0}}", None)], ids=["blank", "empty", "all"])
def test_the_whole_collection_needs_its_name(console, api, name, condition, update):
    load(api, name, 3)
    submit = begin(console, name, condition, update)
    expect(console.dialog).to_contain_text("matches the whole collection")
    console.check("change-all")
    console.confirm(name[:-1])
    if update:
        console.dialog.get_by_label("Update", exact=True).press("Control+Enter")
    expect(submit).to_be_disabled()
    expect(console.button("Cancel")).to_be_visible()
    assert hits(api, name) == {0: 3}
    console.confirm(name)
    expect(console.dialog).to_contain_text("modified 3" if update else "Deleted 3")
    assert hits(api, name) == ({1: 3} if update else {})


def test_nothing_is_offered_without_a_match_or_a_count(console, api, name):
    load(api, name, 3)
    expect(begin(console, name, "{n: -1}")).to_be_disabled()
    console.button("Cancel").click()
    console.allow(400)
    console.page.get_by_label("Filter").fill("{n: {$nope: 1}}")
    console.button("Delete matches").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("operator '$nope'")
    expect(console.dialog.locator("button.danger")).to_be_disabled()


def test_a_rejected_update_can_be_corrected(console, api, name):
    load(api, name, 3)
    console.allow(400)
    submit, editor = begin(console, name, "{n: {$gt: 0}}", ""), console.dialog.get_by_label("Update", exact=True)
    for text, message in ("", "Enter an update"), ("{$inc 1}", "expected a colon"), ("{$inc: {hits: 'x'}}", "No document was modified."):
        editor.fill(text)
        submit.click()
        expect(console.dialog).to_contain_text(message)
    editor.fill("[{$set: {hits: {$add: ['$n', 10]}}}]")
    submit.click()
    expect(console.dialog).to_contain_text("modified 2.")
    assert hits(api, name) == {0: 1, 11: 1, 12: 1}


def test_a_double_click_increments_once(console, api, name):
    load(api, name, 3)
    submit = begin(console, name, "{n: {$gt: 0}}", INCREMENT)
    submit.dblclick()
    expect(console.dialog).to_contain_text("modified 2.")
    expect(submit).to_be_disabled()
    console.dialog.locator("form").evaluate("form => form.requestSubmit()")
    expect(console.button("Close")).to_be_visible()
    assert hits(api, name) == {0: 1, 1: 2}


def test_a_retry_after_a_lost_response_increments_once(console, api, name):
    load(api, name, 600)
    console.allow("net")
    console.page.route(UPDATE_ROUTE, lose_response, times=1)
    begin(console, name, "{n: {$gt: 0}}", INCREMENT).click()
    expect(console.dialog).to_contain_text("The connection to the node failed.Documents may have been modified.")
    expect(console.dialog.get_by_label("Update", exact=True)).not_to_be_editable()
    assert hits(api, name)[1] > 0
    console.button("Retry").click()
    expect(console.dialog).to_contain_text("Matched 599 documents and modified 599.")
    assert hits(api, name) == {0: 1, 1: 599}


def test_no_retry_is_sent_once_the_node_may_have_forgotten_the_request(make_console, node, api, name):
    load(api, name, 3)
    console = make_console(node)
    console.allow("net")
    console.page.route(UPDATE_ROUTE, lose_response, times=1)
    begin(console, name, "{n: {$gt: 0}}", INCREMENT).click()
    expect(console.button("Retry")).to_be_enabled()
    console.page.evaluate("() => { const now = Date.now; Date.now = () => now() + 301_000; }")
    console.button("Retry").click()
    expect(console.dialog).to_contain_text("too late to retry")
    expect(console.button("Retry")).to_be_disabled()
    assert hits(api, name) == {0: 1, 1: 2}


def test_a_validator_stops_an_update_midway_and_a_retry_does_the_rest(console, api, name):
    api("PUT", f"/collections/{name}", {"validator": {"$jsonSchema": {"properties": {"hits": {"maximum": 9}}}}})
    load(api, name, 1000)
    api("PATCH", f"/collections/{name}/700", {"hits": 9})
    console.allow(400, 422)
    begin(console, name, "{n: {$gt: 0}}", INCREMENT).click()
    alert = console.dialog.locator(".notice[role=alert]")
    expect(alert).to_contain_text(re.compile("validat.*The document is 700"))
    done = hits(api, name)[1]
    assert 0 < done < 700
    expect(alert).to_contain_text(f"{done} documents were modified, and that is not undone.")
    console.check("update-failed")
    api("PATCH", f"/collections/{name}/700", {"hits": 0})
    console.button("Retry").click()
    expect(console.dialog).to_contain_text("Matched 999 documents and modified 999.")
    assert hits(api, name) == {0: 1, 1: 999}


def test_a_large_change_is_stopped_and_continued(console, api, name):
    """The first request gets a limit of 1 ms, so that it ends early on any machine."""
    count, page, held = scaled(50_000, 1_000_000), console.page, []
    load(api, name, count)
    page.route(UPDATE_ROUTE, lambda route: held.append(route), times=1)
    with page.expect_request(UPDATE_ROUTE):
        begin(console, name, "{n: {$gt: 0}}", INCREMENT).click()
    console.check("update-running")
    console.button("Stop").click()
    held[0].continue_(headers={**held[0].request.headers, "x-nexa-timeout-ms": "1"})
    console.allow(409, 504)
    expect(console.dialog.locator("progress")).to_have_count(0)
    done = hits(api, name)[1]
    assert done < count - 1
    expect(console.dialog).to_contain_text(re.compile(f"{done:,} documents? (was|were) modified" if done else "No document|may have been"))
    console.dialog.locator("button.danger").click()
    expect(console.dialog).to_contain_text(f"Matched {count - 1:,} documents and modified {count - 1:,}.")
    assert hits(api, name) == {0: 1, 1: count - 1}
    console.button("Close").click()
    begin(console, name, "{hits: 1}").click()
    expect(console.dialog).to_contain_text(f"Deleted {count - 1:,} documents.")
    assert hits(api, name) == {0: 1}


def test_a_count_that_times_out_changes_nothing(console, api, name):
    load(api, name, 50_000)
    console.allow(504)
    page = console.open(f"#/d/default/c/{name}/query?" + urlencode({"filter": "{n: {$mod: [2, 1]}}"})).page
    page.route("**/count", lambda route: route.continue_(headers={**route.request.headers, "x-nexa-timeout-ms": "1"}), times=1)
    console.button("Delete matches").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text(re.compile("could not be counted.*time"))
    expect(console.dialog.locator("button.danger")).to_be_disabled()
    console.button("Count again").click()
    expect(console.button("Delete 25,000 documents")).to_be_enabled()


def test_the_buttons_follow_the_rights_and_a_revoked_right_is_reported(make_console, tmp_path):
    with Node(tmp_path / "node", *NODE_OPTIONS) as node:
        load(Api(node), "c", 3)
        Api(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})
        root = Api(node, "root", "secret")
        root("POST", "/users", {"username": "ann", "password": "secret", "role": "write_data"})
        console = make_console(node)
        console.allow(401, 403)
        submit = begin(console.open().log_in("ann", "secret"), "c", "{n: 1}")
        root("PUT", "/users/ann", {"role": "read"})
        submit.click()
        expect(console.dialog.get_by_role("alert")).to_contain_text(re.compile("write.*No document was deleted"))
        console.page.reload()
        expect(console.button("Run")).to_be_visible()
        expect(console.page.get_by_role("button", name=re.compile("^(Update|Delete)"))).to_have_count(0)
        assert hits(root, "c") == {0: 3}


def test_a_follower_names_its_leader(make_console, tmp_path):
    cluster = Cluster(tmp_path, 2, ("--memory", "64MiB", "--durability", "os"))
    try:
        for member, port in zip(cluster.nodes, free_ports(2), strict=True):
            member.options += ["--http-port", str(port)]
        leader = cluster.start().wait_leader()
        follower = next(member for member in cluster.nodes if member is not leader)
        load(Api(leader), "c", 3)
        cluster.wait_caught_up(follower)
        console = make_console(follower)
        console.allow(421)
        begin(console, "c", "{n: 1}").click()
        expect(console.dialog.get_by_role("alert")).to_contain_text(f"the leader, {leader.address}.No document was deleted.")
    finally:
        cluster.kill()
