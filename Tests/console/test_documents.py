"""Reading and changing documents: exact values, conflicts, large data and live changes."""
import json
import re
import struct

import msgpack
import pytest
from browser_rig import MARKUP, NODE_OPTIONS, Api, open_document, save
from playwright.sync_api import expect

from rig import wire
from rig.node import Node
from rig.scale import scaled

EXACT = ('"z":1,"10":"ten","2":"two","__proto__":{"x":1},"max":18446744073709551615,"min":-9223372036854775808,"one":1.0,'
         '"at":{"$date":"2026-01-01T00:00:00.123456789Z"},"bytes":{"$binary":"AAEC"},"nan":{"$double":"NaN"},"a.b":null')


def replace(editor, old, new):
    text = editor.input_value()
    assert old in text
    editor.fill(text.replace(old, new, 1))


def stored(api, collection, key):
    """The text of a document's own fields."""
    return api.text("GET", f"/collections/{collection}/{key}?bare=true").split('",', 3)[3][:-1]


@pytest.mark.parametrize("old, new", [('"z": 1', '"z": 9007199254740993'), ('"a.b": null', '"a.b": 2.0')], ids=["update", "replacement"])
def test_an_edit_changes_nothing_else(console, api, name, old, new):
    api("PUT", f"/collections/{name}/d", "{" + EXACT + "}")
    editor = open_document(console, name, "d")
    expect(console.page.get_by_role("cell", name="18446744073709551615")).to_be_attached()
    replace(editor, old, new)
    save(console)
    assert stored(api, name, "d") == EXACT.replace(old.replace(" ", ""), new.replace(" ", ""))


TYPED = ('"z":1,"price":{"$numberDecimal":"19.90"},"ref":{"$oid":"57e193d7a9cc81b4027498b5"},'
         '"rule":{"$regularExpression":{"pattern":"^a","options":"i"}},"a.b":null')
UUID = "c8edabc3-f738-4ca3-b68d-ab92a91478a3"


@pytest.mark.parametrize("key, shown, old, new", [
    ("7", "7", '"19.90"', '"20.00"'), (f'{{"$uuid":"{UUID}"}}', f'UUID("{UUID}")', '"a.b": null', '"a.b": 2')], ids=["update", "replacement"])
def test_typed_values_and_ids_are_shown_and_survive_an_edit(console, api, name, key, shown, old, new):
    api("POST", f"/collections/{name}", f'{{"_id":{key},{TYPED}}}')
    editor = open_document(console, name, shown)
    for text in ('NumberDecimal("19.90")', 'ObjectId("57e193d7a9cc81b4027498b5")'):
        expect(console.page.get_by_role("cell", name=text, exact=True)).to_be_attached()
    replace(editor, old, new)
    save(console)
    types = '"price":{"$type":"decimal"},"ref":{"$type":"objectId"},"rule":{"$type":"regex"}'
    found = api.text("POST", f"/collections/{name}/query", f'{{"filter":{{"_id":{key},{types}}}}}')
    assert TYPED.replace(old.replace(" ", ""), new.replace(" ", "")) in found


def test_an_edit_keeps_a_float32_that_json_cannot_express(console, node, name):
    with node.wire() as link:
        payload = {"collection": name, "data": {"_id": "d", "inner": {"single": 0.1, "list": [0.1, "old"], "gone": 1}}}
        link.raw(wire.frame(wire.CREATE, msgpack.packb(payload, use_single_float=True)))
        assert link.recv().type == wire.SUCCESS
        editor = open_document(console, name, "d")
        editor.fill(re.sub(r',\s*"gone": 1', "", editor.input_value().replace("old", "new")))
        save(console)
        link.send(wire.READ, {"collection": name, "key": "d"})
        document = link.exactly(wire.HEADER.unpack(link.exactly(wire.HEADER.size))[-1])
    single = b"\xca" + struct.pack(">f", 0.1)
    assert b"\x82\xa6single" + single + b"\xa4list\x92" + single + b"\xa3new" in document


def test_a_conflict_loses_neither_text(console, api, name):
    api("PUT", f"/collections/{name}/d", {"mine": 1, "theirs": 1, "both": 1})
    editor = open_document(console, name, "d")
    editor.fill('{"mine": 2, "theirs": 1, "both": 2}')
    api("PATCH", f"/collections/{name}/d", {"theirs": 3, "both": 3})
    console.allow(412, 404)
    console.button("Save").click()
    expect(console.dialog.locator("pre.code")).to_contain_text('"both": 3')
    expect(editor).to_have_value('{"mine": 2, "theirs": 1, "both": 2}')
    assert stored(api, name, "d") == '"mine":1,"theirs":3,"both":3'
    console.check("conflict")
    console.button("Merge my changes into theirs").click()
    expect(console.dialog).to_contain_text("You both changed both.")
    save(console)
    assert stored(api, name, "d") == '"mine":2,"theirs":3,"both":2'

    console.button("d").click()
    editor.fill('{"kept": true}')
    api("DELETE", f"/collections/{name}/d")
    console.button("Save").click()
    console.button("Insert it again").click()
    expect(console.page.get_by_role("columnheader", name="kept")).to_be_visible()


def test_markup_stays_text_from_insert_to_delete(console, api, name):
    key = f"../{MARKUP} ?#%+"
    api("PUT", f"/collections/{name}")
    page = console.open(f"#/d/default/c/{name}/documents").page
    console.button("Insert").click()
    page.get_by_label("Document", exact=True).fill(json.dumps({"_id": key, MARKUP[:28]: MARKUP}))
    page.once("dialog", lambda question: question.dismiss())
    page.keyboard.press("Escape")
    console.dialog.get_by_role("button", name="Insert").click()
    expect(page.get_by_role("columnheader", name=MARKUP[:28])).to_be_visible()
    expect(page.get_by_role("cell", name=MARKUP, exact=True)).to_be_visible()
    console.button(key).click()
    expect(console.dialog.get_by_role("heading")).to_have_text(f"Document {key}")
    expect(page.locator("b, img[src=x]")).to_have_count(0)
    console.button("Delete").click()
    console.confirm(key)
    expect(page.get_by_text("No documents")).to_be_visible()
    assert api("POST", f"/collections/{name}/count", {})["count"] == 0


def test_documents_of_five_megabytes_are_paged_and_edited(console, api, name):
    text = "large " * 850_000
    for key in "abcd":
        api("PUT", f"/collections/{name}/{key}", {"text": text, "n": 1})
    console.allow(413)
    editor = open_document(console, name, "a")
    expect(editor).to_have_value(re.compile("folded.*5,100,002 characters"))
    console.check("document")
    before = editor.input_value()
    replace(editor, "characters", "")
    console.button("Save").click()
    expect(console.dialog).to_contain_text("The placeholder in text was edited")
    editor.fill(before.replace('"n": 1', '"n": 2'))
    save(console)
    document = api("GET", f"/collections/{name}/a")["document"]
    assert (document["n"], document["text"] == text) == (2, True)
    console.button("Next page").click()
    expect(console.button("d")).to_be_visible()


def test_no_page_scans_a_large_collection_unasked(console, api, name):
    count = scaled(20_000, 1_000_000)
    for start in range(0, count, 20_000):
        lines = "\n".join(f'{{"_id":"{n:07}","n":{n}}}' for n in range(start, start + 20_000))
        api.text("POST", f"/collections/{name}/bulk", lines, "application/x-ndjson")

    def examined():
        return sum(each["documents_examined"] for each in api("GET", "/load")["collections"] if each["collection"] == name)

    page, requests = console.page, []
    page.on("request", record := lambda request: requests.append(request.url))
    tabs = {"query?filter=%7B%22n%22:-1%7D": "Projection", "pipeline": "Stages", "search": "Text search needs", "changes": "Live",
            "indexes": "Create index", "documents": "0000049"}
    for tab, text in tabs.items():
        expect(console.open(f"#/d/default/c/{name}/{tab}").page.get_by_role("main").get_by_text(text).first).to_be_visible()
    console.button("Next page").click()
    expect(console.button("0000099")).to_be_visible()
    console.open("#/collections")
    row = page.get_by_role("row", name=name)
    expect(row.get_by_role("cell").nth(1)).to_have_text(f"{count:,}")
    page.remove_listener("request", record)
    assert examined() <= 200
    assert [url for url in requests if url.endswith("/count") or "/databases/default/stats" in url and "scan=false" not in url] == []
    row.get_by_role("button", name="Measure").click()
    expect(row.get_by_role("button").first).to_have_text(re.compile(r"[\d.]+ MiB"))

    # The counter does see a scan that is asked for.
    before = examined()
    console.open(f"#/d/default/c/{name}/query").button("Run").click()
    expect(page.get_by_text("No documents match")).to_be_visible()
    assert examined() >= before + count


def test_counts_are_shown_unasked_and_an_estimate_is_marked(console, api):
    """The statistics of a database list 100 collections."""
    api("POST", "/databases", {"name": "counted"})
    names = [f"c{n:03}" for n in range(101)]
    api("POST", "/databases/counted/batch", {"operations": [
        {"op": "create", "collection": each, "data": {"_id": key}} for each in names for key in "ab"]})
    api("POST", "/databases/counted/collections/c000/indexes", {"keys": "_created_at", "expire_after": 3600})
    listed = {each["name"] for each in api("GET", "/databases/counted/stats?scan=false")["largest_collections"]}
    page = console.open("#/collections").page
    expect(page.get_by_text("101 collections · about 202 documents")).to_be_visible()
    for each in {"c000", "c001", *set(names) - listed}:
        cell = page.locator("tr", has_text=each).locator("td").nth(1)
        cell.scroll_into_view_if_needed()
        expect(cell).to_have_text("about 2" if each == "c000" else "2")
    console.open("#/d/counted/c/c000/documents").button("about 2 documents").click()
    expect(console.button("2 documents")).to_be_visible()
    console.open("#/d/counted/c/c001/documents").button("a").click()
    console.button("Delete").click()
    console.confirm("a")
    expect(console.button("1 document")).to_be_visible()
    api("DELETE", "/databases/counted")


def test_live_changes_miss_nothing_during_a_pause(console, api, name):
    api("PUT", f"/collections/{name}")
    page = console.open(f"#/d/default/c/{name}/changes").page
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    api("PUT", f"/collections/{name}/a", {"n": 2**63, "text": MARKUP})
    expect(page.locator("tbody tr")).to_contain_text([f'{{"n":9223372036854775808,"text":"{MARKUP}"}}'])
    console.button("Pause").click()
    api("PATCH", f"/collections/{name}/a", {"n": 2})
    api("DELETE", f"/collections/{name}/a")
    console.button("Resume").click()
    expect(page.locator("tbody .badge")).to_have_text(["delete", "update", "insert"])
    console.check("changes")
    api("POST", f"/collections/{name}/bulk", [{"n": n} for n in range(500)])
    expect(page.get_by_text("503 changes, the last 100 shown")).to_be_visible()


def test_live_changes_report_an_event_that_is_too_large_and_go_on(make_console, tmp_path):
    with Node(tmp_path / "node", *NODE_OPTIONS, "--max-frame", "64KiB") as node:
        api, console = Api(node), make_console(node)
        api("PUT", "/collections/c/large", {"a": "x" * 40_000})
        page = console.open("#/d/default/c/c/changes").page
        expect(page.get_by_text("Live", exact=True)).to_be_visible()
        api("PATCH", "/collections/c/large", {"b": "x" * 40_000})
        api("PUT", "/collections/c/small", {})
        expect(page.get_by_text("A change is missing")).to_be_visible()
        expect(page.locator("tbody .badge")).to_have_text(["insert"])
        page.goto("about:blank")


def test_json_is_parsed_and_written_without_loss(console):
    """The expected verdicts and values come from Python's parser."""
    valid = ["{" + EXACT + "}", "[]", '[[],{},"",-0.0,1E+400]', r'"\ud83d\ude00 \" \\ \/ \u0000"', ' {"a" : [1 , true]}\r\n']
    invalid = ["", "[1,]", "{a:1}", "01", "1.", "-", "[1 2]", '"\\x"', '"a\tb"', '{"a":1', "nul", "[] []", '{"a":1,}', '"\\']
    written = console.open().page.evaluate("""async (texts) => {
        const { parse, stringify, JsonError } = await import("./core/json.js");
        return texts.map((text) => {
            try { return stringify(parse(stringify(parse(text), "  "))); } catch (error) { return error instanceof JsonError; }
        });
    }""", valid + invalid + ['{"a":1,"a":2}', "[" * 100_000])

    def exact(text):
        return json.loads(text, parse_int=lambda digits: ("number", digits), parse_float=lambda digits: ("number", digits), object_pairs_hook=tuple)

    assert [exact(text) for text in written[:len(valid)]] == [exact(text) for text in valid]
    assert written[len(valid):] == [True] * (len(invalid) + 2)
    for text in invalid:
        with pytest.raises(json.JSONDecodeError):
            json.loads(text)
