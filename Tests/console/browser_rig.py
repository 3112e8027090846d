"""Drives the console in Debian's Chromium, and calls the same node's HTTP API beside it.

NEXA_CONSOLE_ASSETS=1 serves the console's files from the working tree instead of the binary, so
an edit needs no build. NEXA_CONSOLE_SCREENSHOTS=DIRECTORY makes `Console.check` save screenshots.
"""
import base64
import json
import os
import re
import shutil
import urllib.error
import urllib.request
from pathlib import Path

from playwright.sync_api import Browser, ConsoleMessage, Locator, Playwright, Route, expect

from rig.node import DIRECT, ROOT, Node

ASSETS = ROOT / "Sources/Server/NexaConsole/Assets"
POLICY = ("default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
          "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
NODE_OPTIONS = ("--http-port", "0", "--memory", "256MiB", "--durability", "os")
DESKTOP, PHONE = {"width": 1280, "height": 800}, {"width": 390, "height": 780}
TIMEOUT_MS = 60_000
MARKUP = "<img src=x onerror=alert(1)><b>&amp;</b>"

expect.set_options(timeout=TIMEOUT_MS)


def launch(playwright: Playwright) -> Browser:
    return playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--no-proxy-server", "--disable-gpu"])


class Api:
    """`api("POST", "/collections/c", {...})` returns the parsed response and asserts success."""

    def __init__(self, node: Node, user: str | None = None, password: str = "") -> None:
        self.node = node
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()} if user else {}

    def text(self, method: str, path: str, body: object = None, content_type: str = "application/json") -> str:
        """A body that is a string is sent as it is."""
        data = None if body is None else (body if isinstance(body, str) else json.dumps(body)).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{self.node.http_port}{path}", data,
                                         {"Content-Type": content_type, **self.headers}, method=method)
        try:
            with DIRECT.open(request, timeout=120) as response:
                return response.read().decode()
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{method} {path}: {error.code} {error.read().decode()}") from None

    def __call__(self, method: str, path: str, body: object = None) -> dict:
        return json.loads(self.text(method, path, body))


class Console:
    """A browser tab. `problems` collects console errors, CSP violations and foreign requests."""

    def __init__(self, browser: Browser, node: Node, scheme: str = "http", **context_options: object) -> None:
        self.origin = f"{scheme}://127.0.0.1:{node.http_port}"
        self.problems: list[str] = []
        self.allowed: set[str] = set()
        self.context = browser.new_context(**{"viewport": DESKTOP, "reduced_motion": "reduce", **context_options})
        self.context.set_default_timeout(TIMEOUT_MS)
        self.page = self.context.new_page()
        # Chromium reports violations of the policy as console errors.
        self.page.on("console", self._on_message)
        self.page.on("pageerror", lambda error: self.problems.append(f"uncaught: {error.stack or error}"))
        self.page.on("request", lambda request: self._on_request(request.url))
        if os.environ.get("NEXA_CONSOLE_ASSETS"):
            self.context.route(f"{self.origin}/console/**", self._serve_asset)

    def open(self, route: str = "") -> "Console":
        """Goes to a route such as "#/cluster". Only the first call loads the console."""
        self.page.goto(f"{self.origin}/console/{route}")
        return self

    def log_in(self, user: str, password: str) -> "Console":
        self.allow(401)
        self.page.get_by_label("Username").fill(user)
        self.page.get_by_label("Password", exact=True).fill(password)
        self.button("Log in").click()
        expect(self.page.get_by_role("button", name="Log out", include_hidden=True)).to_be_attached()
        return self

    def allow(self, *failures: int | str) -> None:
        """Expects failed requests, which Chromium logs as errors: statuses, or "net" for a dead node."""
        self.allowed.update("net::ERR_" if failure == "net" else f"status of {failure}" for failure in failures)

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    @property
    def dialog(self) -> Locator:
        return self.page.locator("dialog[open]").last

    def confirm(self, name: str) -> None:
        """Types the name that a destructive action asks for, and submits it."""
        self.dialog.get_by_label("to confirm").fill(name)
        self.page.keyboard.press("Enter")

    def check(self, name: str) -> None:
        """Checks that the page is accessible and fits a phone, and saves screenshots if asked to."""
        assert self.page.evaluate((Path(__file__).parent / "accessibility.js").read_text()) == []
        directory = os.environ.get("NEXA_CONSOLE_SCREENSHOTS")
        for scheme in ("dark", "light") if directory else ():
            self.page.emulate_media(color_scheme=scheme)
            self.page.screenshot(path=f"{directory}/{name}-{scheme}.png")
        self.page.set_viewport_size(PHONE)
        if directory:
            self.page.screenshot(path=f"{directory}/{name}-phone.png")
        assert self.page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"], "the page scrolls sideways on a phone"
        self.page.set_viewport_size(DESKTOP)

    def close(self) -> None:
        problems = list(self.problems)
        self.context.close()
        assert problems == []

    def _on_message(self, message: ConsoleMessage) -> None:
        is_expected = message.text.startswith("Failed to load resource") and any(text in message.text for text in self.allowed)
        if message.type == "error" and not is_expected:
            self.problems.append(f"{message.text} ({message.location.get('url')})")

    def _on_request(self, url: str) -> None:
        if not url.removeprefix("blob:").startswith(self.origin + "/"):
            self.problems.append(f"a request to another origin: {url}")

    def _serve_asset(self, route: Route) -> None:
        path = ASSETS / (re.split(r"[?#]", route.request.url)[0].removeprefix(f"{self.origin}/console/") or "index.html")
        if path.is_file():
            route.fulfill(path=path, headers={"Content-Security-Policy": POLICY})
        else:
            route.fulfill(status=404)


def open_document(console, collection, key):
    console.open(f"#/d/default/c/{collection}/documents").button(key).click()
    return console.page.get_by_label("Document", exact=True)


def save(console):
    console.button("Save").click()
    expect(console.page.locator("dialog")).to_have_count(0)


def open_collection(console, api, name):
    api("PUT", f"/collections/{name}")
    expect(console.open(f"#/d/default/c/{name}/documents").button("Import")).to_be_visible()
    return console.page
