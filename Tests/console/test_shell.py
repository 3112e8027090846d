"""The frame of the console: routes, themes, the keyboard and a node that goes away."""
from browser_rig import ASSETS
from playwright.sync_api import expect


def test_the_files_fit_the_size_limit():
    assert sum(path.stat().st_size for path in ASSETS.rglob("*") if path.is_file()) <= 400_000


def test_an_unknown_route_or_collection_is_reported(console):
    expect(console.open("#/nowhere").page.get_by_text("This page does not exist")).to_be_visible()
    console.check("not-found")
    expect(console.open("#/d/default/c/%3Cb%3E%ff/documents").page.get_by_text("There is no collection")).to_be_visible()
