"""The generator rejects mistakes in the request table, and the table describes what a node does."""
import json
import shutil
import subprocess
import sys

import pytest

from rig import wire
from rig.moves import Steps
from rig.node import ROOT, Node

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen.load import load  # noqa: E402
from requestgen.schema import mismatch  # noqa: E402

FOLDER = "Sources/Protocol/NexaWire/Table"
TABLE = load(ROOT / FOLDER)


@pytest.fixture
def tree(tmp_path):
    """A copy of the generator's inputs, without the clients."""
    for folder in (FOLDER, "Sources/Server/NexaGateway/OpenAPI/Parts", "Sources/Server/NexaConsole", "docs"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    return tmp_path


@pytest.fixture
def clients(tree):
    """Adds the clients, whose hand-written calls the generator reads."""
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "Sources/Client", "clients"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).splitlines():
        if (ROOT / name).is_file():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tree / name)


def generate(root, *options):
    command = [sys.executable, ROOT / "Tests/scripts/generate.py", "--root", root, *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=60)


def edit(path, old, new):
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new, 1))


@pytest.mark.parametrize(("file", "old", "new", "message"), [
    ("requests/documents.toml", "byte = 0x03", "byte = 0x02", "requests/documents.toml: READ: duplicate byte 0x02: it is used by CREATE"),
    ("requests/documents.toml", "byte = 0x03", "byte = 0x50", "READ: duplicate byte 0x50: it is used by an older server"),
    ("requests/documents.toml", "byte = 0x03", "byte = 0x99", "READ: the byte 0x99 is outside 0x01 to 0x5F and 0x78 to 0x7F"),
    ("requests/documents.toml", "byte = 0x03", 'byte = "3"', "READ: 'byte' must be of type int, not str"),
    ("requests/documents.toml", "byte = 0x03", "", "READ: missing key 'byte'"),
    ("requests/documents.toml", "byte = 0x03", "byte = ", "requests/documents.toml: Invalid value (at line"),
    ("requests/documents.toml", "permission =", "permision =", "CREATE: unknown key 'permision'; did you mean 'permission'?"),
    ("requests/documents.toml", 'permission = "write_data"', 'permission = "read"', "CREATE: a write cannot have the permission 'read'"),
    ("requests/documents.toml", '"array<key>"', '"array<strng>"', "MULTI_READ: unknown type 'strng'; did you mean 'string'?"),
    ("requests/documents.toml", '"array<key>"', '"array<key"', "MULTI_READ: malformed type 'array<key'"),
    ("requests/documents.toml", '"rev?"', '"revv?"', "READ: unknown shared field 'revv'; did you mean 'rev'?"),
    ("requests/documents.toml", '"rev?"', '"key?"', "READ: duplicate field 'key'"),
    ("requests/documents.toml", 'compact = ["collection", "key"]', 'compact = ["collection", "keys"]', "unknown positional field 'keys'"),
    ("requests/documents.toml", "excludes.data", "excludes.date", "CREATE: unknown field 'date'; did you mean 'data'?"),
    ("requests/documents.toml", '"key": "ann"', '"key": 7', "READ: example.key must be key, not 7"),
    ("requests/documents.toml", '"NewDocument"', '"NewDocumnt"', "POST /collections/{collection}: unknown schema 'NewDocumnt'"),
    ("requests/documents.toml", "tag =", "tags =", "CREATE: http: unknown key 'tags'; did you mean 'tag'?"),
    ("calls.toml", '"CONNECT", ', "", "calls.toml: CONNECT is neither in 'calls' nor in 'others'"),
    ("calls.toml", '["databases"]', '["database"]', "list_databases: unknown field of the response 'database'"),
    ("requests/users.toml", "POST /users/create", "POST /users", "duplicate route 'POST /users'"),
    ("messages.toml", "FENCE =", "READ =", "duplicate message 'READ'"),
    ("fields.toml", '"credit",', '"credit", "a", "b", "c",', "the server indexes at most 64 fields"),
])
def test_a_mistake_is_named_and_nothing_is_written(tree, file, old, new, message):
    edit(tree / FOLDER / file, old, new)
    ran = generate(tree)
    assert ran.returncode == 2 and message in ran.stderr, ran.stderr
    assert not (tree / "clients").exists()


def test_a_field_that_a_hand_written_call_lacks_is_named(tree, clients):
    edit(tree / FOLDER / "requests/node.toml", 'fields = [["operation", ', 'fields = [["forcibly?", "bool", "At once."], ["operation", ')
    ran = generate(tree)
    assert ran.returncode == 2 and "client lacks the field 'forcibly' of the call kill_operation" in ran.stderr, ran.stderr


def test_a_new_request_makes_every_output_stale_until_it_is_generated(tree, clients):
    assert generate(tree).returncode == 0 and generate(tree, "--check").returncode == 0
    with (tree / FOLDER / "requests/node.toml").open("a") as file:
        file.write("""
[SAY_HELLO]
byte = 0x5F
permission = "login"
runs = "loop"
help = "Greets."
fields = [["first_name", "string", "Whom."]]
example = '{"first_name": "Ann"}'
""")
    edit(tree / FOLDER / "calls.toml", "others = [", 'others = ["SAY_HELLO",')
    expected = {
        "Sources/Protocol/NexaWire/Frame/MessageType.swift": "case sayHello = 0x5F",
        "Sources/Protocol/NexaWire/Request/MessageRows.swift": 'MessageRow("SAY_HELLO", .login, .loop, others: "first_name")',
        "Sources/Client/NexaClient/Operation/Request+Builders.swift": "static func sayHello(firstName: String) -> Request",
        "Sources/Tools/NexaShell/Help/RequestHelp.swift": "first_name: string",
        "clients/python/src/nexadb/_core/messages.py": "SAY_HELLO = 0x5F",
        "clients/python/src/nexadb/_core/requests.py": "def say_hello(options: SayHelloOptions) -> Message",
        "clients/javascript/src/wire/messages.js": "SAY_HELLO: 0x5f",
        "clients/javascript/src/wire/builders.js": "firstName(value) { this.writer.text('first_name', value)",
        "clients/go/commands_gen.go": "SAY_HELLO",
        "clients/java/src/main/java/io/nexadb/RequestType.java": "SAY_HELLO(0x5F",
        "clients/rust/src/wire/types.rs": "SayHello = 0x5F",
        "docs/reference/requests.md": "| `first_name` | `string` | Whom. |",
        "docs/reference/protocol.md": "`5F` [SAY_HELLO](requests.md#say_hello)",
    }
    ran = generate(tree, "--check")
    assert ran.returncode == 1 and {line.split()[0] for line in ran.stderr.splitlines()} == set(expected)
    assert generate(tree).returncode == 0
    for path, text in expected.items():
        assert text in (tree / path).read_text(), path


def includes(actual, shown):
    """Whether a response has all that the reference shows of it."""
    if isinstance(shown, dict):
        return all(name in actual and includes(actual[name], value) for name, value in shown.items())
    if isinstance(shown, list):
        return len(actual) == len(shown) and all(map(includes, actual, shown))
    return actual == shown


@pytest.mark.parametrize("entry", [each for each in TABLE.requests if each.response and not each.step], ids=lambda each: each.name)
def test_the_example_gets_a_response_of_the_declared_type(tmp_path, entry):
    with Node(tmp_path / "node", "--memory", "64MiB", "--durability", "os") as node, wire.Wire(node.port) as client:
        setup = [
            (wire.CREATE, {"collection": "users", "data": {"_id": "ann", "age": 31}}),
            (wire.CREATE, {"collection": "items", "data": {"_id": "mug", "vector": [1, 0]}}),
            (wire.CREATE, {"database": "shop", "collection": "orders", "data": {"n": 1}}),
            (wire.CREATE_INDEX, {"collection": "users", "keys": {"age": 1}}),
            (wire.CONNECT, {"dialect": "plain", "features": ["compact", "transactions"]}),
        ]
        if entry.name == "COMMIT":
            setup.append((wire.BEGIN, {"txn": 1}))
        if entry.name in ("ADVANCE_CONSUMER", "LIST_CONSUMERS"):
            setup.append((wire.CREATE_CONSUMER, {"name": "indexer"}))
        if '"articles"' in entry.example:
            setup += [
                (wire.CREATE, {"collection": "articles", "data": {"title": "Red mug", "vector": [1, 0]}}),
                (wire.CREATE_INDEX, {"collection": "articles", "keys": "title", "text": {}}),
            ]
        if "username" in entry.example or entry.name == "LIST_USERS":
            root = {"username": "root", "password": "a long password"}
            setup += [
                (wire.CREATE_USER, {**root, "role": "admin"}),
                (wire.CONNECT, {**root, "dialect": "plain"}),
                (wire.CREATE_USER, {"username": "ann", "password": "correct horse"}),
            ]
        for kind, payload in setup:
            assert client.ask(kind, payload).type == wire.SUCCESS
        example = json.loads(entry.example)
        if entry.name in ("CHANNEL_WRITE", "LIST_CHANNELS"):
            owner = client.ok(wire.OPEN_CHANNEL, collection="users", name="partition-0")["owner"]
            example |= {"owner": owner} if "owner" in example else {}
        if entry.name in ("ADOPT_DATABASE", "UPDATE_ACCOUNT_COPY"):
            with Node(tmp_path / "source") as source, source.wire() as link:
                link.ok(wire.CREATE, database="archive", collection="orders", data={})
                steps = Steps(source, node, "archive").copy().fence().ready().release()
                example = {"database": "archive", "secret": steps.released["peer_secret"]}
                if entry.name == "UPDATE_ACCOUNT_COPY":
                    # The database returns, so that this node has no other cluster to tell.
                    steps.adopt()
                    Steps(node, source, "archive").copy().fence().ready().release()
                    account = {"name": "ann", "entry": wire.pack({"role": "read", "password": "", "created_at": 1})}
                    update = {"action": "remove", "parts": [], "account": account, "stamp": 1, "password_since": 0}
                    example |= {"secret": steps.released["shared_secret"], "change": {"update": update, "generation": 2, "path": [], "time_ms": 0}}
        response = client.ask(entry.byte, example)
    assert response.type in (wire.SUCCESS, wire.PONG), response.value
    assert mismatch(response.value, entry.response, TABLE.types, "response") is None
    if entry.returns:
        assert includes(response.value, json.loads(entry.returns)), response.value


def test_each_step_gets_a_response_of_the_declared_type(make_node):
    """The example of a step names a ticket and states that no node has."""
    unseen = {entry.byte: entry for entry in TABLE.requests if entry.step}

    class CheckedSteps(Steps):
        def ask(self, kind, **fields):
            response = super().ask(kind, **fields)
            if entry := unseen.pop(kind, None):
                assert response.type == wire.SUCCESS and mismatch(response.value, entry.response, TABLE.types, entry.name) is None, response.value
            return response

    source, target = make_node("source").start(), make_node("target").start()
    with source.wire() as link:
        link.ok(wire.CREATE, database="shop", collection="orders", data={})
        link.ok(wire.CREATE_CONSUMER, database="shop", name="mailer")
    aborted = CheckedSteps(source, target)
    aborted.ok(wire.MOVE_ABORT)
    owner = aborted.ok(wire.MOVE_INSPECT)["holding"]
    aborted.source = target
    aborted.ok(wire.MOVE_DROP, expected=aborted.ok(wire.MOVE_STATUS)["placement"], owner=owner, consumers=[])
    steps = CheckedSteps(source, target).copy()
    status = steps.ok(wire.MOVE_STATUS)
    steps.ok(wire.MOVE_IN_CHECK, source=status["placement"], **{name: status[name] for name in ("collections", "bytes", "logins")})
    steps.ok(wire.MOVE_IN_HASH, places=[1], after_key=b"")
    steps.fence().ready().release().adopt()
    released = steps.ok(wire.MOVE_STATUS)["placement"]
    known = {"lineage": released["lineage"], "generation": 2}
    steps.ok(wire.MOVE_REINSTATE, **known, expected=released, cluster=["127.0.0.1:1"], ticket=9, revision_base=0)
    steps.ok(wire.MOVE_YIELD, **known | {"generation": 9}, expected=steps.ok(wire.MOVE_STATUS)["placement"], cluster=["127.0.0.1:1"])
    assert not unseen
