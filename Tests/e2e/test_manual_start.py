"""The examples of a migration, the shell and the load generator run, and the index is complete."""
import contextlib
import gzip
import json
import re

import pytest

from rig import conda
from rig.differential.mongodb import RELEASE_PACKAGE, Client, MongoDB
from rig.import_files import bson, int32
from rig.manual import Block, blocks, commands, run
from rig.node import ROOT

BENCHMARKS = "docs/reference/benchmarks.md"
MONGODB = "docs/start/mongodb.md"
NODE_OPTIONS = ("--http-port", "0")


def example_of(page, text):
    block, = [each for each in blocks(page) if text in each.source]
    return block


def test_the_example_of_the_native_client(node, tmp_path):
    block = example_of(MONGODB, "NexaClient")
    assert run(block, node, tmp_path) == block.output


def test_the_scripts_of_the_shell(node, tmp_path):
    for text in (".output", "begin"):
        run(Block("sh", commands("docs/using/tools.md", text), None), node, tmp_path)
    assert (tmp_path / "large.csv").read_text().split() == ["_id,total", "2,30"]
    totals = 'use store; db.orders.distinct("total"); db.refunds.distinct("amount")'
    assert re.findall(r"\d+", run(Block("js", totals, None), node, tmp_path)) == ["10", "30", "2"]


def test_the_load_generator_writes_only_documented_fields(node, tmp_path):
    example, = blocks(BENCHMARKS)
    run(example, node, tmp_path)
    result = json.loads((tmp_path / "result.json").read_text())
    assert result["requests"] > 0
    assert set(result) <= set(re.findall(r"`(\w+)`", (ROOT / BENCHMARKS).read_text()))


def test_the_index_lists_every_page():
    docs = ROOT / "docs"
    listed = set(re.findall(r"\]\(([^)#]+)", (docs / "README.md").read_text()))
    assert listed == {page.relative_to(docs).as_posix() for page in docs.rglob("*.md")} - {"README.md"}


def test_the_migration_imports_each_collection_of_a_dump(node, tmp_path):
    dump = tmp_path / "dump/shop"
    dump.mkdir(parents=True)
    keys = {"users": 1, "orders": 2}
    for name, key in keys.items():
        (dump / f"{name}.bson.gz").write_bytes(gzip.compress(bson(_id=int32(key))))
    run(example_of(MONGODB, "dump/shop"), node, tmp_path)
    for name, key in keys.items():
        run(Block("sh", f"nexadb export {name} {name}.jsonl --database shop", None), node, tmp_path)
        assert json.loads((tmp_path / f"{name}.jsonl").read_text())["_id"] == key


@pytest.mark.soak
def test_the_migration_from_a_running_mongodb(node, tmp_path):
    mongodump = conda.install("mongo-tools", "mongodump") or pytest.skip("micromamba is not installed")
    with contextlib.closing(MongoDB(tmp_path / "mongodb", RELEASE_PACKAGE)) as server:
        shop = Client(server.socket, "shop")
        shop.command({"insert": "customers", "documents": [{"email": f"{number}@example.org"} for number in range(1000)]})
        shop.create_indexes([{"keys": {"email": 1}, "unique": True}], "customers")
        dump = commands(MONGODB, "mongodump").replace("mongodump", f"{mongodump} --host 127.0.0.1:{server.socket.getpeername()[1]}")
        run(Block("sh", dump, None), node, tmp_path)
    run(example_of(MONGODB, "dump/shop"), node, tmp_path)
    assert run(Block("js", "use shop; db.customers.countDocuments({})", None), node, tmp_path).split()[-1] == "1000"
    with pytest.raises(AssertionError, match="index 'i0' is unique"):
        run(Block("js", 'use shop; db.customers.insert({"email": "7@example.org"})', None), node, tmp_path)
