"""Typed values are shown in the shell's syntax, and what is shown means the same value anywhere."""
import re

import pytest
from browser_rig import NODE_OPTIONS, Api, open_document, save
from playwright.sync_api import expect

from rig.node import Node, tool
from rig.terminal import Terminal

OID, UUID = "57e193d7a9cc81b4027498b5", "c8edabc3-f738-4ca3-b68d-ab92a91478a3"
AT = "2026-11-22T14:22:46.123456789Z"
#: By field: a value in Extended JSON, and its text.
TYPED = {
    "oid": ({"$oid": OID}, f'ObjectId("{OID}")'),
    "at": ({"$date": AT}, f'ISODate("{AT}")'),
    "uuid": ({"$uuid": UUID}, f'UUID("{UUID}")'),
    "price": ({"$numberDecimal": "19.90"}, 'NumberDecimal("19.90")'),
    "rule": ({"$regularExpression": {"pattern": '^"\\d/', "options": "im"}}, r'RegExp("^\"\\d/", "im")'),
}
VALUES = {field: value for field, (value, _) in TYPED.items()}
OID_TEXT, AT_TEXT = TYPED["oid"][1], TYPED["at"][1]


def insert(api, collection, *documents):
    for document in documents:
        api("POST", f"/collections/{collection}", document)


def count_in_shell(node, collection, condition):
    done = tool("shell", "--port", str(node.port), "-e", f"db.{collection}.count({condition})")
    assert done.returncode == 0, done.stderr
    return int(done.stdout)


def test_a_cell_finds_its_value_in_a_filter_and_in_the_shell(console, node, api, name):
    """The second document has the texts of the first as strings."""
    insert(api, name, {"_id": "a", **VALUES, "n": 7, "yes": True, "nested": [{"at": VALUES["at"]}], "spaced": 1},
           {"_id": "b", **{field: text for field, (_, text) in TYPED.items()}, "n": "7", "yes": "true", "nested": "[]", "spaced": " x\n"})
    page = console.open(f"#/d/default/c/{name}/documents").page
    fields, rows = [*TYPED, "n", "yes", "nested", "spaced"], page.locator(".results tbody tr")
    expect(rows).to_have_count(2)
    shown = {key: dict(zip(fields, row.locator("td").all_inner_texts()[1:], strict=False)) for key, row in zip("ab", rows.all(), strict=True)}
    assert list(shown["a"].values()) == [*(text for _, text in TYPED.values()), "7", "true", f'[{{"at":{AT_TEXT}}}]', "1"]
    assert [shown["b"][field] for field in ("oid", "n", "spaced")] == [f'"ObjectId(\\"{OID}\\")"', '"7"', '" x\\n"']
    console.check("typed-table")
    console.open(f"#/d/default/c/{name}/query")
    for key, cells in shown.items():
        condition = "{" + ", ".join(f"{field}: {{$eq: {text}}}" for field, text in cells.items()) + "}"
        page.get_by_label("Filter").fill(condition)
        console.button("Run").click()
        expect(page.locator(".results tbody td:first-child")).to_have_text([key])
        assert count_in_shell(node, name, condition) == 1


def test_the_constructors_are_those_that_the_shell_prints(console, node, api, name):
    insert(api, name, {"_id": "d", **VALUES})
    terminal = Terminal(node.port, term="dumb")
    try:
        terminal.read_until("default> ", 60)
        printed = terminal.run(f"db.{name}.findOne()", "default> ", 60)
    finally:
        terminal.child.close(force=True)
    calls = re.findall(r'"\w+": [A-Z]\w+\(".*"\)', printed)
    assert len(calls) == len(TYPED)
    text = open_document(console, name, "d").input_value()
    assert [call for call in calls if call not in text] == []


def test_the_editor_a_conflict_and_the_clipboard_show_constructors(console, node, api, name):
    insert(api, name, {"_id": VALUES["oid"], **VALUES, "text": OID_TEXT, "n": 1})
    editor = open_document(console, name, OID_TEXT)
    expect(console.dialog.get_by_role("heading")).to_have_text(f"Document {OID_TEXT}")
    lines = [f'  "{field}": {text},' for field, (_, text) in TYPED.items()]
    expect(editor).to_have_value("\n".join(["{", *lines, f'  "text": "ObjectId(\\"{OID}\\")",', '  "n": 1', "}"]))
    console.check("typed-editor")
    console.context.grant_permissions(["clipboard-read", "clipboard-write"])
    for label, part in ("Copy the stored document", f'"at": {AT_TEXT}'), ("Copy as JSON", f'"at": {{"$date": "{AT}"}}'):
        console.button(label).click()
        node.wait_until(lambda part=part: part in console.page.evaluate("navigator.clipboard.readText()"), label)

    path = f"/collections/{name}/{OID}?id_type=objectId&bare=true"
    before = api("GET", path)
    save(console)
    assert api("GET", path) == before

    console.button(OID_TEXT).click()
    editor.fill(editor.input_value().replace('"n": 1', '"n": 2'))
    api("PATCH", path.removesuffix("&bare=true"), {"seen": {"$date": "2027-01-01T00:00:00Z"}})
    console.allow(412)
    console.button("Save").click()
    expect(console.dialog.locator("pre.code")).to_contain_text('"seen": ISODate("2027-01-01T00:00:00Z")')
    console.button("Merge my changes into theirs").click()
    expect(editor).to_have_value(re.compile(r'"seen": ISODate\('))
    save(console)
    after = api("GET", path)
    assert {field: after[field] for field in [*VALUES, "text", "n"]} == {**VALUES, "text": OID_TEXT, "n": 2}


def test_an_object_that_only_looks_typed_is_no_constructor(console, api, name):
    api("PUT", f"/collections/{name}/d", f'{{"fake": {{"\\u0024oid": "{OID}"}}}}')
    expect(open_document(console, name, "d")).to_have_value(f'{{"fake": {{"\\u0024oid": "{OID}"}}}}')


@pytest.mark.parametrize("typed, text", [(7, "7"), (VALUES["oid"], OID_TEXT), (VALUES["at"], AT_TEXT)], ids=["integer", "oid", "date"])
def test_an_id_opens_the_document_that_shows_it(console, api, name, typed, text):
    insert(api, name, {"_id": typed, "kind": "typed"}, {"_id": text, "kind": "string"})
    page = console.open(f"#/d/default/c/{name}/documents").page
    for kind in "typed", "string":
        page.get_by_label("Open by _id").fill(page.get_by_role("row").filter(has_text=kind).get_by_role("button").inner_text())
        page.keyboard.press("Enter")
        expect(page.get_by_label("Document", exact=True)).to_have_value(f'{{"kind": "{kind}"}}')
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)


def test_changes_rows_and_plans_show_constructors(console, api, name):
    api("POST", f"/collections/{name}/indexes", {"keys": "at"})
    page = console.open(f"#/d/default/c/{name}/changes").page
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    insert(api, name, {"_id": VALUES["oid"], "at": VALUES["at"]})
    expect(page.locator("tbody td").last).to_have_text(f'{{"at":{AT_TEXT}}}')
    expect(console.button(OID_TEXT)).to_be_visible()

    console.open(f"#/d/default/c/{name}/pipeline").page.get_by_label("Stages").fill("[{$group: {_id: '$at', ids: {$push: '$_id'}}}]")
    console.button("Run").click()
    console.button(AT_TEXT).click()
    expect(console.dialog.locator("pre")).to_contain_text(f'"ids": [{OID_TEXT}]')
    page.keyboard.press("Escape")

    console.open(f"#/d/default/c/{name}/query")
    for field, text in ("at", AT_TEXT), ("_id", OID_TEXT), ("_id", "9007199254740993"):
        page.get_by_label("Filter").fill(f"{{{field}: {{$gt: {text}}}}}")
        console.button("Explain").click()
        expect(page.locator(".stage code").first).to_contain_text(text)


def test_a_slow_query_shows_its_values_as_constructors(make_console, tmp_path):
    with Node(tmp_path / "node", *NODE_OPTIONS, "--slow-query-threshold", "1ms", "--slow-query-values") as node:
        api = Api(node)
        api("POST", "/collections/c/bulk", [{"n": n} for n in range(20_000)])

        def is_logged():
            api("POST", "/collections/c/count", {"filter": {"n": {"$in": [VALUES["oid"], VALUES["at"]]}}})
            return any(each["type"] == "COUNT" for each in api("GET", "/slow-queries")["queries"])

        node.wait_until(is_logged, "a slow count")
        console = make_console(node).open("#/slow?view=recent")
        console.page.get_by_role("row").filter(has_text="COUNT").first.get_by_role("button", name="Details").click()
        expect(console.dialog.locator("pre")).to_contain_text(f"[{OID_TEXT}, {AT_TEXT}]")
