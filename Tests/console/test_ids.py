"""Documents whose ids are not strings, each beside a string with the same text."""
import json

import pytest
from playwright.sync_api import expect

OID, UUID = "57e193d7a9cc81b4027498b5", "c8edabc3-f738-4ca3-b68d-ab92a91478a3"
IDS = {"0": 0, "18446744073709551615": 2**64 - 1, UUID: {"$uuid": UUID}, OID: {"$oid": OID}}
#: The ids that a URL spells as JSON, by that text, with the name of their type.
JSON_IDS = {
    "1.5": "double",
    '{"$numberDecimal":"0.1"}': "decimal",
    '{"b":"a+b&c","a":{"$oid":"' + OID + '"}}': "object",
    '{"$binary":"+/8="}': "binary",
    "false": "boolean",
    '{"$date":"2026-11-22T14:22:46Z"}': "date",
}
#: How the ids above are shown, if not as their text.
SHOWN = {
    UUID: f'UUID("{UUID}")', OID: f'ObjectId("{OID}")', '{"$numberDecimal":"0.1"}': 'NumberDecimal("0.1")',
    '{"b":"a+b&c","a":{"$oid":"' + OID + '"}}': f'{{"b":"a+b&c","a":ObjectId("{OID}")}}',
    '{"$date":"2026-11-22T14:22:46Z"}': 'ISODate("2026-11-22T14:22:46Z")',
}


def insert(api, collection, documents):
    for document in documents:
        api("POST", f"/collections/{collection}", document)


def stored(api, collection):
    documents = api("POST", f"/collections/{collection}/query", {"sort": {"name": 1}})["documents"]
    return [(each["_id"], each["name"]) for each in documents]


@pytest.mark.parametrize("text", [*IDS, *JSON_IDS])
def test_a_document_is_opened_saved_and_deleted_by_its_own_id(console, api, name, text):
    typed = IDS[text] if text in IDS else json.loads(text)
    insert(api, name, [{"_id": text, "name": "twin"}, {"_id": typed, "name": "typed"}])
    page = console.open(f"#/d/default/c/{name}/documents").page
    page.get_by_role("row").filter(has_text="typed").get_by_role("button").click()
    expect(console.dialog).to_contain_text(f"Type of _id {JSON_IDS.get(text, '')}")
    page.get_by_label("Document", exact=True).fill('{"name": "saved"}')
    console.button("Save").click()
    expect(page.get_by_role("cell", name="saved")).to_be_visible()
    assert stored(api, name) == [(typed, "saved"), (text, "twin")]
    page.get_by_role("row").filter(has_text="saved").get_by_role("button").click()
    console.button("Delete").click()
    console.confirm(SHOWN.get(text, text))
    expect(page.get_by_role("cell", name="saved")).to_have_count(0)
    assert stored(api, name) == [(text, "twin")]


def test_ids_of_all_types_are_paged_looked_up_and_inserted(console, api, name):
    insert(api, name, [{"_id": each, "name": "stored"} for each in [*range(1, 50), *IDS.values()]])
    page = console.open(f"#/d/default/c/{name}/documents").page
    console.button("Next page").click()
    expect(page.locator("tbody tr td:first-child")).to_contain_text(list(IDS)[1:])
    for text in IDS:
        page.get_by_label("Open by _id").fill(text)
        page.keyboard.press("Enter")
        expect(console.dialog.get_by_role("heading")).to_have_text(f"Document {SHOWN.get(text, text)}")
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)
    console.button("Insert").click()
    page.get_by_label("Document", exact=True).fill('{"_id": 9007199254740993}')
    console.dialog.get_by_role("button", name="Insert").click()
    expect(page.get_by_text("Inserted 9007199254740993")).to_be_visible()


def test_an_id_is_listed_and_looked_up_as_json(console, api, name):
    insert(api, name, [{"_id": json.loads(text)} for text in JSON_IDS])
    page = console.open(f"#/d/default/c/{name}/documents").page
    for text in JSON_IDS:
        expect(page.locator("tbody tr td:first-child").filter(has_text=SHOWN.get(text, text))).to_have_count(1)
        page.get_by_label("Open by _id").fill(text)
        page.keyboard.press("Enter")
        expect(console.dialog.get_by_role("heading")).to_have_text(f"Document {SHOWN.get(text, text)}")
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)


def test_a_hit_and_a_change_lead_to_their_own_document(console, api, name):
    insert(api, name, [{"_id": 7, "vector": [1, 0]}, {"_id": "7", "vector": [0, 1]}])
    api("POST", f"/collections/{name}/indexes", {"keys": "vector", "vector": {}})
    page = console.open(f"#/d/default/c/{name}/search").page
    page.get_by_placeholder("the _id of a document").fill('"7"')
    console.button("Search").click()
    console.button("7").click()
    expect(console.dialog).to_contain_text("integer")
    page.keyboard.press("Escape")
    with page.expect_request("**/vector_search*") as sent:
        console.button("Similar").click()
    assert sent.value.post_data_json["like"] == 7

    console.open(f"#/d/default/c/{name}/changes")
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    insert(api, name, [{"_id": IDS[OID]}])
    console.button(SHOWN[OID]).click()
    expect(console.dialog).to_contain_text("objectId")
