#!/usr/bin/env python3
"""Makes docs/using/console.png: .venv-e2e/bin/python Tests/console/screenshot.py

It needs a built nexadb and `Tests/scripts/setup.sh browser`. The picture shows the fonts of Debian's packages
fonts-inter and fonts-jetbrains-mono if they are installed.
"""
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "e2e"))
from browser_rig import Console, launch  # noqa: E402
from playwright.sync_api import sync_playwright  # noqa: E402

from rig.node import ROOT, Node  # noqa: E402

PICTURE = ROOT / "docs/using/console.png"
BYTES_MAX = 150_000


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, Node(Path(directory) / "node", "--http-port", "0") as node, sync_playwright() as playwright:
        console = Console(launch(playwright), node, viewport={"width": 1360, "height": 900})
        page = console.open().page
        console.button("Load sample data").click()
        page.get_by_role("link", name="Query", exact=True).click()
        page.get_by_label("Filter").fill('{"category": "camping", "price": {"$lt": 95}}')
        page.get_by_label("Sort").fill('{"price": -1}')
        page.get_by_label("Projection").fill('{"name": 1, "price": 1, "tags": 1, "description": 1}')
        console.button("Run").click()
        page.locator(".results td").first.wait_for()
        console.button("Explain").click()
        page.get_by_text("Documents examined").wait_for()
        page.get_by_role("heading", level=1).click(position={"x": 120, "y": 10})
        page.screenshot(path=PICTURE)
        console.close()
    assert PICTURE.stat().st_size <= BYTES_MAX, PICTURE.stat().st_size


if __name__ == "__main__":
    main()
