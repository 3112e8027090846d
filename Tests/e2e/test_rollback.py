"""Rollback files hold the writes that were rolled back and no others, and their export can be applied."""
import json
import tarfile

from rig import wire
from rig.cluster import admin, create, ids
from rig.node import ROOT, tool, tool_ok

# Without elections a leader keeps accepting `w: 1` while its followers are down.
MANUAL = ("--failover", "off")


def shell(node, *statements: str) -> str:
    done = tool_ok("shell", "--port", str(node.port), *(word for statement in statements for word in ("-e", statement)))
    return done.stdout


def export(directory, *options: str) -> str:
    done = tool_ok("rollback", "export", str(directory), *options)
    return done.stdout


def orders(node) -> list[dict]:
    found = [json.loads(line) for line in shell(node, "use shop", "db.orders.find().sort({_id: 1})").splitlines() if line.startswith("{")]
    return [{name: value for name, value in document.items() if name not in ("_created_at", "_updated_at")} for document in found]


def test_a_follower_that_was_only_behind_takes_a_snapshot_and_writes_no_rollback_file(cluster, rng):
    c = cluster(3, "--memory", "16MiB", "--change-log-bytes", "0", *MANUAL)
    with c[0].wire() as link:
        create(link, "accounts", "a", balance=100, options={"w": 3})
        behind = c[2].replication()["end_lsn"]
        c[2].stop()
        c.wait(lambda: tool("cluster", "slots", c[0].address, "--drop", "n3").returncode == 0, "a dropped slot")
        for _ in range(400):
            if c[0].replication()["oldest_lsn"] > behind + 10:
                break
            documents = [{"bytes": rng.randbytes(64 << 10)} for _ in range(8)]
            assert link.ask(wire.BATCH_WRITE, {"collection": "ballast", "documents": documents, "w": 2}).type == wire.SUCCESS
    c[2].start()
    c.wait_followers(c[2], within=60)
    c.wait_caught_up(c[2])
    assert c[0].resyncs("snapshot") >= 1
    assert ids(c[2], "accounts") == ["a"]
    assert not list(c[2].data.glob("rollback/*"))


def test_rolled_back_writes_are_exported_by_name_and_can_be_applied(cluster, tmp_path):
    c = cluster(3, *MANUAL)
    shell(c[0], "db.gone.insert({})", "use shop", "db.orders.createIndex({n: 1})",
          'db.orders.insert([{_id: "changed", n: 1}, {_id: "deleted", n: 2}], {w: 3})')
    c[1].kill()
    c[2].kill()
    shell(c[0], 'db.gone.insert({_id: "g"}, {w: 1})', 'db.fresh.insert({_id: "f"}, {w: 1})', "use shop",
          'db.orders.insert({_id: "new", n: 3, at: {"$date": "2026-01-02T03:04:05Z"}, raw: {"$binary": "AAE="}}, {w: 1})',
          *(f'db.orders.update("changed", {{n: {n}}}, {{w: 1}})' for n in (4, 5)), 'db.orders.delete("deleted", {w: 1})',
          'db.orders.insert({_id: "brief"}, {w: 1})', 'db.orders.delete("brief", {w: 1})')
    before = orders(c[0])
    c[0].kill()
    c[1].start()
    c[2].start()
    assert admin(c[1], "promote").returncode == 0
    # The new leader gives the id of `fresh` to another collection, and drops `gone`.
    shell(c[1], "db.other.insert({})", "db.gone.drop()")
    c[0].start()
    c.settle(c[1])
    assert orders(c[0]) != before

    [saved] = (c[0].data / "rollback").iterdir()
    assert [node.metric("nexadb_rollback_timestamp_seconds") for node in c.nodes] == [int(saved.stat().st_mtime), 0, 0]

    # The file alone is enough.
    moved = tmp_path / "moved"
    moved.mkdir()
    (c[0].data / "rollback").rename(moved / "rollback")
    assert c[0].metric("nexadb_rollback_timestamp_seconds") == 0
    writes = [json.loads(line) for line in export(moved).splitlines()]
    assert [(write["op"], write["database"], write["collection"], write.get("id")) for write in writes] == [
        ("put", "default", "gone", "g"), ("put_collection", "default", "fresh", None), ("put", "default", "fresh", "f"),
        *((op, "shop", "orders", key) for op, key in [("put", "new"), ("put", "changed"), ("put", "changed"), ("delete", "deleted"),
                                                      ("put", "brief"), ("delete", "brief")])]
    assert len(export(moved, "--raw").splitlines()) > len(writes)

    chosen = ("--database", "shop", "--collection", "orders")
    documents, deletes = tmp_path / "orders.jsonl", tmp_path / "deletes.nexa"
    documents.write_text(export(moved, *chosen))
    deletes.write_text(export(moved, *chosen, "--deletes"))
    assert len(documents.read_text().splitlines()) == 2
    tool_ok("import", "orders", str(documents), "--database", "shop", "--mode", "replace", "--port", str(c[1].port))
    tool_ok("shell", "--port", str(c[1].port), str(deletes))
    assert orders(c[1]) == before

    typo = tool("rollback", "export", str(moved), "--collection", "orders")
    assert typo.returncode == 3 and "shop.orders" in typo.stderr, typo
    file = next((moved / "rollback").iterdir())
    file.write_bytes(file.read_bytes()[:-1] + b"\xff")
    assert tool("rollback", "export", str(moved), *chosen).returncode == 1


def test_a_rollback_file_of_a_release_gets_its_names_from_the_store(tmp_path):
    with tarfile.open(ROOT / "Tests/Released/ba2ffc6/cluster.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    directory = next(tmp_path.glob("**/n1"))
    documents = [json.loads(line) for line in export(directory, "--collection", "shared").splitlines()]
    assert [document["_id"] for document in documents] == ["alone1", "alone2", "alone3"]
