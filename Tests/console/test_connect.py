"""The code of the Connect page runs against the node that shows it."""
import os
import re
import subprocess

import pytest
from browser_rig import MARKUP, NODE_OPTIONS, Api
from playwright.sync_api import expect

from rig import certificates
from rig.cluster import Cluster
from rig.node import BINARY, ROOT, Node, environment
from rig.ports import free_ports

PYTHON = [ROOT / ".venv-clients-python/bin/python", "-c"]
INTERPRETERS = {"Python": PYTHON, "PyMongo": PYTHON, "JavaScript": ["node", "--input-type=module", "-e"],
                "Shell": ["bash", "-ec"], "curl": ["bash", "-ec"]}
#: For each compiled client: its sources, and the declaration of each name that its code calls.
COMPILED = {
    "Go": ("clients/go/*.go", r"^func (\([^)]*\) )?{}[(\[]", {"Background", "Fatal", "Println", "main"}),
    "Java": ("clients/java/src/main/**/*.java", r"public [^=(]*\b{}\(", {"main", "println"}),
    "Rust": ("clients/rust/src/**/*.rs", r"^    (pub (async )?fn {0}\b|{0}\(\w+\) = )", {"main", "Ok"}),
    "Swift": ("Sources/Client/NexaClient*/**/*.swift", r"public (final )?(func|struct|class) {}\b", {"print"}),
}


def open_connect(console):
    console.open("#/collections").button("Connect").click()
    expect(console.dialog.locator("pre")).to_be_visible()


def code(console, client, database, collection):
    console.dialog.get_by_label("Database").fill(database)
    console.dialog.get_by_label("Collection").fill(collection)
    console.dialog.get_by_role("button", name=client, exact=True).click()
    return console.dialog.locator("pre").inner_text()


@pytest.fixture
def run(tmp_path):
    """`run(client, code, **variables)` returns the output, with the clients of this checkout installed."""
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "node_modules/nexaclient").symlink_to(ROOT / "clients/javascript")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/nexadb").symlink_to(BINARY)
    paths = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT / "clients/python/src"), "no_proxy": "*"}

    def execute(client, text, **variables):
        done = subprocess.run([*INTERPRETERS[client], text], cwd=tmp_path, env=environment(paths | variables), capture_output=True,
                              text=True, stdin=subprocess.DEVNULL, timeout=120)
        assert done.returncode == 0, f"{text}\n{done.stderr}"
        return done.stdout

    return execute


@pytest.mark.parametrize("client", INTERPRETERS)
def test_the_code_inserts_into_a_new_collection_and_only_reads_an_existing_one(console, api, run, client):
    """`find` is also a method of the shell and of PyMongo's collections, and `a.b-c` is no identifier."""
    database = f"my-{client}"
    api("POST", f"/databases/{database}/collections/find", {"name": "Porto"})
    page = console.open(f"#/d/{database}/c/find/documents").page
    expect(page.get_by_role("cell", name="Porto")).to_be_visible()
    console.button("Connect").click()
    expect(console.dialog.get_by_label("Database")).to_have_value(database)
    expect(console.dialog.get_by_label("Collection")).to_have_value("find")
    for collection, city in ("find", "Porto"), ("a.b-c", "Lisbon"):
        assert city in run(client, code(console, client, database, collection))
        assert [each["name"] for each in api("GET", f"/databases/{database}/collections/{collection}")["documents"]] == [city]
    console.check(f"connect-{client}")


def test_a_name_that_pymongo_rejects_is_pointed_out(console):
    open_connect(console)
    for names in ("a.b", "c"), ("d", "a..b"), ("d", "a."):
        assert code(console, "Python", *names) != ""
        assert code(console, "PyMongo", *names) == ""
        expect(console.dialog).to_contain_text("PyMongo rejects")


@pytest.mark.parametrize("text", ["", "a'; touch x; '", 'a"b', "$(x)", "a/b", MARKUP])
def test_an_invalid_name_enters_no_code(console, text):
    open_connect(console)
    for names in (text, "c"), ("d", text):
        assert code(console, "Shell", *names) == ""
        expect(console.dialog).to_contain_text("A name is a letter")


@pytest.mark.parametrize("client", COMPILED)
def test_the_calls_of_a_compiled_client_exist_in_its_sources(console, node, client):
    pattern, declaration, foreign = COMPILED[client]
    sources = "\n".join(path.read_text() for path in ROOT.glob(pattern) if not path.name.endswith("_test.go"))
    open_connect(console)
    text = code(console, client, "shop", "cities")
    assert f'"nexadb://127.0.0.1:{node.port}/shop"' in text
    calls = set(re.findall(r"(\w+)(?:::<\w+>|\[[\w.]+\])?\(", text)) - foreign
    assert len(calls) >= 5
    assert [name for name in calls if not re.search(declaration.format(name), sources, re.MULTILINE)] == []


def test_the_code_works_with_tls_and_a_login(make_console, run, tmp_path):
    authority = certificates.Authority(tmp_path)
    options = certificates.options(authority.sign("node"), "--tls-mode", "allow")
    with Node(tmp_path / "node", *NODE_OPTIONS, *options) as node:
        Api(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})
        Api(node, "root", "secret")("POST", "/users", {"username": "ann+app@example.com", "password": "s3cret", "role": "write"})
        console = make_console(node, scheme="https", ignore_https_errors=True)
        console.allow(401)
        open_connect(console.open().log_in("ann+app@example.com", "s3cret"))
        console.check("connect-tls")
        for client in INTERPRETERS:
            text = code(console, client, "default", client)
            assert "s3cret" not in text and ("https://" if client == "curl" else "nexadbs://") in text
            # As the notes say, except that the password is not typed at a prompt.
            text = text.replace("PASSWORD", "s3cret").replace(f":{node.port}/default", f":{node.port}/default?tlsCAFile={authority.ca}")
            text = text.replace("example.com'", f"example.com:s3cret' --cacert {authority.ca}")
            assert "Lisbon" in run(client, text, NEXADB_PASSWORD="s3cret")
        assert "NexaTLSTransport()" in code(console, "Swift", "default", "c")


def test_the_code_of_a_follower_writes_to_the_leader(make_console, run, tmp_path):
    cluster = Cluster(tmp_path, 2, ("--memory", "64MiB", "--durability", "os"))
    try:
        for member, port in zip(cluster.nodes, free_ports(2), strict=True):
            member.options += ["--http-port", str(port)]
        leader = cluster.start().wait_leader()
        follower = next(member for member in cluster.nodes if member is not leader)
        cluster.wait_caught_up(follower)
        console = make_console(follower)
        open_connect(console)
        for client in "Python", "PyMongo", "JavaScript", "Shell":
            text = code(console, client, "default", client)
            assert follower.address in text and "Lisbon" in run(client, text)
            assert Api(leader)("POST", f"/collections/{client}/count", {})["count"] == 1
        assert "NOT_LEADER" not in run("curl", code(console, "curl", "default", "curl"))
    finally:
        cluster.kill()
