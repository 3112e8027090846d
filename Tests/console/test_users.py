"""The Users page, and the monitoring pages as a read-only user sees them."""
import re

import pytest
from browser_rig import NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig.node import Node

#: The characters that a name may have and a URL escapes.
BOB = "bob+ops@example.org"


@pytest.fixture
def fresh(tmp_path):
    with Node(tmp_path / "node", *NODE_OPTIONS) as node:
        yield node


def type_password(console, password, repeated=None):
    console.dialog.get_by_label("New password").fill(password)
    console.dialog.get_by_label("Repeat the password").fill(repeated or password)


def take_key(console, node):
    """Closes the dialog that shows an API key, and returns a client that uses the key."""
    secret = console.page.locator(".secret code")
    expect(secret).to_have_text(re.compile(r"^nxdb_.{43}$"))
    client, key = Api(node), secret.inner_text()
    client.headers = {"X-API-Key": key}
    console.button("Close").click()
    expect(secret).to_have_count(0)
    return client


def test_an_admin_turns_authentication_on_and_manages_users(fresh, make_console):
    console = make_console(fresh).open("#/users")
    page = console.page
    expect(page.get_by_text("Authentication is off")).to_be_visible()
    console.check("users-none")
    console.allow(400, 401)
    console.button("Create the first admin").click()
    console.dialog.get_by_label("Name").fill("ann")
    type_password(console, "pässword")
    console.button("Create").click()
    with page.expect_event("load"):
        admin = take_key(console, fresh)
    expect(page.get_by_role("row").filter(has_text="ann")).to_contain_text("you")

    console.button("Create user").click()
    console.dialog.get_by_label("Name").fill("<b>bob</b>")
    type_password(console, "one", "two")
    console.button("Create").click()
    expect(console.dialog.get_by_role("alert")).to_have_text("The passwords differ.")
    type_password(console, "one")
    console.button("Add database").click()
    console.button("Create").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("Name each database")
    console.dialog.get_by_label("Database", exact=True).fill("shop")
    console.button("Create").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("A user name must be")
    console.dialog.get_by_label("Name").fill(BOB)
    console.check("user-form")
    console.button("Create").click()
    user = take_key(console, fresh)
    assert user("GET", "/auth/session").items() >= {"username": BOB, "role": "read", "databases": {"shop": "read"}}.items()
    assert user.headers["X-API-Key"] not in page.content()

    for role in ("write", "read"):
        console.button(f"Edit access of {BOB}").click()
        expect(console.dialog.get_by_label("Role")).not_to_have_value(role)
        console.dialog.get_by_label("Role").select_option(role)
        console.dialog.get_by_label("Access").select_option(role)
        console.button("Save").click()
        expect(console.dialog).to_have_count(0)
        assert admin("GET", "/users")["users"][BOB].items() >= {"role": role, "database_permissions": {"shop": role}}.items()
    console.check("users")

    console.button(f"Edit access of {BOB}").click()
    console.button("Remove database").click()
    console.button("Save").click()
    expect(console.dialog.get_by_role("alert")).to_contain_text("Add a database, or allow all")
    console.dialog.get_by_label("Allow all databases instead").check()
    console.button("Save").click()
    expect(console.dialog).to_have_count(0)
    assert admin("GET", "/users")["users"][BOB]["database_permissions"] == {}

    console.button(f"Replace API key of {BOB}").click()
    console.confirm(BOB)
    assert take_key(console, fresh)("GET", "/auth/session")["username"] == BOB
    with pytest.raises(AssertionError, match="401"):
        user("GET", "/auth/session")

    console.button(f"Delete {BOB}").click()
    expect(console.button("Delete user")).to_be_disabled()
    console.confirm(BOB)
    expect(page.get_by_role("row").filter(has_text=BOB)).to_have_count(0)
    assert list(admin("GET", "/users")["users"]) == ["ann"]


def test_a_read_only_user_gets_explanations_and_changes_only_their_password(tmp_path, make_console):
    with Node(tmp_path / "node", *NODE_OPTIONS, "--slow-query-threshold", "1ms") as node:
        Api(node)("POST", "/users", {"username": "ann", "password": "a", "role": "admin"})
        admin = Api(node, "ann", "a")
        admin("POST", "/users", {"username": "rita", "password": "old", "role": "read"})
        for _ in range(8):
            admin("POST", "/collections/c/bulk", [{"n": n} for n in range(10_000)])
        admin("POST", "/collections/c/indexes", {"keys": {"m": 1}})
        Api(node, "rita", "old")("POST", "/collections/c/query", {"filter": {"n": -1}})
        console = make_console(node).open("#/d/default/c/c/indexes").log_in("rita", "old")
        main = console.page.locator("main")
        expect(main).to_contain_text(re.compile("needs write access.*m_1"))
        expect(main.get_by_role("button")).to_have_text(["Connect"])

        expect(console.open("#/slow").page.get_by_role("row").filter(has_text='{"n": ?}')).to_contain_text("needs write access")
        expect(console.button("Create index")).to_have_count(0)
        expect(main).not_to_contain_text("BATCH_WRITE")

        console.open("#/users")
        expect(main).to_contain_text("Only an admin can see and manage other accounts")
        expect(main.get_by_role("button")).to_have_text(["Change password"])
        console.check("users-own")
        console.button("Change password").click()
        type_password(console, "new")
        console.page.keyboard.press("Enter")
        expect(console.page.get_by_text("Changed the password of rita")).to_be_visible()
        assert Api(node, "rita", "new")("GET", "/auth/session")["username"] == "rita"

        for route, text in [("operations", "Nothing is running"), ("cluster", "Single node"), ("overview", "Resident")]:
            console.open(f"#/{route}")
            expect(main).to_contain_text(text)
            expect(main.get_by_role("alert")).to_have_count(0)


def test_a_grant_on_one_collection_offers_writing_documents_only_there(tmp_path, make_console):
    with Node(tmp_path / "node", *NODE_OPTIONS) as node:
        Api(node)("POST", "/users", {"username": "ann", "password": "a", "role": "admin"})
        admin = Api(node, "ann", "a")
        admin("POST", "/users", {"username": "app", "password": "b", "role": "write_data", "databases": {"default": "read", "default/mine": "write_data"}})
        for name in ("mine", "other"):
            admin("POST", f"/collections/{name}/bulk", [{"_id": f"in-{name}"}])
        console = make_console(node).open("#/d/default/c/mine").log_in("app", "b")
        expect(console.button("Insert")).to_be_visible()
        expect(console.open("#/d/default/c/other").page.locator("main")).to_contain_text("in-other")
        expect(console.button("Insert")).to_have_count(0)
        expect(console.open("#/d/default/c/mine/indexes").page.locator("main")).to_contain_text("needs write access")
