"""The examples of docs/using that need more than the shell. test_examples.py runs the others."""
import gzip
import os
import struct
import tarfile
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig.cluster import ids
from rig.import_files import bson, cell, int32, row, text, workbook
from rig.manual import Block, blocks, matches, run
from rig.node import ROOT


@pytest.fixture
def node(make_node):
    return make_node("node", "--http-port", "0").start()


def examples(page: str) -> list[Block]:
    return blocks(f"docs/using/{page}.md")


def check(chosen: list[Block], node, directory):
    assert chosen
    for block in chosen:
        shown = run(block, node, directory)
        assert block.output is None or matches(block.output, shown), f"{block.source}\nprinted\n{shown}"


@pytest.mark.parametrize("page", ["change-streams", "pagination", "bulk-ingest", "import-export", "http", "types"])
def test_a_guide_prints_what_it_shows(node, tmp_path, page):
    check(examples(page), node, tmp_path)


def test_the_commands_of_the_tools(node, tmp_path):
    first, rollback = examples("tools")
    check([first], node, tmp_path)
    assert "Ann,30" in (tmp_path / "users.csv").read_text()

    # A deposed leader's directory, whose collection has another name.
    with tarfile.open(ROOT / "Tests/Released/ba2ffc6/cluster.tar.gz") as archive:
        archive.extractall(tmp_path / "cluster", filter="data")
    next(tmp_path.glob("cluster/**/n1")).rename(tmp_path / "data")
    check([rollback._replace(source=rollback.source.replace("shop", "default").replace("orders", "shared"))], node, tmp_path)
    assert ids(node, "shared") == ["alone1", "alone2", "alone3"]


def test_the_imports_of_binary_formats(node, tmp_path):
    (tmp_path / "dump/shop").mkdir(parents=True)
    (tmp_path / "dump/shop/users.bson.gz").write_bytes(gzip.compress(bson(_id=int32(7))))
    workbook(tmp_path / "prices.xlsx", {"2025": "", "2026": row(text("_id"), text("price")) + row(text("mug"), cell(8))})
    header = b"{'descr': '<f4', 'fortran_order': False, 'shape': (1, 2), }\n"
    (tmp_path / "embeddings.npy").write_bytes(b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header + struct.pack("<2f", 1, 0))
    (tmp_path / "titles.txt").write_text("Emma\n")
    check(examples("file-formats"), node, tmp_path)
    assert [ids(node, name) for name in ("users", "prices", "articles")] == [[7], ["mug"], ["Emma"]]


@pytest.mark.parametrize("text, collection", [("--write-concern", "imported"), ("channel.advance", "events")])
def test_a_bulk_ingest_survives_the_death_of_the_leader(cluster, tmp_path, text, collection):
    c = cluster(3, "--http-port", "0")
    c.settle(c[0])
    generate, *loads = examples("bulk-ingest")
    run(generate, c[0], tmp_path)
    events = tmp_path / "events.jsonl"
    data = events.read_bytes()
    # As a pipe, the file holds the load halfway until the leader is dead.
    events.unlink()
    os.mkfifo(events)
    with ThreadPoolExecutor() as pool:
        load = pool.submit(check, [block for block in loads if text in block.source], c[0], tmp_path)
        with open(events, "wb") as pipe:
            pipe.write(data[:len(data) // 2])
            c.wait(lambda: ids(c[1], collection), "the first batch")
            c[0].kill()
            pipe.write(data[len(data) // 2:])
        load.result()
    assert ids(c.wait_leader(), collection) == list(range(1, 10_001))
