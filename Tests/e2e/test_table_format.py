"""Tables of format 2 through the tools, backups and repair, and the way back to format 1."""
import contextlib
import json
import random
import struct

from rig import wire
from rig.node import tool
from test_backup import backup, content, made, restored
from test_repair import EAGER, SMALL, assert_whole, overwrite, repairs, tables, until

ORDERS = 24_000


def fill(node) -> None:
    noise = random.Random(1)
    with node.wire(timeout=60) as link:
        for start in range(0, ORDERS, 1000):
            batch = [{"_id": f"{n:06}", "customer_number": noise.randrange(10**6), "delivery_state": noise.choice(["paid", "open"]),
                      "shipping_address": {"postal_code": noise.randrange(10**5), "street": f"{noise.randrange(500)} Long Street"},
                      "reference": noise.randbytes(8).hex()} for n in range(start, start + 1000)]
            assert link.ask(wire.BATCH_WRITE, {"collection": "orders", "documents": batch}).type == wire.SUCCESS


def properties(node) -> list[dict]:
    """Of the tables that are whole at this moment."""
    dumps = [tool("dump", "sst", "--json", str(path)) for path in tables(node)]
    return [json.loads(dump.stdout.splitlines()[0]) for dump in dumps if dump.returncode == 0]


def with_dictionary(node) -> dict:
    """Waits until the idle node has written a table with a dictionary."""
    found = []

    def is_there() -> bool:
        found[:] = [table for table in properties(node) if table["dictionaries"]]
        return bool(found)
    until(is_there, "table with a dictionary", node)
    assert found[0]["format"] == 2
    return found[0]


def test_an_idle_node_converts_its_tables_and_a_restored_one_converts_them_back(make_node, tmp_path):
    with make_node("a", *SMALL) as node:
        fill(node)
        expected = content(node, "orders")
        with_dictionary(node)
        name = made(tmp_path / "backups", node)["name"]
        assert node.stop() == 0
    assert len(expected) == ORDERS
    assert tool("check", str(node.data)).returncode == 0
    assert backup("verify", tmp_path / "backups").returncode == 0

    copy = make_node("b", *SMALL, "--table-format", "1")
    restored(tmp_path / "backups", name, copy)
    with copy:
        assert content(copy, "orders") == expected
        until(lambda: {table["format"] for table in properties(copy)} == {1}, "conversion to format 1", copy)
        assert content(copy, "orders") == expected


def test_the_scrub_finds_a_damaged_dictionary_and_a_peer_repairs_it(cluster):
    c = cluster(3, *EAGER)
    fill(c[0])
    for node in c.nodes:
        with_dictionary(node)
    victim = None

    def is_found() -> bool:
        nonlocal victim
        if "the dictionary block does not match its checksum" in c[2].output():
            return True
        # A compaction may replace the table before the scrub reads it.
        if not victim or not victim.exists():
            victim = c[2].data / "sst" / with_dictionary(c[2])["file"]
            with contextlib.suppress(FileNotFoundError):
                # The first dictionary follows the data blocks, whose end is at offset 80 of the footer.
                overwrite(victim, struct.unpack("<Q", victim.read_bytes()[-48:-40])[0] + 100)
        return False
    until(is_found, "report of the damage", c[2])
    c.wait(lambda: repairs(c[2]) >= 1, "the repair", within=60)
    assert_whole(c)
    assert content(c[2], "orders") == content(c[0], "orders")
