"""Every type of `_id` in the shell, import, export, dumps of MongoDB and backups."""
import json

import pytest
from msgpack import Timestamp

from rig import typed
from rig.archive import moment, wait_restorable
from rig.differential.mongodb import encode
from rig.ids import EMPTY_IDS, LEGACY_UUID, VALUE_IDS, fill, found, in_order
from rig.plain import PlainClient
from rig.transfer import export, indexes, load, run, summary, written
from rig.typed import OID, UID, decimal, object_id, uuid

NODE_OPTIONS = ("--durability", "os")


def test_the_shell_takes_them_as_keys(node, db, name):
    for key, text in [(7, "7"), (uuid(UID), f"UUID('{UID}')"), (object_id(OID), f"ObjectId('{OID}')")]:
        run(node, "shell", "-e", f"db.{name}.put({text}, {{n: 1}}); db.{name}.updateOne({{_id: {text}}}, {{$inc: {{n: 1}}}})")
        assert db.get(name, key)["n"] == json.loads(run(node, "shell", "-e", f"db.{name}.get({text})"))["n"] == 2
        run(node, "shell", "-e", f"db.{name}.deleteOne({text})")
    assert found(db, name) == []


@pytest.mark.parametrize(("key", "text"), [
    (1.5, "1.5"), (True, "true"), (decimal("0.1"), 'NumberDecimal("0.10")'), (Timestamp(0), 'ISODate("1970-01-01T00:00:00Z")'),
    (b"\0\xff", '{"$binary": "AP8="}'), ({"b": 1, "a": object_id(OID)}, f'{{_id: {{b: 1, a: ObjectId("{OID}")}}}}'), ({}, "{_id: {}}"),
], ids=["double", "Boolean", "decimal", "timestamp", "binary", "object", "empty object"])
def test_the_shell_takes_other_values_as_keys_and_an_object_under_id(node, db, name, key, text):
    db.create(name, {"_id": "other", "n": 0})
    output = run(node, "shell", "-e", f"db.{name}.put({text}, {{n: 1}}); db.{name}.update({text}, {{$inc: {{n: 1}}}}); db.{name}.get({text})")
    assert json.loads(output.splitlines()[-1])["n"] == 2 and found(db, name, {"n": 2}) == [key]
    run(node, "shell", "-e", f"db.{name}.delete({text})")
    assert found(db, name) == ["other"]


def test_an_object_in_the_shell_is_a_filter_or_an_error(node, db, name):
    db.batch(name, documents=[{"_id": 1}, {"_id": 2, "a": 1}, {"_id": {"a": 1}}])
    assert json.loads(run(node, "shell", "-e", f"db.{name}.findOne({{a: 1}})"))["_id"] == 2
    assert json.loads(run(node, "shell", "-e", f"db.{name}.get({{_id: {{a: 1}}}})"))["_id"] == {"a": 1}
    for statement in ("get({a: 1})", "put({a: 1}, {n: 1})"):
        assert "_id" in run(node, "shell", "-e", f"db.{name}.{statement}", code=2)
    run(node, "shell", "-e", f"db.{name}.deleteOne({{_id: {{$gt: 1}}}}); db.{name}.deleteOne({{a: 1}})")
    assert found(db, name) == [1, {"a": 1}]


@pytest.mark.parametrize("mode", ["insert", "replace", "upsert"])
@pytest.mark.parametrize(("file", "exported", "imported"), [
    ("out.jsonl", [], []), ("out.jsonl", ["--extended-json"], ["--keep-types"]), ("out.json", [], []), ("out.msgpack", [], []),
], ids=["jsonl", "extended", "json", "msgpack"])
def test_an_export_is_imported_with_its_ids(node, db, name, rng, tmp_path, file, exported, imported, mode):
    ids = fill(db, name, rng, 10)
    run(node, "export", name, tmp_path / file, *exported)
    for _ in range(1 if mode == "insert" else 2):
        run(node, "import", f"{name}_copy", tmp_path / file, "--mode", mode, *imported)
        assert found(db, f"{name}_copy") == ids


@pytest.mark.parametrize("extension", ["csv", "tsv"])
@pytest.mark.parametrize(("column", "ids"), [
    ("double", [-1.5, 0.1, 1e300]), ("decimal", [decimal("0.1"), decimal("1E+400")]), ("json", [{}, {"b": 1, "a": uuid(UID)}, {"a": 'x,"\ty'}]),
    ("binary", [b"\0", b"a"]), ("bool", [False, True]), ("date", [Timestamp(-1, 1), Timestamp(0)])])
def test_a_table_is_imported_with_the_types_that_its_export_names(node, db, name, tmp_path, extension, column, ids):
    file = tmp_path / f"out.{extension}"
    db.batch(name, documents=[{"_id": key} for key in ids])
    assert f"_id={column}" in export(node, name, file).stderr
    load(node, f"{name}_copy", file, "--types", f"_id={column}")
    assert found(db, f"{name}_copy") == ids


def test_columns_within_the_id_make_an_object(node, db, name, tmp_path):
    load(node, name, written(tmp_path / "in.csv", b"_id.user,n,_id.day\nann,1,2\nann,1,3\n"), "--infer-types")
    assert found(db, name) == [{"user": "ann", "day": 2}, {"user": "ann", "day": 3}]


def test_an_id_that_lost_its_type_makes_no_second_document(node, db, name, tmp_path):
    db.create(name, {"_id": True})
    path = written(tmp_path / "in.csv", b"_id\ntrue\n")
    assert "--types" in load(node, name, path, "--mode", "replace", "--on-error", "continue", code=1).stderr and found(db, name) == [True]
    load(node, name, path, "--mode", "replace", "--exact-ids")
    assert len(found(db, name)) == 2


@pytest.mark.parametrize(("options", "ids"), [([], [7, object_id(OID)]), (["--types", "_id=string"], ["7", OID])])
def test_an_id_field_keeps_its_type_unless_text_is_asked_for(node, db, name, tmp_path, options, ids):
    (tmp_path / "in.jsonl").write_text(f'{{"k": 7}}\n{{"k": {{"$oid": "{OID}"}}}}\n')
    run(node, "import", name, tmp_path / "in.jsonl", "--id-field", "k", *options)
    assert found(db, name) == sorted(ids, key=typed.id_order)


@pytest.mark.parametrize("options", [[], ["--keep-types"]])
def test_an_import_does_not_match_such_ids_with_their_text(node, db, name, tmp_path, options):
    db.batch(name, documents=[{"_id": key} for key in ("1.5", "true", '{"a":1}', 7)])
    load(node, name, written(tmp_path / "in.jsonl", b'{"_id":1.5}\n{"_id":true}\n{"_id":{"a":1}}\n{"_id":"7"}\n'), "--mode", "replace", *options)
    assert found(db, name) == [1.5, 7, "1.5", "7", "true", '{"a":1}', {"a": 1}, True]


@pytest.mark.parametrize("options", [[], ["--keep-types", "--keep-subtypes"]])
def test_a_dump_of_mongodb_keeps_its_ids(node, db, name, tmp_path, options):
    ids = [*(VALUE_IDS | EMPTY_IDS).values(), 2.0, {"user": object_id(OID), "price": decimal("1.10")}, {"$ref": "users", "$id": uuid(UID)}]
    legacy_uuid = encode({"_id": b"u" * 16}).replace(b"\0" + b"u" * 16, b"\3" + b"u" * 16)
    file = written(tmp_path / "c.bson", b"".join(encode({"_id": key}) for key in [*ids, None]) + legacy_uuid)
    (tmp_path / "c.metadata.json").write_text(json.dumps({"indexes": [{"v": 2, "key": {"_id.user": 1}, "name": "user"}]}))
    result = summary(node, name, file, *options, "--rejects", tmp_path / "rejects", code=1)
    assert (result["written"], result["rejected"]) == (len(ids) + 1, 1) and "_id is null" in (tmp_path / "rejects.reasons").read_text()
    assert found(db, name) == in_order([*ids, LEGACY_UUID]) and list(indexes(node, name)) == ["user"]
    assert found(db, name, {"_id.user": object_id(OID)}, hint="user") == [{"user": object_id(OID), "price": decimal("1.1")}]


def test_backups_and_archives_restore_the_ids(make_node, repository, rng):
    source, whole = make_node("source", *repository.settings()).start(), make_node("whole")
    with PlainClient(source.port) as db:
        ids = fill(db, "backed_up", rng, 10)
        wait_restorable(source)
        repository.ok("create", "--port", source.port)
        db.batch("archived", documents=[{"_id": key} for key in ids])
        before = moment()
        db.batch("archived", operations=[{"op": "delete", "key": key} for key in ids[::2]])
        wait_restorable(source)
        repository.ok("restore", "--to", before, "--collection", "archived", "--into", "archived", "--missing-only", "--port", source.port)
        assert found(db, "archived") == ids
    repository.ok("restore", whole.data, "--to", before)
    with PlainClient(whole.start().port) as db:
        assert found(db, "backed_up") == found(db, "archived") == ids
