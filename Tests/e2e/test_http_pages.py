"""A walk over all pages while others write and delete: it sees every document that was there throughout, none twice, and ends."""
import random
import threading

import pytest

from rig import wire
from rig.gateway import Http

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os")


def walk(api: Http, name: str, options: str, by: str):
    """The documents of each page: by its `Link`, or by its `next_cursor` in the address or in the body of a query."""
    first = path = f"/collections/{name}?{options}"
    cursor = None
    while path:
        if by == "body" and cursor:
            status, page = api("POST", f"/collections/{name}/query?{options}", {"cursor": cursor})
        else:
            status, page = api("GET", path)
        assert status == 200, page
        cursor = page["next_cursor"]
        link = (api.last.headers["Link"] or "")[1:].partition(">")[0]
        assert by == "body" or bool(link) == bool(cursor)
        yield page["documents"]
        path = cursor and (link if by == "link" else f"{first}&cursor={cursor}")


@pytest.mark.parametrize("by", ["link", "cursor", "body"])
@pytest.mark.parametrize("options, expected", [
    ("limit=2", "abcdefghi"), ("limit=2&skip=1", "bcdefghi"), ("limit=2&sort=_id", "abcdefghi"), ("limit=2&sort=-_id", "ihgfedcba"),
    ("limit=2&sort=-_id&skip=2", "gfedcba"), ("limit=2&fields=%7B%22_id%22%3A0%7D", "abcdefghi"),
    ("limit=2&fields=%7B%22_id%22%3A0%2C%22key%22%3A1%7D", "abcdefghi"),
])
def test_changes_move_no_page(node, name, by, options, expected):
    api = Http(node)
    assert api("POST", f"/collections/{name}/bulk", [{"_id": key, "key": key} for key in "abcdefghi"])[0] == 201
    seen = []
    for page in walk(api, name, options, by):
        assert all(("_id" in each) == ("_id%22%3A0" not in options) for each in page)
        keys = [each["key"] for each in page]
        seen += keys
        # All that was read goes, and less comes in front of it.
        for key in keys:
            assert api("DELETE", f"/collections/{name}/{key}")[0] == 200
        front = f"0{keys[0]}" if "-_id" not in options else f"z{keys[0]}"
        assert api("PUT", f"/collections/{name}/{front}", {"key": front})[0] == 201
    assert "".join(seen) == expected


def test_an_index_loses_and_repeats_nothing(node, name):
    """An index returns documents in its own order, in which the last key of a page says nothing about the next one."""
    api = Http(node)
    documents = [{"_id": f"{n * 7919 % 1_000:03}", "n": n} for n in range(1_000)]
    assert api("POST", f"/collections/{name}/bulk", documents)[0] == 201
    with wire.Wire(node.port) as link:
        link.connect()
        assert link.ask(0x24, {"collection": name, "name": "n", "keys": {"n": 1}}).value["state"] == "ready"
    seen = [each["n"] for page in walk(api, name, "limit=7&filter=%7B%22n%22%3A%7B%22%24gte%22%3A950%7D%7D", "cursor") for each in page]
    assert sorted(seen) == list(range(950, 1_000))


def test_walks_among_writers(node, name, rng):
    api = Http(node)
    lasting = {f"{n:04}" for n in range(0, 1_000, 2)}
    assert api("POST", f"/collections/{name}/bulk", [{"_id": key} for key in sorted(lasting)])[0] == 201
    stop = threading.Event()

    def change(seed: int):
        mine, numbers = Http(node), random.Random(seed)
        while not stop.is_set():
            path = f"/collections/{name}/{numbers.randrange(1, 1_000, 2):04}"
            assert mine("PUT", path, {})[0] in (200, 201)
            assert mine("DELETE", path)[0] in (200, 404)

    threads = [threading.Thread(target=change, args=(rng.randrange(1 << 30),)) for _ in range(2)]
    [each.start() for each in threads]
    try:
        for by, options in (("link", "limit=7"), ("cursor", "limit=50&sort=-_id"), ("body", "limit=13&filter=%7B%22none%22%3Anull%7D")):
            seen = [each["_id"] for page in walk(api, name, options, by) for each in page]
            assert len(set(seen)) == len(seen) and lasting <= set(seen), options
    finally:
        stop.set()
        [each.join(30) for each in threads]
