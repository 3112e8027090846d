"""The Consumers page, and the warnings about consumers on the Overview page."""
import random

from browser_rig import NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig import wire
from rig.node import Node
from rig.waiting import wait_until


def test_consumers_are_listed_by_lag_and_one_is_dropped(console, api):
    page = console.open("#/consumers").page
    expect(page.get_by_text("No named consumers")).to_be_visible()
    api("POST", "/databases", {"name": "shop"})
    api("PUT", "/consumers/billing?database=shop")
    for number in range(5):
        api("POST", "/collections/orders", {"n": number})
    api("PUT", "/consumers/billing")
    rows = page.get_by_role("row").filter(has_text="billing")
    expect(rows).to_contain_text(["shop / billing", "default / billing"])
    (listed,) = api("GET", "/consumers?database=shop")["consumers"]
    assert listed["lag_records"] >= 5
    expect(rows.first.get_by_role("cell").nth(3)).to_have_text(str(listed["lag_records"]))
    expect(rows.first).to_contain_text("retained")
    console.check("consumers")

    rows.first.get_by_role("button", name="Drop consumer billing").click()
    expect(console.dialog).to_contain_text("shop / billing")
    expect(console.button("Drop")).to_be_disabled()
    console.confirm("billing")
    expect(rows).to_contain_text(["default / billing"])
    expect(rows).to_have_count(1)
    assert [api("GET", f"/consumers?database={name}")["count"] for name in ("shop", "default")] == [0, 1]


def test_the_overview_warns_of_a_lagging_consumer_and_then_of_its_loss(tmp_path, make_console):
    limits = ("--memory", "16MiB", "--change-log-bytes", "0", "--consumer-log-bytes", "16MiB")
    with Node(tmp_path / "node", *NODE_OPTIONS, *limits) as node, node.wire(timeout=60) as link:
        api, console = Api(node), make_console(node).open("#/overview")
        page, row = console.page, console.page.get_by_role("row").filter(has_text="default / idle")
        api("PUT", "/consumers/idle")

        def write_and_look():
            assert link.ask(wire.BATCH_WRITE, {"collection": "big", "documents": [{"text": random.randbytes(1 << 20)}]}).code is None
            return api("GET", "/consumers")["consumers"][0]
        wait_until(lambda: write_and_look()["retention_used"] > 0.5, "half of the retention")
        expect(page.get_by_text("A consumer is lagging")).to_be_visible()
        page.get_by_role("link", name="Show consumers").click()
        expect(row).to_contain_text("lagging")

        wait_until(lambda: write_and_look()["lost"], "the loss of the consumer")
        expect(row).to_contain_text("lost")
        console.check("consumers-lost")
        expect(console.open("#/overview").page.get_by_role("alert")).to_contain_text("1 consumer is lost: default.idle")
