"""A query, pipeline or search is kept in the URL, and a link fills in the form but runs nothing."""
from urllib.parse import parse_qs, urlencode

import pytest
from browser_rig import MARKUP, NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig.node import Node

ITEMS = "#/d/default/c/items"
#: The routes that read documents or change them.
WORK = ("/query", "/count", "/aggregate", "/explain", "_search", "/materialize", "/update", "/delete")


@pytest.fixture(scope="module", autouse=True)
def items(api):
    api("POST", "/collections/items/bulk", [{"_id": f"i{n:03}", "n": n, "text": f"word{n}", "vector": [1, n]} for n in range(120)])
    api("POST", "/collections/items/indexes", {"keys": {"text": "text"}})
    api("POST", "/collections/items/indexes", {"keys": "vector", "vector": {"metric": "l2"}})


def ids(page):
    return page.locator(".results tbody td:first-child")


def parameters(page):
    return {name: value for name, (value,) in parse_qs(page.evaluate("location.hash").partition("?")[2], keep_blank_values=True).items()}


def fill(page, **texts):
    for label, text in texts.items():
        page.get_by_label(label, exact=True).fill(text)


def expect_form(page, **texts):
    for label, text in texts.items():
        expect(page.get_by_label(label, exact=True)).to_have_value(text)


def record_work(page):
    sent = []
    page.on("request", lambda request: request.url.partition("?")[0].endswith(WORK) and sent.append(request.url))
    return sent


def test_a_query_survives_reload_back_and_forward(make_console, node):
    console = make_console(node).open("#/collections")
    page = console.open(f"{ITEMS}/query").page
    first = {"Filter": "{n: {$lt: 9},\n text: {$ne: 'a+b &c=?#%25 é😀'}} // note", "Sort": "{n: -1}", "Projection": "{n: 1}", "Limit": "2"}
    second = {"Filter": "{n: 50}", "Sort": "", "Projection": "", "Limit": ""}
    fill(page, **first)
    console.button("Run").click()
    expect(ids(page)).to_have_text(["i008", "i007"])
    assert parameters(page) == {label.lower(): text for label, text in first.items()}
    console.check("query-link")
    fill(page, **second)
    console.button("Run").click()
    console.button("Run").click()
    expect(ids(page)).to_have_text(["i050"])

    for move, form, found in (page.reload, second, ["i050"]), (page.go_back, first, ["i008", "i007"]), (page.go_forward, second, ["i050"]):
        move()
        expect_form(page, **form)
        expect(ids(page)).to_have_text(found)
    page.go_back()
    page.go_back()
    expect(page.get_by_role("heading", name="Collections", level=1)).to_be_visible()


def test_a_link_takes_nothing_from_a_draft_and_a_draft_enters_the_url(make_console, node):
    console = make_console(node)
    page = console.open(f"{ITEMS}/query").page
    fill(page, Filter="{n: 1}", Sort="{n: 1}")
    page.get_by_role("link", name="Indexes").click()
    expect(console.button("Create index")).to_be_visible()
    page.get_by_role("link", name="Query", exact=True).click()
    expect_form(page, Filter="{n: 1}", Sort="{n: 1}")
    assert parameters(page) == {"filter": "{n: 1}", "sort": "{n: 1}"}
    console.open(f'{ITEMS}/query?filter={{"n":2}}')
    expect_form(page, Filter='{"n":2}', Sort="")


def test_a_limit_spans_pages_and_applies_to_the_export(console, tmp_path):
    page = console.open(f"{ITEMS}/query?limit=52").page
    expect_form(page, Limit="52")
    console.button("Run").click()
    console.button("Next page").click()
    expect(ids(page)).to_have_text(["i050", "i051"])
    expect(console.button("Next page")).to_be_disabled()
    expect(page.get_by_text("More match beyond the limit")).to_be_visible()
    console.button("Export").click()
    with page.expect_download() as download:
        console.dialog.get_by_role("button", name="Export").click()
    download.value.save_as(tmp_path / "items")
    assert len((tmp_path / "items").read_text().splitlines()) == 52
    fill(page, Filter="{n: {$lt: 2}}", Limit="2")
    console.button("Run").click()
    expect(ids(page)).to_have_text(["i000", "i001"])
    expect(page.get_by_text("More match beyond the limit")).to_have_count(0)
    fill(page, Limit="0")
    console.button("Run").click()
    expect(page.get_by_text("The limit must be a whole number")).to_be_visible()


def test_a_pipeline_and_a_search_are_restored_in_another_tab_without_running(make_console, node):
    author, reader = make_console(node), make_console(node)
    sent = record_work(reader.page)
    stages = "[\n  {$match: {n: 3}}\n]"
    fill(author.open(f"{ITEMS}/pipeline").page, Stages=stages)
    author.button("Run").click()
    expect(ids(author.page)).to_have_text(["i003"])
    reader.page.goto(author.page.url)
    expect_form(reader.page, Stages=stages)

    author.open(f"{ITEMS}/search").button("Hybrid").click()
    form = {"Text": "word7", "Vector": "i007", "Filter": "{n: {$gt: 5}}"}
    fill(author.page, **form)
    author.page.get_by_label("Limit").select_option("25")
    author.button("Search").click()
    expect(author.page.locator(".hits li")).to_have_count(25)
    author.page.reload()
    expect(author.page.locator(".hits li").first).to_contain_text("i007")
    reader.page.goto(author.page.url)
    reader.page.reload()
    expect_form(reader.page, **form, Field="vector", Metric="l2", Limit="25")
    expect(reader.button("Hybrid")).to_have_attribute("aria-pressed", "true")
    assert sent == []
    reader.button("Search").click()
    expect(reader.page.locator(".hits li")).to_have_count(25)
    assert any("hybrid_search" in url for url in sent)


@pytest.mark.parametrize("stage", ['{"$out": "written"}', '{"$merge": {"into": "written"}}'], ids=["out", "merge"])
def test_no_link_run_or_reload_writes(make_console, node, api, stage):
    console = make_console(node)
    console.allow(400)
    page, sent = console.page, record_work(console.page)
    console.open(f"{ITEMS}/query?" + urlencode({"filter": "{}", "run": "1", "action": "delete", "update": "{n: 0}"}))
    expect(page.get_by_text("unknown parameter “action”")).to_be_visible()
    console.open(f"{ITEMS}/pipeline?" + urlencode({"stages": f"[{stage}]"}))
    expect_form(page, Stages=f"[{stage}]")
    assert sent == []
    for act in console.button("Run").click, page.reload, console.button("Explain").click:
        with page.expect_response(lambda response: response.url.partition("?")[0].endswith(WORK)):
            act()
    assert "written" not in api("GET", "/collections")["collections"]
    assert api("POST", "/collections/items/count", {})["count"] == 120


@pytest.mark.parametrize("route, message", [
    ("query?filter=%7B%22n%22%3A1%7", "malformed % escape"),
    ("query?filter=%ff", "malformed % escape"),
    ("query?sort=%7Bn", "Line 1, column 3: expected a colon"),
    ("query?filter={}&filter={n:1}", "“filter” more than once"),
    ("query?" + urlencode({MARKUP[:28]: "1", "filter": f"{{a: '{MARKUP}'}}"}), f"unknown parameter “{MARKUP[:28]}”"),
    ("query?__proto__=1", "unknown parameter “__proto__”"),
    ("query?filter=" + "x" * 500_000, "its query has 500,007 characters, and the limit is 65,536"),
    ("pipeline?stages=" + "[" * 1000, "nested more than 200 deep"),
    ("search?mode=psychic", "mode “psychic” is ignored: it must be one of text, vector, hybrid"),
], ids=["cut", "bytes", "syntax", "twice", "markup", "prototype", "huge", "deep", "choice"])
def test_a_malformed_link_is_explained(console, route, message):
    page = console.open(f"{ITEMS}/{route}").page
    expect(page.get_by_role("main")).to_contain_text(message)
    expect(page.locator("b, img[src=x]")).to_have_count(0)
    console.check("link-problem")


def test_a_query_too_long_for_a_url_still_runs(console):
    page = console.open(f"{ITEMS}/query?filter=").page
    fill(page, Filter=f"{{n: 4, text: {{$ne: '{'x' * 70_000}'}}}}")
    console.button("Run").click()
    expect(ids(page)).to_have_text(["i004"])
    expect(page.get_by_text("This query is not kept in the URL")).to_be_visible()
    assert parameters(page) == {}


def test_a_link_survives_the_login_and_has_no_credentials(make_console, tmp_path):
    with Node(tmp_path / "node", *NODE_OPTIONS) as node:
        Api(node)("PUT", "/collections/items/a", {"n": 1})
        Api(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})
        console, route = make_console(node), f"{ITEMS}/query?" + urlencode({"filter": "{n: 1}", "limit": "3"})
        console.allow(401)
        page = console.open(route).log_in("root", "secret").page
        expect_form(page, Filter="{n: 1}", Limit="3")
        console.button("Run").click()
        expect(ids(page)).to_have_text(["a"])
        assert page.evaluate("location.href") == f"{console.origin}/console/{route}"
