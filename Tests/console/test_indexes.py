"""The Indexes tab and the plan diagram."""
import json
import random

import pytest
from browser_rig import MARKUP
from playwright.sync_api import expect


def indexes(api, collection):
    return {index["name"]: index for index in api("GET", f"/collections/{collection}/indexes")["indexes"]}


def row(console, text):
    return console.page.get_by_role("row").filter(has_text=text)


def create(console, kind, **values):
    console.button("Create index").click()
    console.button(kind).click()
    for label, value in values.items():
        console.dialog.get_by_label(label.replace("_", " "), exact=True).fill(value)


def submit(console):
    console.button("Create").click()
    expect(console.dialog).to_have_count(0)


def test_every_kind_of_index_is_created_from_the_form(console, api, name):
    api("POST", f"/collections/{name}", {"2": 1, "1": 2, "email": "a", "title": "mugs", "embedding": [1, 0, 0]})
    expect(console.open(f"#/d/default/c/{name}/indexes").page.get_by_text("No indexes")).to_be_visible()
    create(console, "Ordinary", Field_1="2", Partial_filter='{"n": {"$gt": 9007199254740993}}', Name=MARKUP)
    console.button("Add field").click()
    console.page.keyboard.type("1")
    console.dialog.get_by_label("Order of field 2").select_option("Descending")
    console.check("index-form")
    submit(console)
    create(console, "Unique", Field_1="email")
    console.dialog.get_by_label("Sparse").check()
    submit(console)
    create(console, "TTL", Time_field="seen", Expire_after="2")
    console.confirm("another name")
    expect(console.dialog.get_by_role("alert")).to_contain_text("Type the name of the collection")
    console.dialog.get_by_label("to confirm").fill(name)
    submit(console)
    create(console, "Text", Field_1="title", Weight_of_field_1="3", Language="german")
    submit(console)
    create(console, "Vector", Vector_field="embedding", Dimensions="3")
    console.dialog.get_by_label("Metric").select_option("l2")
    submit(console)

    expect(row(console, "ready")).to_have_count(5)
    made = indexes(api, name)
    assert (made[MARKUP]["keys"], made[MARKUP]["filters"]) == ([["2", 1], ["1", -1]], {"n": {"$gt": 9007199254740993}})
    assert made["email_1"]["unique"] and made["email_1"]["sparse"]
    assert made["seen_1"]["expire_after"] == 2 * 86400
    assert made["title_text"]["text"] == {"language": "german", "weights": {"title": 3}}
    assert made["embedding_vector"]["vector"].items() >= {"metric": "l2", "dimensions": 3}.items()
    expect(row(console, MARKUP)).to_contain_text('where {"n": {"$gt": 9007199254740993}}')
    console.check("indexes")


def test_use_and_failure_appear_and_a_drop_asks_for_the_name(console, api, name):
    api("POST", f"/collections/{name}/bulk", [{"n": 1}, {"n": 1}])
    api("POST", f"/collections/{name}/indexes", {"keys": {"m": 1}, "name": MARKUP})
    console.open(f"#/d/default/c/{name}/indexes")
    expect(row(console, MARKUP)).to_contain_text("unused")
    drop = console.button(f"Drop {MARKUP}")
    drop.focus()
    api("POST", f"/collections/{name}/query", {"filter": {"m": 1}, "hint": MARKUP})
    api("POST", f"/collections/{name}/indexes", {"keys": {"n": 1}, "unique": True, "wait": False})
    expect(row(console, "n_1")).to_contain_text("have the same value")
    expect(row(console, MARKUP)).not_to_contain_text("unused")
    expect(drop).to_be_focused()
    console.page.keyboard.press("Enter")
    expect(console.button("Drop index")).to_be_disabled()
    console.confirm(MARKUP)
    expect(row(console, MARKUP)).to_have_count(0)
    assert list(indexes(api, name)) == ["n_1"]


@pytest.fixture(scope="module")
def people(api):
    """Enough documents for the planner to prefer indexes, the vector index included."""
    rng = random.Random(1)
    api("POST", "/collections/people/bulk", [
        {"_id": f"p{n:05}", "city": MARKUP if n % 100 == 0 else f"c{n % 100}", "n": 2**53 + n, "age": n % 80,
         "bio": "red mug" if n % 2 else "blue cup", "vector": [rng.random() for _ in range(4)]} for n in range(12_000)])
    for index in [{"keys": {"city": 1}}, {"keys": {"n": 1}}, {"keys": ["bio"], "text": {}}, {"keys": ["vector"], "vector": {}}]:
        assert api("POST", "/collections/people/indexes", index)["state"] == "ready"


PLANS = {
    "scan": ('{"filter": {"age": 3}, "sort": {"bio": 1}, "limit": 7}', ["Collection scan", "Filter", "Sort", "Result"], "12,000"),
    "index": ('{"filter": {"n": 9007199254740993}}', ["Index scan", "Fetch", "Result"], '{"n": 9007199254740993}'),
    "union": (f'{{"filter": {{"$or": [{{"city": "{MARKUP}"}}, {{"n": 1}}]}}}}',
              ["Index scan", "Index scan", "Index union", "Fetch", "Result"], MARKUP),
    "keys": ('{"filter": {"_id": "p00001"}}', ["Key lookup", "Filter", "Result"], "Keys1"),
    "range": ('{"filter": {"_id": {"$gt": "p1", "$lte": "p2"}}}', ["Key range scan", "Filter", "Result"], '{"$gt": "p1", "$lte": "p2"}'),
    "exact": ('{"vector": [1, 0, 0, 1], "metric": "l2"}', ["Collection scan", "Exact search", "Result"], "has another metric"),
    "hybrid": ('{"text": "mug", "vector": [1, 0, 0, 1]}',
               ["Text index", "Fetch", "Rank", "Vector index", "Fetch", "Rank", "Fuse", "Result"], "Postings6,000"),
    "pipeline": ('{"pipeline": [{"$match": {"city": "c1"}}, {"$group": {"_id": "$age", "n": {"$sum": 1}}}]}',
                 ["Index scan", "Fetch", "$match", "$group", "Result"], "Documents examined120"),
}


@pytest.mark.parametrize("kind", PLANS)
def test_the_diagram_shows_the_stages_of_the_plan(console, people, kind):
    body, stages, text = PLANS[kind]
    expect(console.open("#/d/default/c/people/indexes").page.get_by_text("city_1")).to_be_visible()
    console.page.evaluate("""async (body) => {
        const [{ explain }, { parse }] = await Promise.all([import("./panels/plan.js"), import("./core/json.js")]);
        document.querySelector("main .card").replaceWith(await explain("default", "people", parse(body)));
    }""", body)
    expect(console.page.locator(".stage h3")).to_have_text(stages)
    expect(console.page.locator(".plan")).to_contain_text(text)
    if kind in ("scan", "union", "hybrid", "pipeline"):
        console.check(f"plan-{kind}")


def test_the_index_suggested_by_a_plan_is_created_and_the_query_explained_again(console, api, name):
    api("POST", f"/collections/{name}/bulk", [{MARKUP: n} for n in range(5000)])
    page = console.open(f"#/d/default/c/{name}/query").page
    page.get_by_label("Filter").fill(json.dumps({MARKUP: 7}))
    console.button("Explain").click()
    expect(page.locator(".plan")).to_contain_text("Documents examined5,000")
    expect(page.locator(".suggestion")).to_contain_text(MARKUP)
    console.check("plan-suggestion")
    console.button("Create index").click()
    expect(page.locator(".stage").first).to_contain_text(f"Index scan{MARKUP}_1")
    expect(page.locator(".plan")).to_contain_text("Documents examined1Documents returned1")
    expect(page.locator(".suggestion")).to_have_count(0)
    assert indexes(api, name)[f"{MARKUP}_1"]["uses"] == 1


def test_a_stale_suggestion_does_not_bring_a_dropped_collection_back(console, api, name):
    api("POST", f"/collections/{name}/bulk", [{"n": n} for n in range(500)])
    console.open(f"#/d/default/c/{name}/query").page.get_by_label("Filter").fill('{"n": 7}')
    console.button("Explain").click()
    expect(console.button("Create index")).to_be_visible()
    api("DELETE", f"/collections/{name}")
    console.allow(404)
    console.button("Create index").click()
    expect(console.page.locator(".toast.danger")).to_contain_text(name)
    assert name not in api("GET", "/collections")["collections"]
