"""One node and one set of samples for all tests, and the matrix at the end of the run."""
import os
import re

import pytest
from browser_rig import Console as Tab
from browser_rig import launch
from cells import Cell, render
from console import Console
from playwright.sync_api import sync_playwright
from samples import generate
from store import Store

from rig.node import Node

SEED = int(os.environ.get("NEXA_TEST_SEED", "1"))
CELLS: list[Cell] = []


def pytest_terminal_summary(terminalreporter):
    terminalreporter.section(f"round trips with NEXA_TEST_SEED={SEED}")
    for line in render(CELLS):
        terminalreporter.write_line(line)


@pytest.fixture(scope="session")
def make_store(tmp_path_factory):
    """`make_store(name)` is a new database with all samples, or with those of some types."""
    samples = generate(SEED)
    with Node(tmp_path_factory.mktemp("roundtrip") / "node", "--http-port", "0", "--durability", "os") as node:
        yield lambda name, *types: Store(node, re.sub(r"\W", "_", name), [each for each in samples if not types or each.type in types])
        assert node.alive, node.output()[-3000:]


@pytest.fixture
def store(make_store, request):
    return make_store(request.node.name)


@pytest.fixture(scope="session")
def browser():
    with sync_playwright() as playwright:
        yield launch(playwright)


@pytest.fixture
def console(browser, store):
    tab = Tab(browser, store.node)
    tab.allow(400, 404, 409, 422)
    yield Console(tab, store)
    tab.close()


@pytest.fixture
def matrix():
    """The cells that the run prints."""
    return CELLS
