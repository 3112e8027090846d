"""Import and export say what they convert or omit, and an id's type never duplicates a document."""
import base64
import json
import shlex
import struct

import msgpack
import pytest

from rig import wire
from rig.import_files import bson, cell, int32, row, text, workbook
from rig.node import tool
from rig.plain import PlainClient
from rig.transfer import META, dump, export, fields, indexes, insert, load, rows, written
from rig.typed import OID, SUBTYPED, UID, decimal, object_id, regex, uuid


def lines(file, *documents):
    return written(file, "".join(json.dumps(each) + "\n" for each in documents).encode())


def binary(subtype, data):
    return {"$binary": {"base64": base64.b64encode(data).decode(), "subType": subtype}}


# Import

def test_conversions_are_counted_once(node, name, tmp_path):
    document = {"a": [{"$oid": OID}, {"$uuid": UID}, binary("04", bytes(16))], "b": {"$numberDecimal": "1.5"},
                "c": {"$regularExpression": {"pattern": "a", "options": ""}}, "d": {"$type": "80", "$binary": "AA=="},
                "e": {"$timestamp": {"t": 1, "i": 2}}, "plain": binary("00", b"x"), "quoted": json.dumps({"$oid": OID})}
    file = lines(tmp_path / "in.jsonl", *[document] * 3)
    for options in ([], ["--keep-types"], ["--keep-subtypes"]):
        assert load(node, name, file, "--batch-size", 1, *options).stderr == (
            "warning: converted 3 $timestamp values to object; NexaDB has no such types\n")
    assert fields(node, name) == [document | {
        "a": [object_id(OID), uuid(UID), uuid("0" * 32)], "b": decimal("1.5"), "c": regex("a"), "d": msgpack.ExtType(SUBTYPED, b"\x80\0"),
        "plain": b"x"}] * 9


def test_a_record_that_is_parsed_twice_is_counted_once(node, name, tmp_path):
    file = written(tmp_path / "in.jsonl", b'{"a": {"$symbol": "x"}, "b": NaN}\n')
    assert "converted 1 $symbol value to string;" in load(node, name, file).stderr


def test_the_booleans_and_integers_of_pandas_are_read(node, name, tmp_path):
    file = written(tmp_path / "in.csv", b'n,ok\n10.0,True\n,False\n-2.0,"True"\n')
    load(node, name, file, "--infer-types", "--types", "n=int")
    assert repr([(each["n"], each["ok"]) for each in dump(node, name)]) == "[(10, True), (None, False), (-2, 'True')]"
    assert "'1.50' is no int" in load(node, name, written(file, b"n\n1.50\n"), "--types", "n=int", "--dry-run", code=1).stderr
    assert "--decimal ," in load(node, name, written(file, b"n\n1.000\n"), "--types", "n=int", "--dry-run", code=1).stderr


def test_only_undeclared_columns_of_numbers_are_reported(node, name, tmp_path):
    file = written(tmp_path / "in.csv", b"n,price,gap,zip,text,declared\n1,1.5,NA,10115,a,1\n-2,2,2,01067,b,2\n,3,3,20095,3,3\n")
    assert load(node, name, file, "--types", "declared=string").stderr == (
        "warning: stored 3 columns of numbers as strings; --infer-types or --types n=int,price=double,gap=auto stores numbers\n")
    assert load(node, name, written(file, b'a,b\n"1",2\n'), "--infer-types").stderr == (
        "warning: stored 1 column of numbers as strings; --types a=int stores numbers\n")


def test_an_id_column_keeps_its_type_unless_text_is_asked_for(node, name, tmp_path):
    options = [written(tmp_path / "in.csv", b"k\n7\n"), "--id-field", "k", "--types", "k=int"]
    assert load(node, name, *options).stderr == load(node, name + "_2", *options, "--types", "_id=string").stderr == ""
    assert dump(node, name) + dump(node, name + "_2") == [{"_id": 7, "k": 7}, {"_id": "7", "k": 7}]


def test_bson_vectors_are_searchable(node, name, tmp_path):
    floats = struct.pack("<3f", 1, 0, 0)
    vectors = [b"\x27\0" + floats, b"\x03\0\0\xff\x7f", b"\x10\x05\x60", b"\x27\0\1"]
    file = written(tmp_path / "c.bson", b"".join(
        bson(_id=int32(n), v=(5, struct.pack("<iB", len(each), 9) + each)) for n, each in enumerate(vectors)))
    assert load(node, name, file, "--no-index-restore").stderr == ""
    assert [each["v"] for each in dump(node, name)] == [floats, [0, -1, 127], [0, 1, 1], msgpack.ExtType(SUBTYPED, b"\x09" + vectors[3])]


def test_a_time_series_dump_is_refused(node, name, tmp_path):
    bounds = 3, bson(t=int32(1))
    bucket = bson(_id=(7, bytes(12)), control=(3, bson(version=int32(1), min=bounds, max=bounds)), data=(3, bson(t=bounds)))
    assert "mongoexport" in load(node, name, written(tmp_path / "c.bson", bucket), "--no-index-restore", code=2).stderr
    assert dump(node, name) == []


def test_the_filters_of_a_dump_keep_their_meaning(node, name, tmp_path):
    conditions = {"value": {"$oid": OID}, "name": {"$type": "objectId"}, "number": {"$type": [{"$numberDouble": "19.0"}]},
                  "binary": {"$type": "binData"}}
    lines(tmp_path / "c.metadata.json", {"indexes": [
        {"name": index, "key": {index: 1}, "partialFilterExpression": {"a": each}} for index, each in conditions.items()]})
    file = written(tmp_path / "c.bson", bson(a=(5, b"\x10\0\0\0\4" + bytes(16))))
    load(node, name, file)
    built = indexes(node, name)
    assert set(built) == set(conditions) and built["value"]["filters"] == {"a": object_id(OID)}


# Ids

TYPED = [7, uuid(UID), object_id(OID)]
EXTENDED = f'{{"_id": {{"$oid": "{OID}"}}, "n": "new"}}\n{{"n": "new", "_id" : {{ "$uuid": "{UID}" }}}}\n'
TEXTS = "".join(json.dumps({"_id": key, "n": "new"}) + "\n" for key in ("7", UID, OID))
EXT = json.dumps({"_id": {"$ext": {"type": 97, "data": base64.b64encode(bytes.fromhex(OID)).decode()}}, "n": "new"})


@pytest.mark.parametrize("mode", ["upsert", "replace"])
@pytest.mark.parametrize("stored, ending, content, options", [
    (TYPED, "csv", f"_id,n\n7,new\n{UID},new\n{OID},new\n", []), (["7"], "csv", "_id,n\n7,new\n", ["--infer-types"]),
    (["7"], "tsv", "k\tn\n7\tnew\n", ["--id-field", "k", "--types", "k=int"]), ([7], "csv", "_id,n\n7,new\n", ["--types", "_id=string"])],
    ids=["cells", "inferred", "id field", "declared"])
def test_a_record_reaches_the_document_with_its_id_in_another_type(node, name, tmp_path, mode, stored, ending, content, options):
    insert(node, name, [{"_id": key, "n": "old"} for key in stored])
    said = load(node, name, written(tmp_path / f"in.{ending}", content.encode("latin-1")), "--mode", mode, *options).stderr
    assert [(each["_id"], each["n"]) for each in dump(node, name)] == [(key, "new") for key in stored]
    assert f"matched {len(stored)} record" in said


@pytest.mark.parametrize("mode", ["insert", "upsert", "replace"])
@pytest.mark.parametrize("stored, ending, content", [
    (TYPED, "jsonl", TEXTS), ([OID, UID], "json", EXTENDED), ([OID], "jsonl", EXT), (["7"], "msgpack", "\x82\xa3_id\x07\xa1n\xa3new"),
    (["7"], "bson", bson(_id=int32(7), n=(2, b"\4\0\0\0new\0")).decode("latin-1"))], ids=["strings", "forms", "$ext", "msgpack", "bson"])
def test_a_typed_format_never_reaches_a_document_with_another_id(node, name, tmp_path, mode, stored, ending, content):
    insert(node, name, [{"_id": key, "n": "old"} for key in stored])
    load(node, name, written(tmp_path / f"in.{ending}", content.encode("latin-1")), "--mode", mode)
    found = dump(node, name)
    assert len(found) == 2 * len(stored) and all(each["n"] == ("old" if each["_id"] in stored else "new") for each in found)


def test_a_sheet_tells_numbers_from_text_but_has_no_object_ids(node, name, tmp_path):
    insert(node, name, [{"_id": key} for key in (7, "8", object_id(OID))])
    cells = row(text("_id"), text("n")) + "".join(row(key, cell(1)) for key in (text("7"), cell(8), text(OID)))
    load(node, name, workbook(tmp_path / "in.xlsx", {"a": cells}), "--mode", "replace")
    assert dump(node, name) == [{"_id": 7}, {"_id": 8, "n": 1}, {"_id": "7", "n": 1}, {"_id": "8"}, {"_id": object_id(OID), "n": 1}]


def test_an_insert_rejects_such_a_record(node, name, tmp_path):
    insert(node, name, [{"_id": 7}])
    load(node, name, written(tmp_path / "in.csv", b"_id\n7\n07\n8\n"), "--on-error", "continue", code=1)
    assert [each["_id"] for each in dump(node, name)] == [7, "07", "8"]


def test_exact_ids_and_existing_ids_are_not_matched(node, name, tmp_path):
    insert(node, name, [{"_id": key} for key in (7, 8, 9, "9", object_id(OID))])
    load(node, name, lines(tmp_path / "in.jsonl", {"_id": "7"}, {"_id": OID}), "--mode", "replace", "--exact-ids")
    load(node, name, written(tmp_path / "a.csv", b"_id\n8\n"), "--mode", "replace", "--exact-ids")
    load(node, name, written(tmp_path / "b.csv", b"_id,n\n9,new\n"), "--mode", "replace")
    assert dump(node, name) == [{"_id": 7}, {"_id": 8}, {"_id": 9}, {"_id": OID}, {"_id": "7"}, {"_id": "8"},
                                {"_id": "9", "n": "new"}, {"_id": object_id(OID)}]


def test_an_empty_collection_takes_ids_as_they_are(node, name, tmp_path):
    load(node, name, written(tmp_path / "in.csv", b'_id\n7\n"7"\n'), "--infer-types", "--mode", "upsert", "--batch-size", 1, "--connections", 1)
    assert dump(node, name) == [{"_id": 7}, {"_id": "7"}]


def test_ids_are_matched_in_every_part_of_a_batch(node, name, tmp_path):
    insert(node, name, [{"_id": 2}])
    file = written(tmp_path / "in.csv", b"_id,text\n" + b"".join(b"%d,%s\n" % (n, b"x" * 1_100_000) for n in range(3)))
    load(node, name, file, "--mode", "upsert", "--batch-bytes", 8 << 20)
    assert [(each["_id"], len(each)) for each in dump(node, name)] == [(2, 2), ("0", 2), ("1", 2)]


@pytest.mark.parametrize("mode", ["upsert", "replace"])
@pytest.mark.parametrize("ending, options", [("jsonl", []), ("csv", ["--skip-empty"])])
def test_the_output_of_the_shell_is_written_back_unchanged(node, name, tmp_path, mode, ending, options):
    documents = [{"_id": 7, "n": "a"}, {"_id": "k", "n": "b"}, {"_id": "own", "n": "c", "id": "other"}, {"_id": object_id(OID), "n": "d"}]
    insert(node, name, documents)
    printed = tool("shell", "--port", str(node.port), "--mode", ending, "-e", f"db.{name}.find()").stdout
    load(node, name, written(tmp_path / f"in.{ending}", printed.encode()), "--mode", mode, *options)
    assert dump(node, name) == documents


@pytest.mark.parametrize("mode", ["insert", "upsert", "replace"])
def test_no_field_name_has_a_side_effect(node, name, tmp_path, mode):
    times = dict.fromkeys(META, "2020-01-01T00:00:00.000000Z")
    records = [{"id": "a", "_id": "a", **times}, {"_id": "b", "id": None}, {"_id": "c", "_collection_init": True},
               {"_id": "d", "_nexadb_collection_marker": True}, {"id": "a"}]
    load(node, name, lines(tmp_path / "in.jsonl", *records[:-1]), "--mode", mode)
    load(node, name, lines(tmp_path / "keyless.jsonl", records[-1]))
    generated, *others = dump(node, name)
    assert others == [{"_id": "a", "id": "a"}, *records[1:4]] and generated["id"] == "a" != generated["_id"]


def test_a_committed_batch_is_not_resent_although_its_matches_have_changed(node, name, tmp_path):
    insert(node, name, [{"_id": 1}, {"_id": 2}])
    file, state = written(tmp_path / "in.csv", b"_id,n\n1,a\n2,b\nshort\n"), tmp_path / "in.csv.import-state"
    options = [name, file, "--mode", "upsert", "--batch-size", 2, "--connections", 1]
    load(node, *options, code=1)
    # The state of a run that was killed before it saved its position.
    saved = json.loads(state.read_text())
    saved["position"], saved["counts"]["written"] = {"batch": 0, "offset": 6, "record": 2, "line": 2}, 0
    state.write_text(json.dumps(saved))
    with PlainClient(node.port) as client:
        client.delete(name, 2)
    assert "2 documents written, 1 rejected" in load(node, *options, "--on-error", "continue", "--force-resume", code=1).stdout
    assert dump(node, name) == [{"_id": 1, "n": "a"}]


# Export

def test_the_printed_statements_restore_the_validator_and_the_indexes(node, name, tmp_path):
    def catalog(client):
        return client.call(wire.DESCRIBE_COLLECTION, {"collection": name}), indexes(node, name)

    with PlainClient(node.port) as client:
        validator = {"$jsonSchema": {"properties": {"a": {"enum": [object_id(OID), decimal("1.50")]}}}}
        client.call(wire.CREATE_COLLECTION, {"collection": name, "validator": validator, "validation_level": "moderate"})
        client.call(wire.CREATE_INDEX, {"collection": name, "keys": "b", "filters": {"a": object_id(OID)}})
        client.create(name, {"_id": "k"})
        before = catalog(client)
        exported = export(node, name, tmp_path / "out.jsonl").stderr
        said = load(node, name, tmp_path / "out.jsonl", "--drop-collection").stderr
        statements = [line for line in said.splitlines() if line.startswith("  ")]
        assert statements[0] in exported and catalog(client) != before
        ran = tool("shell", "--port", str(node.port), "-e", "\n".join(statements))
        assert ran.returncode == 0 and catalog(client) == before, ran


def test_a_json_export_counts_the_types_that_it_does_not_show(node, name, tmp_path):
    document = {"_id": object_id(OID), "a": [decimal(1), {"b": decimal(2)}], "single": 0.5}
    load(node, name, written(tmp_path / "in.msgpack", msgpack.packb(document, use_single_float=True)))
    ran = export(node, name, "--json")
    assert json.loads(ran.stderr)["notes"] == ["wrote 1 float32 value as double; --format msgpack keeps the type"]
    assert json.loads(ran.stdout)["a"] == [{"$numberDecimal": "1"}, {"b": {"$numberDecimal": "2"}}]
    assert export(node, name, "--extended-json").stdout == ran.stdout


def test_a_csv_export_finds_all_columns_and_names_the_options_that_read_it_back(node, name, tmp_path):
    documents = [{"_id": n, "text": "x"} for n in range(1_100)] + [
        {"_id": 2_000, "it's": decimal("1.50"), "a": {"b": [1]}, "a.b": uuid(UID), "at": msgpack.Timestamp(1), "n": 1},
        {"_id": 2_001, "ref": object_id(OID), "n": 1.0, "ok": True, "raw": b"\0", "rule": regex("a/,", "i")}]
    insert(node, name, documents)
    file = tmp_path / "out.csv"
    said = export(node, name, file).stderr
    assert [each for each in rows(file)[0] if not each.endswith("ed_at")] == ["_id", "text", "it's", "a", "a.b", "at", "n", "ref", "ok", "raw", "rule"]
    options = [word for line in said.splitlines() if "reads back with" in line for word in shlex.split(line.split("back with")[1])]
    assert "--skip-empty" in said
    load(node, name + "_2", file, *options, "--skip-empty")
    assert repr([sorted(each.items()) for each in dump(node, name + "_2")]) == repr([sorted(each.items()) for each in documents])
    insert(node, name + "_3", [{"mixed": 1}, {"mixed": "1"}])
    assert "no --types restores: 'mixed';" in export(node, name + "_3", file).stderr


def test_too_many_fields_for_a_table_are_refused(node, name, tmp_path):
    insert(node, name, [{f"f{n}": n for n in range(16_384)}])
    ran = tool("export", "--port", str(node.port), name, str(tmp_path / "out.csv"))
    assert ran.returncode == 2 and "--fields" in ran.stderr and list(tmp_path.iterdir()) == [], ran
