"""`nexadb import` of compressed files, dumps of MongoDB, workbooks and GeoJSON."""
import gzip
import json
import struct
import subprocess
import zipfile

import msgpack
import pytest

from rig import typed
from rig.import_files import CLOCK, DATE, DATETIME, DAYS, ELAPSED, bson, cell, int32, row, text, time, workbook
from rig.node import BINARY, environment
from rig.transfer import dump, fields, indexes, load, summary, written


def pipe(node, content, *arguments):
    return subprocess.run([str(BINARY), "import", "--port", str(node.port), *map(str, arguments)], input=content,
                          capture_output=True, timeout=60, env=environment())


# gzip and zstd


def zstd(content):
    return subprocess.run(["zstd", "-q"], input=content, capture_output=True, check=True).stdout


codecs = pytest.mark.parametrize("compress", [gzip.compress, zstd], ids=["gzip", "zstd"])
# Several reads long.
LINES = b"".join(b'{"n": %d, "text": "%s"}\n' % (n, b"x" * 700) for n in range(1000))


@codecs
def test_all_members_are_read_from_a_file_of_any_name_and_from_a_pipe(node, name, tmp_path, compress):
    content = compress(LINES[:1001]) + compress(b"") + compress(LINES[1001:])
    load(node, name, written(tmp_path / "in.jsonl", content))
    assert pipe(node, content, name, "-", "--format", "jsonl").returncode == 0
    assert [d["n"] for d in dump(node, name)] == list(range(1000)) * 2


@pytest.mark.parametrize("ending, content", [
    ("csv.gz", gzip.compress("a;b\nä;2\n".encode("utf-16")) + bytes(100)),
    ("TXT.GZ", gzip.compress("a\tb\nä\t2\n".encode())),
    ("csv.zst", None),
], ids=["padded UTF-16", "text", "skippable frame"])
def test_the_ending_before_that_of_the_compression_is_the_format(node, name, tmp_path, ending, content):
    content = content or struct.pack("<II", 0x184D2A50, 4) + bytes(4) + zstd("a,b\nä,2\n".encode())
    load(node, name, written(tmp_path / f"in.{ending}", content))
    assert fields(node, name) == [{"a": "ä", "b": "2"}]


@codecs
def test_nothing_is_written_from_a_damaged_file(node, name, tmp_path, compress):
    load(node, name, written(tmp_path / "in.jsonl", b'{"n": 0}'))
    good = compress(LINES)
    checksum = len(good) - (8 if compress is gzip.compress else 4)
    flipped = good[:checksum] + bytes([good[checksum] ^ 1]) + good[checksum + 1:]
    for content, cause in ((good[:-1], "truncated"), (good + good[:5], "truncated"), (flipped, "cannot be decompressed"),
                           (good + b"trailing text", "cannot be decompressed")):
        assert cause in load(node, name, written(tmp_path / "in.jsonl", content), "--batch-size", 10, code=2).stderr
        ran = pipe(node, content, name, "-", "--format", "jsonl", "--dry-run")
        assert ran.returncode == 2 and cause.encode() in ran.stderr
    assert fields(node, name) == [{"n": 0}]


@codecs
def test_a_compressed_file_is_resumed(node, name, tmp_path, compress):
    file = written(tmp_path / "in.jsonl.gz", compress(LINES + b'oops\n{"n": 1000}\n'))
    load(node, name, file, "--batch-size", 100, code=1)
    result = summary(node, name, file, "--batch-size", 100, "--on-error", "continue", code=1)
    assert (result["written"], result["rejected"], result["documents_this_run"]) == (1001, 1, 2)
    assert [d["n"] for d in dump(node, name)] == list(range(1001))


def test_the_limit_of_a_record_applies_after_decompression(node, name, tmp_path):
    file = written(tmp_path / "in.msgpack", gzip.compress(b"\x81\xa1a\xdb\xff\xff\xff\xff") + gzip.compress(bytes(1 << 20)) * 300)
    assert "does not end within 64 MiB" in load(node, name, file, "--dry-run", code=2).stderr


# BSON


def string(text):
    return struct.pack("<i", len(text.encode()) + 1) + text.encode() + b"\0"


def decimal(coefficient, exponent):
    return 0x13, (coefficient | (exponent + 6176) << 113).to_bytes(16, "little")


def test_the_types_of_bson_become_those_of_extended_json(node, name, tmp_path):
    load(node, name, written(tmp_path / "c.bson", bson(
        _id=(7, bytes(range(12))), whole=(1, struct.pack("<d", 1.0)), tenth=(1, struct.pack("<d", 0.1)), text=(2, string('ä\0"')),
        nested=(3, bson(a=(4, bson(**{"0": int32(-1), "1": (0x0A, b"")})))), raw=(5, b"\2\0\0\0\0hi"),
        uuid=(5, b"\x10\0\0\0\4" + bytes(range(16))), yes=(8, b"\1"), early=(9, struct.pack("<q", -1)), pattern=(0x0B, b"^a\0i\0"),
        stamp=(0x11, struct.pack("<II", 2, 1)), long=(0x12, struct.pack("<q", 2**63 - 1)), price=decimal(1999, -2), top=(0x7F, b""),
        plain=(3, bson(**{"$oid": (2, string("0" * 24))})))))
    [found] = dump(node, name)
    assert found == {
        "_id": typed.object_id("000102030405060708090a0b"), "whole": 1.0, "tenth": 0.1, "text": 'ä\0"', "nested": {"a": [-1, None]}, "raw": b"hi",
        "uuid": typed.uuid("00010203-0405-0607-0809-0a0b0c0d0e0f"), "yes": True, "early": msgpack.Timestamp(-1, 999_000_000),
        "pattern": typed.regex("^a", "i"), "stamp": {"$timestamp": {"t": 1, "i": 2}},
        "long": 2**63 - 1, "price": typed.decimal("19.99"), "top": {"$maxKey": 1}, "plain": {"$oid": "0" * 24}}
    assert isinstance(found["whole"], float)


def test_invalid_documents_are_rejected_as_bson_and_a_truncated_one_ends_the_import(node, name, tmp_path):
    bad = [bson(a=(8, b"\2")), bson(a=(2, b"\2\0\0\0\xff\0")), bson(a=(3, bson(b=int32(1), c=(0x55, b"")))),
           bson(a=(4, bson(**{"0": int32(1), "1": (2, b"\x7f\0\0\0a\0")})))]
    file = written(tmp_path / "c.bson", b"".join(bad) + bson(n=int32(1)) + bson(n=int32(2))[:-2])
    assert "record 6" in load(node, name, file, "--rejects", tmp_path / "rejects", code=2).stderr
    assert fields(node, name) == [{"n": 1}] and (tmp_path / "rejects").read_bytes() == b"".join(bad)


@pytest.mark.parametrize("length", [0x8B1F, 0x088B1F])
def test_a_document_whose_length_looks_like_gzip_is_read(node, name, tmp_path, length):
    text = "x" * (length - len(bson(a=(2, string("")))))
    load(node, name, written(tmp_path / "c.bson", bson(a=(2, string(text)))))
    assert fields(node, name) == [{"a": text}]


def test_the_indexes_of_a_dump_are_built_and_the_others_named(node, name, tmp_path):
    one, down = {"$numberInt": "1"}, {"$numberDouble": "-1.0"}
    metadata = {"options": {"capped": True, "storageEngine": {"wiredTiger": {}}}, "indexes": [
        {"v": 2, "key": {"_id": one}, "name": "_id_"},
        {"v": 2, "key": {"mail": one}, "name": "mail", "unique": True, "sparse": 1, "background": True},
        {"v": 2, "key": {"z": one, "a": down}, "name": "adults", "partialFilterExpression": {"age": {"$gte": {"$numberInt": "18"}}}},
        {"v": 2, "key": {"at": one}, "name": "ttl", "expireAfterSeconds": {"$numberLong": "60"}},
        {"v": 2, "key": {"_fts": "text", "_ftsx": one}, "name": "words"}, {"v": 2, "key": {"$**": one}, "name": "all"},
        {"v": 2, "key": {"_fts": "text", "_ftsx": one}, "name": "prose", "weights": {"body": one, "title": {"$numberInt": "3"}},
         "default_language": "german", "language_override": "language", "textIndexVersion": {"$numberInt": "3"}},
        {"v": 2, "key": {"city": one}, "name": "swedish", "collation": {"locale": "sv"}},
        {"v": 2, "key": {f"f{n}": one for n in range(9)}, "name": "wide"}]}
    written(tmp_path / "c.metadata.json.gz", gzip.compress(json.dumps(metadata).encode()))
    file = written(tmp_path / "c.bson.gz", gzip.compress(bson(mail=(2, string("a")))))
    ran = load(node, name, file, "--json", code=1)
    assert indexes(node, name) == {
        "mail": {"keys": [["mail", 1]], "unique": True, "sparse": True}, "ttl": {"keys": [["at", 1]], "expire_after": 60},
        "prose": {"keys": [["body", 1], ["title", 1]], "text": {"language": "german", "weights": {"body": 1, "title": 3}}},
        "adults": {"keys": [["z", 1], ["a", -1]], "filters": {"age": {"$gte": 18}}}}
    omitted = json.loads(ran.stdout)["not_restored"]
    assert [line.split("'")[1] for line in omitted] == ["capped", "words", "all", "swedish", "wide"]
    assert all(line in ran.stderr for line in omitted)

    # A unique index that cannot be built does not keep the others from being built.
    written(file, bson(mail=(2, string("a"))) * 2)
    assert "index 'mail'" in load(node, f"{name}_twice", file, code=4).stderr
    assert set(indexes(node, f"{name}_twice")) == {"adults", "prose", "ttl"}
    file.with_name(file.name + ".import-state").unlink()

    written(tmp_path / "c.metadata.json.gz", b'{"indexes": [')
    assert "--no-index-restore" in load(node, name, file, "--drop-collection", code=2).stderr
    assert len(indexes(node, name)) == 4
    load(node, name, file, "--drop-collection", "--no-index-restore")
    assert indexes(node, name) == {}


# Workbooks


def test_cells_keep_their_types(node, name, tmp_path):
    strings = ["<t>007</t>", '<r><rPr><b/></rPr><t>bold </t></r><r><t>"and", plain</t></r><rPh><t>guide</t></rPh>']
    cases = [
        (cell(0, "s"), "007"), (cell(1, "s"), 'bold "and", plain'), (text(" a_x000D_\nb_x005F_x0041_ &amp;\\"), " a\r\nb_x0041_ &\\"),
        (text("_xD83D__xDE00_"), "😀"), (text("'=1+1"), "'=1+1"), (text("#N/A"), "#N/A"), (text("true"), "true"),
        (cell("3.0"), 3), (cell("0.10000000000000001"), 0.1), (cell("-1E-3"), -0.001), (cell("1E+20"), 1e20),
        (cell(2**53 + 1), 2**53 + 1), (cell(1, "b"), True), (cell(0, "b"), False), (cell(1.5, style=DAYS), 1.5),
        (cell(46387, style=DATE), time(2026, 12, 31)), (cell("46387.354166666664", style=DATETIME), time(2026, 12, 31, 8, 30)),
        (cell(59, style=DATE), time(1900, 2, 28)), (cell(61, style=DATE), time(1900, 3, 1)),
        (cell("2026-12-31T08:30:00.25", "d"), time(2026, 12, 31, 8, 30, 0, 250_000)),
        (cell(0.75, style=CLOCK), "18:00:00"), (cell(1.5, style=ELAPSED), "36:00:00"),
        (cell(2, formula="1+1"), 2), (cell("ab", "str", formula="A1"), "ab"), (cell("", "str", formula='""'), None), ("<c/>", None)]
    rows = row(text("n"), text("value")) + "".join(row(cell(n), xml) for n, (xml, _) in enumerate(cases))
    load(node, name, workbook(tmp_path / "in.xlsx", {"a": rows}, strings))
    assert [(d["value"], type(d["value"])) for d in dump(node, name)] == [(value, type(value)) for _, value in cases]


def test_a_column_of_mixed_types_gets_a_warning(node, name, tmp_path):
    rows = row(text("sku"), text("price")) + "".join(
        row(sku, price) for sku, price in [(text("mug"), cell("8.0999999999999996")), (text("pot"), text("n/a")), ("<c/>", cell(3))])
    file = workbook(tmp_path / "in.xlsx", {"a": rows})
    (warning,) = load(node, name, file).stderr.splitlines()
    assert "column 'price' has mixed types: 2 numbers" in warning and '1 string (first "n/a" on line 3)' in warning
    assert load(node, name, file, "--types", "price=string").stderr == ""


def test_backslashes_in_entry_names_and_unnamed_columns(node, name, tmp_path):
    plain = workbook(tmp_path / "plain.xlsx", {"a": row("<c/>", text("city")) + row(cell(0), text("Oslo"), cell(3))})
    with zipfile.ZipFile(plain) as source, zipfile.ZipFile(tmp_path / "in.xlsx", "w") as target:
        for entry in source.namelist():
            target.writestr(entry.replace("/", "\\"), source.read(entry))
    load(node, name, tmp_path / "in.xlsx")
    assert fields(node, name) == [{"column1": 0, "city": "Oslo", "column3": 3}]


def test_dates_of_the_1904_system(node, name, tmp_path):
    rows = row(text("at")) + row(cell(0, style=DATE)) + row(cell(44925.5, style=DATETIME))
    load(node, name, workbook(tmp_path / "in.xlsx", {"a": rows}, properties='date1904="1"'))
    assert fields(node, name) == [{"at": time(1904, 1, 1)}, {"at": time(2026, 12, 31, 12)}]


def test_the_options_of_tables_count_the_rows_of_the_sheet(node, name, tmp_path):
    rows = (row(text("A title\nof two lines"), number=2) + row("<c/>", text("zip "), text("unit\nprice"), text("a.b"), number=4)
            + row('<c r="B5"><v>10115</v></c><c r="D5"><v>1</v></c>') + row('<c r="A7" s="1"/>', number=7)
            + row("<c/>", cell(1), number=9) + row("<c/>", text("01067"), cell(2.5)))
    file = workbook(tmp_path / "in.xlsx", {"a": rows})
    assert "line 4" in load(node, name, file, code=2).stderr
    load(node, name, file, "--header-row", 4, "--skip-rows", 9, "--types", "zip=string", "--skip-empty")
    assert fields(node, name) == [{"zip": "10115", "a": {"b": 1}}, {"zip": "01067", "unit price": 2.5}]


def test_cells_without_a_usable_value_are_rejected_and_the_import_resumes(node, name, tmp_path):
    rows = (row(text("a"), text("b"), text("c")) + row(text("x\ny"), cell(1)) + row(text("x\ny"), cell("#DIV/0!", "e", formula="1/0"))
            + row(cell(1), cell("", formula="1+1")) + row(cell(1), cell(60, style=DATE)) + row(cell(1), cell(2)))
    file = workbook(tmp_path / "in.xlsx", {"a": rows})
    options = [name, file, "--batch-size", 1, "--connections", 1]
    assert "on line 3" in load(node, *options, code=1).stderr
    said = load(node, *options, "--rejects", tmp_path / "rejects.csv", code=1).stderr
    assert all(cause in said for cause in ("#DIV/0!", "no stored result", "is not a date"))
    assert fields(node, name) == [{"a": "x\ny", "b": 1, "c": None}, {"a": 1, "b": 2, "c": None}]
    assert (tmp_path / "rejects.csv").read_text() == 'a,b,c\n"x\ny",#DIV/0!,\n1,#UNCALCULATED,\n1,#INVALID_DATE,\n'
    workbook(file, {"a": row(text("a")) + row(cell("#N/A", "e"))})
    load(node, name, file, "--types", "a=string", "--drop-collection")
    assert fields(node, name) == [{"a": "#N/A"}]


def test_the_first_visible_sheet_is_read_unless_another_is_chosen(node, name, tmp_path):
    file = workbook(tmp_path / "in.xlsx", {title: row(text("of")) + row(text(title)) for title in (".lists", "North", "South")})
    assert "--sheet chooses another: '.lists' (hidden), 'South'" in load(node, name, file).stderr
    assert load(node, name, file, "--sheet", "south").stderr == ""
    assert pipe(node, file.read_bytes(), name, "-", "--format", "xlsx", "--sheet", 1).returncode == 0
    assert [d["of"] for d in dump(node, name)] == ["North", "South", ".lists"]
    assert "'North', 'South'" in load(node, name, file, "--sheet", "West", code=2).stderr


def test_shared_strings_beyond_those_in_memory_are_found(node, name, tmp_path):
    strings = [f"{n:05}" + "x" * 3000 for n in range(2000)]
    wanted = [*range(0, 2000, 37), *range(1390, 1400), 1999]
    rows = row(text("s")) + "".join(row(cell(n, "s")) for n in wanted)
    file = workbook(tmp_path / "in.xlsx", {"a": rows}, [f"<t>{each}</t>" for each in strings])
    assert "TMPDIR" in load(node, name, file, env={"TMPDIR": str(tmp_path / "missing")}, code=1).stderr
    load(node, name, file)
    assert [d["s"] for d in dump(node, name)] == [strings[n] for n in wanted]


def test_a_damaged_workbook_is_refused(node, name, tmp_path):
    file, head = tmp_path / "in.xlsx", row(text("a"))
    good = workbook(file, {"a": head + row(text("value"))}, compression=zipfile.ZIP_STORED).read_bytes()
    for content, cause in ((good[:-30], "truncated"), (good.replace(b">value<", b">other<"), "checksum mismatch"),
                           (b"a,b\n1,2\n", "not an .xlsx workbook"), (good.replace(b"_rels/.rels", b"_rels/other"), "not an .xlsx")):
        assert cause in load(node, name, written(file, content), code=2).stderr
    for rows, cause in ((head + row(cell(5, "s")), "unknown shared string"), (head + row(cell("1,5")), "invalid number"),
                        (head + row(cell(1), number=1), "wrong number"), (head + row('<c r="ZZZZ2"/>'), "wrong reference"),
                        (head + "<row>", "XML"), (head + "<a>" * 300 + "</a>" * 300, "nested"), ("", "is empty")):
        assert cause in load(node, name, workbook(file, {"a": rows}), code=2).stderr


# GeoJSON


def test_each_feature_is_a_document(node, name, tmp_path):
    features = [{"type": "Feature", "geometry": {"type": "Point", "coordinates": [n, 0.5]}, "properties": {"n": n}} for n in range(3)]
    collection = {"type": "FeatureCollection", "crs": {"type": "name"}, "features": features[:2], "bbox": [0, 0, 1, 1]}
    load(node, name, written(tmp_path / "all.geojson", json.dumps(collection, indent=1).encode()))
    load(node, name, written(tmp_path / "one.geojson.gz", gzip.compress(json.dumps(features[2]).encode())))
    assert fields(node, name) == features
