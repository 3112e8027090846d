"""Tables of format 2 through the tools, backups and repair."""
import contextlib
import json
import random
import struct

from rig import wire
from rig.backups import backup, content, made, restored
from rig.damage import EAGER, SMALL, assert_whole, overwrite, repairs, tables
from rig.node import tool

ORDERS = 24_000
# One batch alone makes a table that is large enough for a dictionary, wherever flushes fall.
BATCH = 6_000


def fill(node) -> None:
    noise = random.Random(1)
    with node.wire(timeout=60) as link:
        for start in range(0, ORDERS, BATCH):
            batch = [{"_id": f"{n:06}", "customer_number": noise.randrange(10**6), "delivery_state": noise.choice(["paid", "open"]),
                      "shipping_address": {"postal_code": noise.randrange(10**5), "street": f"{noise.randrange(500)} Long Street"},
                      "reference": noise.randbytes(8).hex()} for n in range(start, start + BATCH)]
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
    node.wait_until(is_there, "table with a dictionary", within=180)
    assert found[0]["format"] == 2
    return found[0]


def damage_a_dictionary(node) -> None:
    """Returns when the scrub has found the damage."""
    victim = None

    def is_found() -> bool:
        nonlocal victim
        if "dictionary block checksum mismatch" in node.output():
            return True
        # A compaction may replace the table before the scrub reads it.
        if not victim or not victim.exists():
            victim = node.data / "sst" / with_dictionary(node)["file"]
            with contextlib.suppress(FileNotFoundError):
                # The first dictionary follows the data blocks, whose end is at offset 80 of the footer.
                overwrite(victim, struct.unpack("<Q", victim.read_bytes()[-48:-40])[0] + 100)
        return False
    node.wait_until(is_found, "report of the damage")


def test_format_2_is_backed_up_and_repaired(cluster, make_node, tmp_path):
    """One test, so that the waits for an idle node overlap."""
    c = cluster(3, *EAGER)
    fill(c[0])
    expected = content(c[0], "orders")
    assert len(expected) == ORDERS
    for node in c.nodes:
        with_dictionary(node)
    copy = make_node("copy", *SMALL)
    restored(tmp_path / "backups", made(tmp_path / "backups", c[0])["name"], copy)
    assert backup("verify", tmp_path / "backups").returncode == 0
    assert tool("check", str(copy.data)).returncode == 0
    with_dictionary(copy)
    with copy:
        assert content(copy, "orders") == expected
        damage_a_dictionary(c[2])
        c.wait(lambda: repairs(c[2]) >= 1, "the repair", within=60)
        assert_whole(c)
        assert content(c[2], "orders") == expected
