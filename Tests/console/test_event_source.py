"""A browser's own EventSource on GET /changes, with no code that reconnects."""
import json
from urllib.parse import quote

import pytest
from browser_rig import NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig.node import Node
from rig.waiting import wait_until

LISTEN = """(url) => {
    window.received = [];
    window.source = new EventSource(url);
    source.onmessage = (message) => {
        const { operationType, documentKey } = JSON.parse(message.data);
        received.push([operationType, documentKey?._id].join(" ").trim());
    };
}"""


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_live_query_resumes_through_a_restart(tmp_path, make_console, end):
    with Node(tmp_path / "node", *NODE_OPTIONS) as node:
        api, console, port = Api(node), make_console(node), node.http_port
        page, expected = console.open("#/consumers").page, []
        expect(page.get_by_text("No named consumers")).to_be_visible()
        console.allow("net", 503)

        def receive(*events: str) -> None:
            expected.extend(events)
            wait_until(lambda: page.evaluate("received.length") >= len(expected), lambda: page.evaluate("received"), every=0.05)
            assert page.evaluate("received") == expected

        api("PUT", "/collections/orders", {"before_images": True})
        api("POST", "/collections/orders/bulk", [{"_id": "a", "tenant": "acme"}, {"_id": "b", "tenant": "acme"}, {"_id": "c"}])
        page.evaluate(LISTEN, f"/changes?collection=orders&live=true&filter={quote(json.dumps({'tenant': 'acme'}))}")
        receive("insert a", "insert b", "ready")
        api("PATCH", "/collections/orders/a", {"n": 1})
        receive("update a")

        # On another port, the node takes writes that the browser can get only by resuming.
        getattr(node, end)()
        wait_until(lambda: page.evaluate("source.readyState === EventSource.CONNECTING"), "the browser to reconnect")
        node.start()
        api("PATCH", "/collections/orders/b", {"tenant": "other"})
        api("PUT", "/collections/orders/unrelated", {})
        api("PATCH", "/collections/orders/c", {"tenant": "acme"})
        getattr(node, end)()
        node.options += ["--http-port", str(port)]
        node.start()
        receive("delete b", "insert c")
        api("DELETE", "/collections/orders/a")
        receive("delete a")
