"""A first visit: sample data on an empty node, then queries, pipelines and searches on it."""
import re
from collections import Counter

import pytest
from browser_rig import MARKUP
from playwright.sync_api import expect

PRODUCTS = "#/d/sample/c/products"


@pytest.fixture(scope="module", autouse=True)
def sample(module_console):
    page = module_console.open().page
    expect(page.get_by_text("This node is empty")).to_be_visible()
    module_console.check("welcome")
    module_console.button("Load sample data").click()
    expect(module_console.button("p001")).to_be_visible()


def everything(api, collection):
    return api("GET", f"/databases/sample/collections/{collection}?limit=10000")["documents"]


def column(page, number):
    return page.locator(f".results tbody td:nth-child({number})")


def test_documents_are_paged_as_a_table_and_as_json(console):
    page = console.open(f"{PRODUCTS}/documents").page
    expect(column(page, 1)).to_have_text([f"p{n:03}" for n in range(1, 51)])
    console.check("documents")
    console.button("Next page").click()
    expect(page.get_by_text("51–100")).to_be_visible()
    console.button("JSON").click()
    expect(page.locator(".json-row").first).to_contain_text('"_id": "p051"')
    console.button("Table").click()
    console.button("Previous page").click()
    expect(column(page, 1).first).to_have_text("p001")


def test_a_filter_is_completed_run_and_explained(console, api):
    page = console.open(f"{PRODUCTS}/query").page
    editor = page.get_by_label("Filter")
    editor.press_sequentially("{pri")
    expect(page.get_by_role("option")).to_have_text(["price"])
    editor.press("Tab")
    editor.press_sequentially('{"$l')
    expect(page.get_by_role("option")).to_have_text(["$lt", "$lte"])
    editor.press("ArrowDown")
    editor.press("Enter")
    editor.press_sequentially("20}}")
    expect(editor).to_have_value('{"price": {"$lte": 20}}')
    page.get_by_label("Sort").fill('{"stock": -1, "_id": 1}')
    page.get_by_label("Projection").fill('{"stock": 1}')
    editor.press("Enter")
    cheap = sorted((each for each in everything(api, "products") if each["price"] <= 20), key=lambda each: -each["stock"])
    assert cheap
    expect(column(page, 1)).to_have_text([each["_id"] for each in cheap])
    expect(page.locator(".results th")).to_have_text(["_id", "stock"])
    console.button("Count").click()
    expect(console.button(f"{len(cheap)} documents")).to_be_visible()
    console.button("Explain").click()
    expect(page.get_by_text("Collection scan")).to_be_visible()
    console.check("query")


def test_errors_name_their_position_or_their_cause(console):
    page = console.open(f"{PRODUCTS}/query").page
    editor = page.get_by_label("Filter")
    editor.fill('{"a": 1,\n "b" 2}')
    console.button("Run").click()
    expect(page.get_by_text("Line 2, column 6: expected a colon")).to_be_visible()
    assert editor.evaluate("area => area.selectionStart") == 14
    console.allow(400)
    editor.fill('{"a": {"$nope": 1}}')
    console.button("Run").click()
    expect(page.get_by_text("operator '$nope' at 'a' is not known")).to_be_visible()
    console.check("query-error")


def test_a_pipeline_is_completed_and_run(console, api):
    page = console.open("#/d/sample/c/orders/pipeline").page
    editor = page.get_by_label("Stages")
    editor.fill('[{"$gr')
    expect(page.get_by_role("option")).to_have_text(["$group"])
    editor.fill('[{"$group": {"_id": "$address.c')
    expect(page.get_by_role("option")).to_have_text(["$address.city", "$address.country"])
    console.check("completion")
    editor.fill('[\n  {"$group": {"_id": "$status", "n": {"$sum": 1}}},\n  {"$sort": {"_id": 1}}\n]')
    editor.press("Control+Enter")
    counts = sorted(Counter(order["status"] for order in everything(api, "orders")).items())
    expect(page.locator(".results td")).to_have_text([str(value) for row in counts for value in row])
    editor.fill('[{"$project": {"total": 1}}]')
    editor.press("Control+Enter")
    expect(page.get_by_text("Only the first 1000 rows were read")).to_be_visible()


def test_text_vector_and_hybrid_search(console):
    page = console.open(f"{PRODUCTS}/search").page
    page.get_by_role("searchbox").fill("alpine wool boots")
    console.button("Search").click()
    first = page.locator(".hits li").first
    expect(first.locator("p", has_text="name").locator("mark")).to_have_text(["Alpine", "wool", "boots"])
    first.get_by_role("button", name="Similar").click()
    expect(page.locator(".hits mark")).to_have_count(0)
    expect(first).to_contain_text(re.compile("Alpine .* boots"))
    console.button("Hybrid").click()
    console.button("Search").click()
    expect(first).to_contain_text(re.compile("text rank 1.*vector rank 1"))
    console.check("search")


def test_highlights_count_code_points_and_stay_text(console, api):
    api("PUT", "/collections/posts/p", {"body": f"😀😀 {MARKUP} foxes"})
    page = console.open("#/d/default/c/posts/search").page
    expect(page.get_by_text("Text search needs a text index")).to_be_visible()
    api("POST", "/collections/posts/indexes", {"keys": {"body": "text"}})
    page.get_by_role("searchbox").fill("fox")
    console.button("Search").click()
    expect(page.locator(".hits mark")).to_have_text(["foxes"])
    expect(page.locator(".hits")).to_contain_text(MARKUP)


def test_databases_and_collections_are_created_and_dropped_by_name(console, api):
    page = console.open("#/collections").page
    console.allow(400)
    console.button("New database").click()
    console.dialog.get_by_label("Name").fill(MARKUP)
    console.button("Create").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("A database name must be")
    console.dialog.get_by_label("Name").fill("shop")
    console.button("Create").click()
    expect(page.get_by_role("heading", name="shop")).to_be_visible()
    console.check("collections")
    console.button("New collection").click()
    console.dialog.get_by_label("Name").fill("carts")
    console.dialog.get_by_label("Database").select_option("shop")
    console.button("Create").click()
    expect(page.get_by_text("No documents")).to_be_visible()
    console.open("#/collections").button("Drop collection carts").click()
    console.confirm("cart")
    expect(console.button("Drop")).to_be_disabled()
    assert api("GET", "/databases/shop/collections")["collections"] == ["carts"]
    console.confirm("carts")
    expect(page.get_by_role("link", name="carts")).to_have_count(0)
    assert api("GET", "/databases/shop/collections")["collections"] == []
    console.button("Drop database shop").click()
    console.confirm("shop")
    expect(page.get_by_role("heading", name="shop")).to_have_count(0)
    assert "shop" not in api("GET", "/databases")["databases"]
