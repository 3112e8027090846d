"""Fixtures of the browser tests. Any console error or foreign request fails the test."""
import re

import pytest
from browser_rig import NODE_OPTIONS, Api, Console, launch
from playwright.sync_api import sync_playwright

from rig.node import Node


@pytest.fixture(scope="session")
def browser():
    with sync_playwright() as playwright:
        yield launch(playwright)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One node without users for the tests of a module, which use collections of their own."""
    with Node(tmp_path_factory.mktemp("module") / "node", *NODE_OPTIONS) as one:
        yield one
        assert one.alive, one.output()[-3000:]


@pytest.fixture(scope="module")
def api(node):
    return Api(node)


@pytest.fixture(scope="module")
def module_console(browser, node):
    tab = Console(browser, node)
    yield tab
    tab.close()


@pytest.fixture
def console(module_console):
    """A tab on `node`. The tests of a module share it, because loading a tab costs most of a test."""
    yield module_console
    if module_console.page.url != "about:blank":
        module_console.page.evaluate("""() => {
            for (const dialog of document.querySelectorAll("dialog")) dialog.close();
            for (const toast of document.querySelectorAll(".toast")) toast.remove();
            return new Promise((resolve) => {
                addEventListener("hashchange", () => resolve(), { once: true });
                location.hash = `#/between-tests-${performance.now()}`;
            });
        }""")
    problems, module_console.problems, module_console.allowed = module_console.problems, [], set()
    assert problems == []


@pytest.fixture
def make_console(browser):
    """`make_console(node, **options of the browser context)` is a new tab with its own storage."""
    made = []

    def make(node, **options):
        made.append(Console(browser, node, **options))
        return made[-1]

    yield make
    for tab in made:
        tab.close()


@pytest.fixture
def name(request):
    """A collection name of the test's own."""
    return re.sub(r"[^A-Za-z0-9]", "_", request.node.name.removeprefix("test_"))[:100]
