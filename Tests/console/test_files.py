"""Import and export: files as people save them are read correctly, or refused with the cause."""
import csv
import gzip
import io
import itertools
import json

import pytest
from browser_rig import open_collection
from playwright.sync_api import expect

from rig.transfer import export as export_by_command
from rig.waiting import wait_until

#: Imports a file as the dialog does. Returns the rejected records, or the error.
IMPORT = """async ([collection, name, bytes]) => {
    const { newProgress, openUpload, previewUpload, runUpload } = await import("./data/files/upload.js");
    const file = new File([Uint8Array.from(bytes, (c) => c.charCodeAt(0))], name);
    const { signal } = new AbortController(), progress = newProgress();
    try {
        const upload = await openUpload({ database: "default", collection }, file, signal);
        await previewUpload(upload, signal);
        await runUpload(upload, { signal, progress, onProgress() {} });
        return progress.rejected.map(({ line, error }) => `${line}: ${error}`);
    } catch (error) {
        return error.message;
    }
}"""
COLLECTIONS = (f"read{n}" for n in itertools.count())

TABLE = 'zip,name,id,price\n01067,"Zoë ""Z"", Jr.",9007199254740993,1.50\n10115,Åsa,18446744073709551615,\n'
ROWS = ['{"zip":"01067","name":"Zoë \\"Z\\", Jr.","id":9007199254740993,"price":1.50}',
        '{"zip":"10115","name":"Åsa","id":18446744073709551615,"price":null}']
SEMICOLONS = 'zip;name;id;price\n01067;"Zoë ""Z"", Jr.";9007199254740993;1,50\n10115;Åsa;18446744073709551615;\n'
LINES = "\n".join(ROWS)

SAME_ROWS = {
    "plain.csv": TABLE.encode(),
    "bom-crlf.csv": TABLE.replace("\n", "\r\n").encode("utf-8-sig"),
    "cr.csv": TABLE.replace("\n", "\r").rstrip().encode(),
    "utf16.csv": TABLE.encode("utf-16"),
    "utf16be.csv": f"\ufeff{TABLE}".encode("utf-16-be"),
    "semicolons.csv": SEMICOLONS.encode(),
    "declared.csv": f"sep=;\n{SEMICOLONS}".encode(),
    "tabs.txt": SEMICOLONS.replace(";", "\t").encode("utf-16"),
    "padded.csv": SEMICOLONS.replace(";", "; ").encode(),
    "blank-rows.csv": ("\n" + TABLE.replace("\n", ",\n,,,,\n")).encode(),
    "lines.ndjson": f"\n{LINES}\n\n".replace("\n", "\r\n").encode("utf-8-sig"),
    "array.json": f"[{','.join(ROWS)},]".encode("utf-16"),
    "indented.json": LINES.replace(',"', ',\n  "').encode(),
    "misnamed.csv": LINES.encode(),
}

#: The file, its documents, and the beginnings of the messages for its rejected records.
OTHER_ROWS = [
    ("a.csv", 'a,b\n"x\ny",12E3\n5" nail,7\n', [{"a": "x\ny", "b": "12E3"}, {"a": '5" nail', "b": "7"}], []),
    ("a.csv", ",city\n0,Oslo\n", [{"column1": 0, "city": "Oslo"}], []),
    ("a.csv", "a;b;c\n1.234;1,234;TRUE\n", [{"a": "1.234", "b": "1,234", "c": True}], []),
    ("a.csv", "_id,n,f\n7,18446744073709551616,0.12345678901234567891\n", [{"_id": "7", "n": "18446744073709551616", "f": "0.12345678901234567891"}], []),
    ("a.csv", 'a,b\n1,2\n3\n4,5\n"6,7\n8,9\n', [{"a": 1, "b": 2}, {"a": 4, "b": 5}], ["3: there is one field instead of 2", "5: a quote is not closed"]),
    ("a.csv", 'k,a,b\nx,"1,234.5","1.234,5"\ny,2,3\nTotal,1,1\n', [{"k": "x", "a": 1234.5, "b": 1234.5}, {"k": "y", "a": 2, "b": 3}],
     ["4: it looks like a row of totals"]),
    ("a.jsonl", '{"a":1}\n{"a":\n[1]\n{"a":2}', [{"a": 1}, {"a": 2}], ["2: ", "3: a document must be an object"]),
    ("a.json", '{"zero": 0, "n": NaN}\n{"zero": 1}', [{"zero": 0, "n": {"$double": "NaN"}}, {"zero": 1}], []),
    ("a.csv", '\ufeff"a"\n"x\0y"\n', [{"a": "x\0y"}], []),
    ("a.csv", '\ufeff"a","b"\n1.50,NA\n', [{"a": 1.5, "b": "NA"}], []),
]

REFUSED = [
    ("a.csv", TABLE.encode("cp1252"), "not valid in UTF-8"),
    ("a.csv", "a,b\n1,2\n".encode("utf-16-le"), "--encoding"),
    ("a.csv", b"a\n" + b"x\n" * 300_000 + b"\xe9\n", "not valid UTF-8"),
    ("a.csv", f"Prices of May\n{TABLE}".encode(), "--header-row 2"),
    ("a.csv", f"Prices of May,,,\n{TABLE}".encode(), "--header-row 2"),
    ("a.csv", b"a,a\n1,2\n", "names a column twice"),
    ("a.csv", b"a,b;c\n1,2;3\n", "delimiter is ambiguous"),
    ("a.csv.gz", gzip.compress(TABLE.encode()), "gzip"),
    ("a.xlsx", b"PK\x03\x04", "workbook"),
    ("a.json", b'{"items": [{"a": 1}, {"a": 2}]}', "--records items"),
]


def upload(console, name, content):
    """Returns a new collection, and the outcome of importing the file into it."""
    collection = next(COLLECTIONS)
    return collection, console.page.evaluate(IMPORT, [collection, name, content.decode("latin-1")])


def read(console, api, name, content, whole=False):
    """The documents of a file and its rejected records. Generated ids ascend, and have 22 characters."""
    collection, rejected = upload(console, name, content)
    assert isinstance(rejected, list), rejected
    documents = api("GET", f"/collections/{collection}?limit=1000")["documents"]
    for each in [] if whole else documents:
        del each["_created_at"], each["_updated_at"]
        if len(each["_id"]) == 22:
            del each["_id"]
    return documents, rejected


def test_files_are_read_as_people_save_them(console, api):
    console.open().allow(400, 422)
    same = ([json.loads(row) for row in ROWS], [])
    assert {name: read(console, api, name, content) for name, content in SAME_ROWS.items()} == dict.fromkeys(SAME_ROWS, same)
    for name, text, expected, causes in OTHER_ROWS:
        documents, rejected = read(console, api, name, text.encode())
        assert documents == expected and len(rejected) == len(causes) and all(map(str.startswith, rejected, causes)), (text, rejected)
    for name, content, cause in REFUSED:
        collection, message = upload(console, name, content)
        assert cause in message and "nexadb import" in message
        assert api("POST", f"/collections/{collection}/count", {})["count"] == 0
    assert "the array does not end" in upload(console, "a.json", b'[{"a": 1}, {"a"')[1]


def test_records_survive_the_boundaries_of_parts(console, api):
    documents = [{"n": n, "text": 'é😀"\\,]}\r\n' * (60_000 if n == 40 else 900 + n)} for n in range(70)]
    table = io.StringIO()
    csv.writer(table).writerows([("n", "text"), *(each.values() for each in documents)])
    console.open()
    for name, text in ("a.csv", table.getvalue()), ("a.json", json.dumps(documents, ensure_ascii=False)):
        found, rejected = read(console, api, name, text.encode())
        assert (sorted(found, key=lambda each: each["n"]), rejected) == (documents, [])


def drop(console, name, text):
    console.page.evaluate("""([name, text]) => {
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File([text], name));
        document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true, cancelable: true }));
    }""", [name, text])
    return console.dialog.get_by_role("button", name="Import")


def test_a_dropped_file_is_imported_and_its_rejected_records_are_listed(console, api, name):
    page = open_collection(console, api, name)
    rows = [f"{n},0{n},{n}" for n in range(1500)] + ["7,again,7", "1500,x,many"]
    start = drop(console, "parts.csv", "\n".join(["sku,zip,stock", *rows]))
    page.get_by_label("Take _id from").select_option("sku")
    page.get_by_label("sku", exact=True).select_option("string")
    expect(console.dialog).to_contain_text("zip stays text because of '00' on line 2.")
    console.check("import")
    console.allow(422)
    start.click()
    expect(page.get_by_role("status").filter(has_text="1,500 documents imported, 2 rejected.")).to_be_visible()
    expect(console.dialog.locator("tbody td")).to_contain_text(["1502", "Duplicate key", "1503", "column 'stock': 'many' is no int"])
    console.check("import-done")
    assert api("GET", f"/collections/{name}/1499?bare=true").items() >= {"sku": "1499", "zip": "01499", "stock": 1499}.items()


def test_a_cancelled_import_reports_exactly_what_it_wrote(console, api, name):
    page, held = open_collection(console, api, name), []
    start = drop(console, "a.ndjson", '{"a": 1}\n' * 100_000)
    expect(start).to_be_enabled()
    page.route("**/import?*", lambda route: held.append(route))
    start.click()
    # Playwright runs its handlers only during a call.
    wait_until(lambda: page.evaluate("true") and held, "the first part", 60)
    console.button("Cancel").click()
    held[0].continue_()
    expect(page.get_by_text("Cancelled before line 58,001. 58,000 documents imported.")).to_be_visible()
    page.unroute("**/import?*")
    assert api("POST", f"/collections/{name}/count", {})["count"] == 58_000


def export(console, kind):
    console.button("Export").click()
    console.dialog.get_by_role("button", name=kind, exact=True).click()
    with console.page.expect_download() as download:
        console.dialog.get_by_role("button", name="Export").click()
    expect(console.page.locator("dialog")).to_have_count(0)
    return download.value.path().read_bytes()


def test_exports_are_exact_and_hold_no_formula(console, node, api, name, tmp_path):
    given = [{"_id": "a", "n": 2**64 - 1, "text": "=1+1"}, {"_id": "b", "n": -5, "text": 'x,"y"\n', "@late": {"$oid": "mine"}}]
    api("POST", f"/collections/{name}/bulk", json.dumps(given).replace("$", r"\u0024"))
    documents = api("GET", f"/collections/{name}")["documents"]
    open_collection(console, api, name)
    for kind, file in ("JSON", tmp_path / "a.json"), ("NDJSON", tmp_path / "a.jsonl"):
        export_by_command(node, name, file)
        assert export(console, kind) == file.read_bytes()
        assert read(console, api, file.name, file.read_bytes(), whole=True) == (documents, [])
    table = export(console, "CSV")
    assert [[row[0], *row[3:]] for row in csv.reader(io.StringIO(table.decode("utf-8-sig"), newline=""))] == [
        ["_id", "n", "text", "' @late"], ["a", "18446744073709551615", "' =1+1", ""], ["b", "-5", 'x,"y"\n', r'{"\u0024oid":"mine"}']]
    assert read(console, api, "a.csv", table, whole=True) == (documents, [])


@pytest.mark.parametrize("failure", ["error", "cut"])
def test_an_export_that_fails_in_mid_stream_saves_no_file(console, api, name, failure):
    api("POST", f"/collections/{name}/bulk", [{"_id": f"{n:04}", "n": 2999 - n, "pad": "x" * 400} for n in range(3000 if failure == "error" else 1)])
    page, downloads = console.open(f"#/d/default/c/{name}/pipeline").page, []
    page.on("download", record := lambda download: downloads.append(download))
    page.get_by_label("Stages").fill('[{"$set": {"x": {"$divide": [1, "$n"]}}}]')
    console.button("Run").click()
    expect(console.button("0000")).to_be_visible()
    if failure == "cut":
        page.route("**/export?*", lambda route: route.fulfill(body='{"n": 1}\n', headers={"Content-Length": "100"}), times=1)
    console.allow(400)
    console.button("Export").click()
    console.dialog.get_by_role("button", name="Export").click()
    cause = "cannot divide by 0" if failure == "error" else "ended in the middle"
    expect(console.dialog.get_by_role("alert").filter(has_text="No file was saved.")).to_contain_text(cause)
    console.check("export")
    page.remove_listener("download", record)
    assert downloads == []
