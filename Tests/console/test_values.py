"""A value means the same in the console as elsewhere: typed, edited, exported and imported."""
import json
import struct
import time
import uuid

import msgpack
import pytest
from browser_rig import open_collection, open_document, save
from msgpack import ExtType, Timestamp
from playwright.sync_api import expect

from rig import wire
from rig.node import tool

OID, UUID = "57e193d7a9cc81b4027498b5", "c8edabc3-f738-4ca3-b68d-ab92a91478a3"
OID_VALUE, UUID_VALUE = ExtType(97, bytes.fromhex(OID)), ExtType(96, uuid.UUID(UUID).bytes)

ACCEPTED = [
    "{a: 1, 'b c': [true, null,], $d.e.0: {}, 2x: false, größe: 1,}", r"""'it\'s "so" \" \/ \0\b\f\n\r\t\\ \u00e9\ud83d\ude00 \ufffd'""",
    "'two\nlines'", "[1, // one\n 2 # two\n]", "[\u00a01,\u20032\ufeff\u3000]", "'# no // comment'",
    "[+1, -0, 007, 0x1F, -0x10, 0xffffffffffffffff, 18446744073709551615, -9223372036854775808, 100000000000000000000]",
    "[.5, -.5, 5., 5.e3, 00.10, 1e3, 1E-3, +1.0, -0.0, 0e0]", "[NaN, Infinity, +Infinity, -Infinity]",
    f"[ObjectId('{OID.upper()}'), new ObjectId ( \"{OID}\", )]", f"[UUID('{UUID}'), UUID('{UUID.replace('-', '').upper()}')]",
    "[ISODate('2026-11-22'), new Date('2026-11-22 14:22:46.123456789 +02:00'), Date(-1500), ISODate(NumberLong('1500'))]",
    "[NumberDecimal('19.90'), Decimal128('-1E+6000'), NumberDecimal(7), NumberDecimal('NaN')]",
    "[NumberLong('9007199254740993'), NumberLong(-7), NumberInt('+7'), NumberInt(-2147483648)]",
    "[Long('9007199254740993'), new Int32(7), Double(7), Double(-0.0), Double(1e21), Double(2.5), Double(-Infinity)]",
    "[BinData(0, 'AAEC'), BinData(0, ''), BinData(4, 'yO2rw/c4TKO2jauSqRR4ow=='), BinData(128, 'AAEC')]",
    r"""[/^a/mi, /[/'"#]\/\d+/, /[\]/]/, RegExp('^a/', 'xi'), new RegExp("\\d")]""",
    f"[{{$oid: '{OID}'}}, {{$numberLong: '7'}}, {{$date: 0}}, {{$binary: 'AAEC'}}, {{$numberDecimal: '1.0'}}, {{$regex: /a/}}]",
]
REFUSED = [
    "undefined", "word", "new Word()", "“a”", r"'\x41'", r"'\ud83d'", "{a: 1, 'a': 2}", "[1,,]", "/* c */ 1", "/a", "1e999", "1_000", "-", "0x",
    "18446744073709551617", "ObjectId('57')", "ObjectId", f"ObjectId('{OID}', 1)", "UUID(5)", "ISODate('2026-02-30')", "Date(1.5)",
    "NumberInt(2147483648)", "NumberLong('1.0')", "NumberDecimal(9.99)", "NumberDecimal('1,5')", "RegExp('a', 'I')",
    "Int32(2147483648)", "Long(1, 2)", "Double('x')", "BinData(0)", "BinData(0, 'A')", "BinData(256, 'AAEC')", "BinData(-1, 'AAEC')",
]
INSERT = """async ([collection, texts]) => {
    const { fetchExact } = await import("./core/api.js"), { parse } = await import("./core/json.js");
    const outcomes = [];
    for (const text of texts) {
        try {
            await fetchExact("POST", `/collections/${collection}`, { body: parse(text, true) });
            outcomes.push(null);
        } catch (error) {
            outcomes.push(error.constructor.name);
        }
    }
    return outcomes;
}"""


def shell(node, *statements):
    return tool("shell", "--port", str(node.port), *(part for each in statements for part in ("-e", each)))


def stored(node, collection):
    """The documents without their times, in a form that tells 1 from 1.0 and keeps the order of fields."""
    with node.wire() as link:
        documents = link.ask(wire.QUERY, {"collection": collection}).value
    return [repr({key: value for key, value in each.items() if key not in ("_created_at", "_updated_at")}) for each in documents]


def test_the_console_reads_a_text_as_the_shell_does(console, node, name):
    texts = [f"{{_id: {n}, v: {text}}}" for n, text in enumerate(ACCEPTED)]
    ran = shell(node, *(f"db.{name}_shell.insertOne({text})" for text in texts))
    assert ran.returncode == 0, ran.stderr
    page = console.open().page
    assert page.evaluate(INSERT, [name, texts]) == [None] * len(texts)
    assert stored(node, name) == stored(node, f"{name}_shell")

    console.allow(400)
    texts = [f"{{v: {text}}}" for text in REFUSED]
    assert [text for text in texts if shell(node, f"db.{name}.insertOne({text})").returncode == 0] == []
    assert set(page.evaluate(INSERT, [name, texts])) == {"JsonError", "ApiError"}


def test_every_editor_takes_the_syntax_of_the_shell(console, api, name):
    page, start = open_collection(console, api, name), int(time.time())
    api("POST", f"/collections/{name}/bulk", [{"_id": OID, "name": "Twin", "price": 19.9}, {"_id": "7"}, {"_id": 7, "name": "integer"}])
    console.button("Insert").click()
    page.get_by_label("Document", exact=True).fill(
        f"// new\n{{_id: ObjectId('{OID}'), name: 'Typed', price: NumberDecimal('19.90'), new: [ObjectId(), UUID(), new Date()]}}")
    console.dialog.get_by_role("button", name="Insert").click()
    expect(page.locator("dialog")).to_have_count(0)
    oid, key, now = api("GET", f"/collections/{name}/{OID}?id_type=objectId&bare=true")["new"]
    assert start <= int(oid["$oid"][:8], 16) <= time.time() and uuid.UUID(key["$uuid"]).version == 4
    assert now["$date"] >= time.strftime("%Y-%m-%dT%H:%M", time.gmtime(start))

    printed = page.get_by_role("row").filter(has_text="Typed").get_by_role("button").inner_text()
    for text, found in (f"ObjectId('{OID}')", "Typed"), (printed, "Typed"), (f"'{OID}'", "Twin"), ("NumberLong(7)", "integer"):
        page.get_by_label("Open by _id").fill(text)
        page.keyboard.press("Enter")
        expect(console.dialog.locator(".editor pre")).to_contain_text(found)
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)
    page.get_by_label("Open by _id").fill("ObjectId('57')")
    page.keyboard.press("Enter")
    expect(page.get_by_text("ObjectId takes a string of 24")).to_be_visible()

    condition = f"{{name: /^t/i, _id: {{$ne: ObjectId('{OID}')}}}}"
    for tab, label, text in ("query", "Filter", condition), ("pipeline", "Stages", f"# one stage\n[{{'$match': {condition}}}]"):
        console.open(f"#/d/default/c/{name}/{tab}").page.get_by_label(label).fill(text)
        console.button("Run").click()
        expect(page.locator(".results tbody tr")).to_contain_text(["Twin"])
        expect(page.locator(".results tbody tr")).to_have_count(1)

    console.open(f"#/d/default/c/{name}/indexes").button("Create index").click()
    console.dialog.get_by_label("Field 1", exact=True).fill("name")
    console.dialog.get_by_label("Partial filter").fill("{price: NumberDecimal('19.90')}")
    console.button("Create").click()
    expect(page.get_by_text('where {"price": NumberDecimal("19.90")}')).to_be_visible()


class Single(float):
    """A float32."""


def pack(value):
    if isinstance(value, Single):
        return b"\xca" + struct.pack(">f", value)
    if isinstance(value, dict):
        return msgpack.Packer().pack_map_header(len(value)) + b"".join(pack(key) + pack(item) for key, item in value.items())
    if isinstance(value, list):
        return msgpack.Packer().pack_array_header(len(value)) + b"".join(map(pack, value))
    return msgpack.packb(value)


def create(node, collection, *documents):
    with node.wire() as link:
        for document in documents:
            link.raw(wire.frame(wire.CREATE, pack({"collection": collection, "data": document})))
            assert link.recv().type == wire.SUCCESS


def cents(count):
    """A decimal128 with the exponent -2, whose bias is 6176."""
    return ExtType(98, b"d128" + ((6176 - 2) << 113 | count).to_bytes(16, "little"))


PRICE = cents(1990)
VALUES = {
    "oid": OID_VALUE, "uuid": UUID_VALUE, "price": PRICE, "rule": ExtType(99, b"^a/\0i"), "at": Timestamp(1_800_000_000, 123456789),
    "old": Timestamp(-1, 0), "far": Timestamp(2**40, 0), "bytes": b"\0\1\2", "ext": ExtType(5, b"x"), "max": 2**64 - 1, "one": 1.0,
    "zero": -0.0, "tiny": 5e-324, "nan": float("nan"), "yes": True, "empty": "", "texts": [OID, "7", " =\ufffd\n"], "hex": OID, " true": "true",
    "nested": {"2": None, "1": [{}]}, "lookalikes": [{"$oid": OID}, {"$date": "soon"}, {"$numberLong": "7"}, {"$binary": "AA==", "$type": "00"}],
    "lookalike": {"$uuid": UUID},
}
SINGLES = {"vector": [Single(0.1), Single(1)], "list": [Single(n / 7) for n in range(9)], "inner": {"single": Single(0.1), "double": 0.5}}
EDITS = {
    "path": (SINGLES, {'"n": 1': '"n": 2', '"lookalikes": [': '"lookalikes": [1,'}, {"n": 2, "lookalikes": [1, *VALUES["lookalikes"]]}),
    "move": (SINGLES, {'"list": [0.0, ': '"list": [\'$new\', 2.5, ', '"single":': '"$renamed":'},
             {"list": ["$new", 2.5, *SINGLES["list"][1:]], "inner": {"$renamed": Single(0.1), "double": 0.5}}),
    "dotted": (SINGLES, {'"a.b": 1': '"a.b": 2'}, {"a.b": 2}),
    "replacement": ({"one": 1.1, "zero": 0, "nan": 0}, {'"a.b": 1': '"a.b": 2'}, {"a.b": 2}),
}


@pytest.mark.parametrize("floats, edits, changed", EDITS.values(), ids=EDITS)
def test_an_edit_leaves_the_bytes_of_every_other_value(console, node, name, floats, edits, changed):
    fields = {"n": 1, "a.b": 1, **VALUES, **floats}
    create(node, name, {"_id": "d", **fields})
    editor = open_document(console, name, "d")
    # Chromium takes a text line by line, and the editor is drawn anew for each.
    text = editor.input_value().replace("\n", "")
    for old, new in edits.items():
        text = text.replace(old, new, 1)
    editor.fill(text)
    save(console)
    with node.wire() as link:
        link.send(wire.READ, {"collection": name, "key": "d"})
        document = link.exactly(wire.HEADER.unpack(link.exactly(wire.HEADER.size))[-1])
    # The first three bytes count the fields, to which the node adds its own.
    assert pack({**fields, **changed})[3:] in document


def import_file(console, api, collection, path):
    page = open_collection(console, api, collection)
    expect(page.get_by_text("No documents")).to_be_visible()
    console.button("Import").click()
    console.dialog.locator("input[type=file]").set_input_files(path)
    console.dialog.get_by_role("button", name="Import").click()
    expect(console.dialog.locator(".notice").filter(has_text="imported")).to_be_visible()
    report = console.dialog.inner_text()
    console.button("Close").click()
    return report


def export_file(console, collection, kind, path):
    """Returns the warning, if the dialog stays open with one."""
    expect(console.open(f"#/d/default/c/{collection}/documents").page.locator(".results tbody")).to_be_visible()
    console.button("Export").click()
    console.dialog.get_by_role("button", name=kind, exact=True).click()
    with console.page.expect_download() as download:
        console.dialog.get_by_role("button", name="Export").click()
    download.value.save_as(path)
    warning = "".join(console.page.locator("dialog .notice").all_inner_texts())
    console.page.keyboard.press("Escape")
    return warning


@pytest.fixture(scope="module")
def everything(node):
    create(node, "everything", {"_id": "7", **VALUES}, {"_id": 7, "oid": "mixed"}, {"_id": OID}, {"_id": OID_VALUE},
           {"_id": UUID_VALUE, "price": cents(999)})
    return stored(node, "everything")


@pytest.mark.parametrize("kind", ["NDJSON", "JSON", "CSV"])
def test_an_export_is_imported_with_every_type_and_id(console, node, api, name, everything, kind, tmp_path):
    path = tmp_path / f"all.{kind.lower()}"
    export_file(console, "everything", kind, path)
    import_file(console, api, name, path)
    assert stored(node, name) == everything
    if kind != "CSV":
        assert json.dumps({"$numberDecimal": "19.90"}) in path.read_text()
        assert tool("import", f"{name}_tool", str(path), "--port", str(node.port)).returncode == 0
        assert stored(node, f"{name}_tool") == everything


@pytest.mark.parametrize("options", [(), ("--extended-json",)], ids=["own", "extended"])
def test_an_export_of_the_tool_is_imported(console, node, api, name, everything, options, tmp_path):
    path = tmp_path / "all.jsonl"
    assert tool("export", "everything", str(path), *options, "--port", str(node.port)).returncode == 0
    assert "no such types" not in import_file(console, api, name, path)
    assert stored(node, name) == everything


def test_what_a_file_cannot_keep_is_named(console, node, api, name, tmp_path):
    create(node, name, {"price": PRICE, "none": None, "json": "[1]", "kept": 1.5})
    lines = export_file(console, name, "CSV", tmp_path / "a.csv").splitlines()
    assert [line.rsplit(": ", 1)[1] for line in lines[1:] if line] == ["price", "none", "json"]
    (tmp_path / "a.json").write_text('{"a": 1}\n{"a": {"$symbol": "x"}}')
    assert "converted 1 $symbol value to string" in import_file(console, api, f"{name}_new", tmp_path / "a.json")
