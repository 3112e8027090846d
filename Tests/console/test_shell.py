"""The frame of the console: routes, themes, the keyboard, log-in and a node that goes away."""
import re

from browser_rig import ASSETS, MARKUP, PHONE, Api
from playwright.sync_api import expect

from rig.cluster import Cluster
from rig.node import Node
from rig.ports import free_ports


def test_the_files_fit_the_size_limit():
    assert sum(path.stat().st_size for path in ASSETS.rglob("*") if path.is_file()) <= 400_000


def test_the_root_leads_to_the_console_and_unknown_routes_are_reported(console):
    page = console.page
    page.goto(console.origin)
    expect(page.get_by_role("heading", name="Collections", level=1)).to_be_visible()
    expect(console.open("#/nowhere").page.get_by_text("This page does not exist")).to_be_visible()
    console.open("#/d/%ff/c/%3Cb%3Ex/documents")
    expect(page.get_by_text("There is no collection <b>x in %ff")).to_be_visible()


def test_the_theme_follows_the_system_until_it_is_toggled(console):
    page = console.open("#/collections").page
    dark, light = "rgb(17, 18, 22)", "rgb(252, 252, 253)"
    page.emulate_media(color_scheme="dark")
    expect(page.locator("body")).to_have_css("background-color", dark)
    console.button("Switch to the light theme").click()
    page.reload()
    expect(page.locator("body")).to_have_css("background-color", light)
    console.button("Switch to the dark theme").click()
    page.emulate_media(color_scheme="light")
    expect(page.locator("body")).to_have_css("background-color", light)


def test_the_menu_of_a_phone_opens_and_closes(console):
    page = console.open("#/collections").page
    size = page.viewport_size
    page.set_viewport_size(PHONE)
    link = page.get_by_role("link", name="Operations")
    expect(link).to_be_hidden()
    console.button("Menu").click()
    link.click()
    expect(page.get_by_role("heading", name="Operations", level=1)).to_be_visible()
    expect(link).to_be_hidden()
    page.set_viewport_size(size)


def test_a_document_is_found_and_edited_by_keyboard(console, api):
    api("PUT", "/collections/keys/k", {"n": 1})
    page, keyboard = console.open("#/d/default/c/keys/query").page, console.page.keyboard
    expect(console.button("Run")).to_be_visible()
    keyboard.press("Control+k")
    keyboard.type("ke")
    console.check("palette")
    keyboard.press("Enter")
    row = console.button("k")
    expect(row).to_be_visible()
    for _ in range(25):
        keyboard.press("Tab")
        if row.evaluate("element => element === document.activeElement"):
            break
    keyboard.press("Enter")
    expect(page.get_by_label("Document", exact=True)).to_be_focused()
    keyboard.press("Control+a")
    keyboard.type("{n: 2}")
    keyboard.press("Control+Enter")
    expect(page.get_by_role("cell", name="2", exact=True)).to_be_visible()
    expect(row).to_be_focused()
    assert api("GET", "/collections/keys/k")["document"]["n"] == 2


def test_logins_rights_and_a_restart(make_console, tmp_path):
    with Node(tmp_path / "node", "--memory", "64MiB", "--http-port", str(free_ports(1)[0])) as node:
        Api(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})
        root = Api(node, "root", "secret")
        root("PUT", "/collections/notes/n", {"text": MARKUP})
        root("POST", "/databases/hidden/collections/plans", {"x": 1})
        root("POST", "/users", {"username": "ann", "password": "pä:ss", "role": "write", "databases": {"default": "read"}})
        console = make_console(node)
        console.allow(401, "net")
        page = console.open().page
        page.get_by_label("Username").fill("ann")
        page.get_by_label("Password", exact=True).fill("wrong")
        page.keyboard.press("Enter")
        expect(page.get_by_role("alert")).to_contain_text("password")
        console.check("login")

        # A user who may only read gets no control that writes.
        console.log_in("ann", "pä:ss")
        writes = page.get_by_role("button", name=re.compile("^(New|Drop|Insert|Import|Save|Delete|Load)"))
        page.get_by_role("main").get_by_role("link", name="notes").wait_for()
        expect(writes).to_have_count(0)
        expect(page.get_by_text("plans")).to_have_count(0)
        console.open("#/d/default/c/notes/documents").button("n").click()
        expect(page.get_by_label("Document", exact=True)).not_to_be_editable()
        expect(writes).to_have_count(0)
        page.keyboard.press("Escape")
        assert page.evaluate("[localStorage.length, document.cookie]") == [0, ""]

        assert node.stop() == 0
        banner = page.get_by_text("The node does not respond")
        console.button("Refresh").click()
        expect(banner).to_be_visible()
        console.check("offline")
        node.start()
        console.button("Try again").click()
        expect(console.button("n")).to_be_visible()
        expect(banner).to_be_hidden()

        root("PUT", "/users/ann", {"password": "second"})
        # A poll may have opened the dialog already, which would block a real click.
        console.button("Refresh").dispatch_event("click")
        expect(page.get_by_text("The request failed")).to_be_visible()
        console.dialog.get_by_label("Password", exact=True).fill("second")
        page.keyboard.press("Enter")
        console.button("Try again").click()
        expect(console.button("n")).to_be_visible()

        console.button("Log out").click()
        expect(page.get_by_role("heading", name="Log in to NexaDB")).to_be_visible()
        assert page.evaluate("sessionStorage.length") == 0

        console.button("API key").click()
        page.get_by_label("API key").fill(root("PUT", "/users/ann", {"new_api_key": True})["api_key"])
        page.keyboard.press("Enter")
        expect(console.button("n")).to_be_visible()


def test_a_follower_names_its_leader_and_its_changes_resume_after_a_restart(make_console, tmp_path):
    cluster = Cluster(tmp_path, 2, ("--memory", "64MiB", "--durability", "os"))
    try:
        for member, port in zip(cluster.nodes, free_ports(2), strict=True):
            member.options += ["--http-port", str(port)]
        leader = cluster.start().wait_leader()
        follower = next(member for member in cluster.nodes if member is not leader)
        Api(leader)("PUT", "/collections/c/a", {"n": 1})
        cluster.wait_caught_up(follower)
        console = make_console(follower)
        console.allow(421, 503, "net")
        page = console.open("#/d/default/c/c/documents").page
        expect(page.get_by_text("This node's role is follower")).to_be_visible()
        console.button("Insert").click()
        console.dialog.get_by_role("button", name="Insert").click()
        expect(console.dialog).to_contain_text(f"the leader, {leader.address}")
        console.button("Cancel").click()

        console.open("#/d/default/c/c/changes")
        expect(page.get_by_text("Live", exact=True)).to_be_visible()
        console.button("Pause").click()
        Api(leader)("PUT", "/collections/c/b", {"n": 2})
        follower.kill()
        console.button("Resume").click()
        expect(page.get_by_text("Reconnecting", exact=True)).to_be_visible()
        follower.start()
        expect(page.locator("tbody tr")).to_contain_text(['{"n":2}'])
    finally:
        cluster.kill()
