"""Commands that write files check their input first; export compresses and says what a file lacks."""
import ctypes
import gzip
import json
import os
import resource
import signal
import subprocess

import pytest

from rig import wire
from rig.node import BINARY, environment, tool
from rig.plain import PlainClient


def export(node, *arguments, code=0):
    ran = tool("export", "--port", str(node.port), *map(str, arguments))
    assert ran.returncode == code, ran
    return ran


def insert(node, collection, *documents):
    with PlainClient(node.port) as client:
        client.batch(collection, documents=list(documents))


def test_a_name_that_does_not_exist_leaves_the_file(node, name, tmp_path):
    insert(node, name, {"_id": "a"})
    file = tmp_path / "out.jsonl"
    file.write_text("earlier")
    said = export(node, name + "x", file, code=3).stderr
    assert "NO_SUCH_COLLECTION" in said and f"did you mean '{name}'?" in said
    said = export(node, name, file, "--database", "defualt", code=3).stderr
    assert "NO_SUCH_DATABASE" in said and "did you mean 'default'?" in said
    export(node, name, file, "--filter", "{a: {$nope: 1}}", code=2)
    assert export(node, name + "x", "--format", "csv", "--fields", "a", code=3).stdout == ""
    assert file.read_text() == "earlier" and list(tmp_path.iterdir()) == [file]
    export(node, name, file, "--filter", "{a: 1}")
    assert file.read_text() == "", "no match is not an error"


@pytest.mark.parametrize("ending", ["jsonl", "jsonl.gz"])
def test_a_failed_write_leaves_the_file(node, name, tmp_path, ending):
    insert(node, name, {"_id": "a", "text": os.urandom(20_000).hex()})
    file = tmp_path / f"out.{ending}"
    file.write_text("earlier")

    def limit():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096))

    ran = subprocess.run([str(BINARY), "export", "--port", str(node.port), name, str(file)], preexec_fn=limit,
                         capture_output=True, text=True, env=environment(), timeout=60)
    assert ran.returncode == 1 and "File too large" in ran.stderr, ran
    assert file.read_text() == "earlier" and list(tmp_path.iterdir()) == [file]


def test_a_file_behind_dev_stdout_is_appended_to(node, name, tmp_path):
    insert(node, name, {"_id": "a"})
    file = tmp_path / "all.csv"
    file.write_text("earlier\n")
    with open(file, "a") as output:
        subprocess.run([str(BINARY), "export", "--port", str(node.port), name, "/dev/stdout", "--format", "csv", "--fields", "_id"],
                       stdout=output, stderr=subprocess.DEVNULL, env=environment(), timeout=60, check=True)
    assert file.read_text() == "earlier\n_id\na\n"


def test_a_loop_of_links_is_not_replaced(node, name, tmp_path):
    insert(node, name, {"_id": "a"})
    link = tmp_path / "loop"
    link.symlink_to("loop")
    assert "symbolic links" in export(node, name, link, code=1).stderr and link.is_symlink()


@pytest.mark.parametrize("format", ["csv", "jsonl"])
def test_a_field_that_no_document_has_is_reported(node, name, format):
    insert(node, name, {"_id": "a", "name": None}, {"_id": "b", "items": [{"sku": 1}]})
    for fields, missing in (("name,nmae", "nmae"), ("name,items.sku,items.suk", "items.suk")):
        said = export(node, name, "--format", format, "--fields", fields).stderr
        assert said.count("warning") == 1 and f"no exported document has the field '{missing}'" in said


def test_paths_and_field_names_with_dots(node, name):
    insert(node, name, {"_id": "a", "a": {"b": 1, "c": 2}, "tags": ["x", "y"], "items": [{"sku": 1, "n": 5}, 7, {"sku": 2}]},
           {"_id": "b", "a.b": 3, "No. of rooms": 4, "Qty.": 5, "a": 6})
    assert export(node, name, "--format", "csv", "--fields", "a,a.b,tags.1,items.sku,items.0.n,No. of rooms,Qty.").stdout == (
        'a,a.b,tags.1,items.sku,items.0.n,No. of rooms,Qty.\n"{""b"": 1, ""c"": 2}",1,y,"[1, 2]",5,,\n6,3,,,,4,5\n')
    lines = export(node, name, "--fields", "a.b,items.sku,Qty.").stdout.splitlines()
    assert list(map(json.loads, lines)) == [
        {"_id": "a", "a": {"b": 1}, "items": [{"sku": 1}, {"sku": 2}]}, {"_id": "b", "a.b": 3, "Qty.": 5}]


def unzstd(data, limit=8 << 20):
    library = ctypes.CDLL("libzstd.so.1")
    library.ZSTD_decompress.restype = ctypes.c_ssize_t
    output = ctypes.create_string_buffer(limit)
    count = library.ZSTD_decompress(output, ctypes.c_size_t(limit), data, ctypes.c_size_t(len(data)))
    assert count >= 0, count
    return output.raw[:count]


@pytest.mark.parametrize("ending, decompress", [("gz", gzip.decompress), ("ZST", unzstd)])
def test_the_ending_selects_compression_and_format(node, name, tmp_path, ending, decompress):
    insert(node, name, *({"_id": f"k{n}", "text": os.urandom(2000).hex()} for n in range(200)))
    for format, more in (("csv", []), ("json", []), ("jsonl", ["--filter", "{a: 1}"])):
        plain, packed = tmp_path / f"out.{format}", tmp_path / f"out.{format}.{ending}"
        export(node, name, plain, "--fields", "_id,text", *more)
        summary = json.loads(export(node, name, packed, "--fields", "_id,text", "--json", *more).stdout)
        assert decompress(packed.read_bytes()) == plain.read_bytes() and summary["bytes"] == packed.stat().st_size
    assert "not .xz" in export(node, name, tmp_path / "out.jsonl.xz", code=64).stderr and not (tmp_path / "out.jsonl.xz").exists()


def test_a_format_that_only_import_knows_leaves_the_file(node, name, tmp_path):
    insert(node, name, {"_id": "a"})
    book = tmp_path / "book.xlsx"
    book.write_bytes(b"a workbook")
    assert "not exported" in export(node, name, book, code=64).stderr
    assert book.read_bytes() == b"a workbook"


def test_the_note_about_indexes_recreates_them(node, name):
    def definitions(client):
        indexes = client.call(wire.LIST_INDEXES, {"collection": name})["indexes"]
        return sorted(indexes, key=lambda index: index["name"])

    insert(node, name, {"_id": "a"})
    assert "index" not in export(node, name).stderr
    with PlainClient(node.port) as client:
        for index in ({"keys": [["a", 1], ["b", -1]], "unique": True, "filters": {"a": {"$gt": 5}}, "name": "it's"},
                      {"keys": "at", "expire_after": 60, "sparse": True}, {"keys": "v", "vector": {"dimensions": 3}}):
            client.call(wire.CREATE_INDEX, {"collection": name, **index})
        before = definitions(client)
        said = export(node, name).stderr
        assert "indexes are not exported" in json.loads(export(node, name, "--json").stderr)["notes"][0]
        for index in before:
            client.call(wire.DROP_INDEX, {"collection": name, "name": index["name"]})
        ran = tool("shell", "--port", str(node.port), "-e", said[said.index("CREATE_INDEX"):])
        assert ran.returncode == 0 and definitions(client) == before, ran


def test_the_note_about_before_images_turns_them_on(node, name):
    insert(node, name, {"_id": "a"})
    assert "before_images" not in export(node, name).stderr
    with node.wire() as link:
        link.ok(wire.ALTER_COLLECTION, collection=name, before_images=True)
        said = export(node, name).stderr
        link.ok(wire.ALTER_COLLECTION, collection=name, before_images=False)
        ran = tool("shell", "--port", str(node.port), "-e", said[said.index("ALTER_COLLECTION"):])
        assert ran.returncode == 0 and link.ok(wire.DESCRIBE_COLLECTION, collection=name)["before_images"], ran


def test_backup_commands_check_before_they_change_anything(make_node, tmp_path):
    node, repository, target = make_node().start(), tmp_path / "repo", tmp_path / "target"

    def backup(*arguments, code=0):
        ran = tool("backup", *map(str, arguments))
        assert ran.returncode == code, ran
        return ran.stderr

    def objects():
        return {path for path in (repository / "objects").rglob("*") if path.is_file()}

    foreign = tmp_path / "srv" / "incoming" / "upload.pdf"
    foreign.parent.mkdir(parents=True)
    foreign.touch()
    assert "not empty" in backup("create", tmp_path / "srv", "--port", node.port, code=2) and foreign.exists()

    insert(node, "c", {"_id": "a"})
    backup("create", repository, "--port", node.port, "--name", "monday")
    older = objects()
    insert(node, "c", {"_id": "b"})
    backup("create", repository, "--port", node.port, "--name", "tuesday")
    node.stop()
    backup("create", target, "--port", node.port, code=5)
    for command in (["restore", repository, "mondya", target], ["verify", repository, "mondya"],
                    ["delete", repository, "tuesday", "mondya"]):
        assert "did you mean 'monday'?" in backup(*command, code=3)
    max(objects() - older, key=lambda path: path.stat().st_size).unlink()
    assert "nothing was removed" in backup("delete", repository, "--keep", "1", code=1)
    assert "nothing was restored" in backup("restore", repository, "tuesday", target, code=1)
    assert not target.exists() and len(list((repository / "backups").iterdir())) == 2
    backup("verify", repository, "monday")


def test_rollback_needs_a_data_directory(tmp_path):
    for command in ("list", "export"):
        ran = tool("rollback", command, str(tmp_path))
        assert ran.returncode == 2 and "not the data directory" in ran.stderr, ran
