"""The tutorial, the examples in the manual and the clients' example programs print what the manual shows."""
import re
import subprocess
import sys

import pytest

from rig.manual import Block, blocks, matches, run
from rig.node import ROOT, environment

TUTORIAL = "docs/start/tutorial.md"
CLIENTS = "docs/start/clients.md"


@pytest.fixture
def node(make_node):
    return make_node("node", "--http-port", "0").start()


def check(examples: list[Block], node, directory):
    assert examples
    for block in examples:
        shown = run(block, node, directory)
        assert block.output is None or matches(block.output, shown), f"{block.source}\nprinted\n{shown}\ninstead of\n{block.output}"


def example(path: str, node) -> str:
    interpreter = sys.executable if path.endswith(".py") else "node"
    ran = subprocess.run([interpreter, ROOT / "clients" / path, f"nexadb://127.0.0.1:{node.port}"], capture_output=True, text=True, timeout=60,
                         env=environment({"PYTHONPATH": str(ROOT / "clients/python/src")}))
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def test_the_tutorial(node, tmp_path):
    check(blocks(TUTORIAL), node, tmp_path)
    assert list((tmp_path / "restored").glob("MANIFEST-*"))


@pytest.mark.parametrize("page", ["documents", "collections", "queries", "collation", "updates", "indexes", "aggregation",
                                  "joins-and-windows", "vector-search", "text-search", "geospatial"])
def test_shell_examples_on_the_data_of_the_tutorial(node, tmp_path, page):
    run(blocks(TUTORIAL)[0], node, tmp_path)
    check([block for block in blocks(f"docs/using/{page}.md") if block.language == "js"], node, tmp_path)


@pytest.mark.parametrize("path", ["python/examples/quickstart.py", "javascript/examples/quickstart.mjs"])
def test_quickstart(node, path):
    expected = re.search(r"^```text\n(.*?)^```", (ROOT / CLIENTS).read_text(), re.M | re.S)[1]
    # The second run shows that the first one cleaned up.
    assert [example(path, node) for _ in range(2)] == [expected] * 2


def test_the_change_stream_example_resumes(node):
    assert example("javascript/examples/watch.mjs", node) == "insert new\nupdate paid\n"


#: The usage that the project's original plan promises, unchanged but for the port. A last line shows its variables.
PLANNED_PYTHON = """
from nexadb import NexaClient

with NexaClient(host='localhost', port=6970) as db:
    user = db.create('users', {'name': 'John', 'email': 'john@example.com'})
    found = db.get('users', user['id'])
    db.update('users', user['id'], {'age': 30})
    db.delete('users', user['id'])
    results = db.query('users', {'age': {'$gte': 25}})
print(found['name'], found['_id'] == user['id'], len(results))
"""
PLANNED_JAVASCRIPT = """
const NexaClient = require('nexaclient');

const db = new NexaClient({ host: 'localhost', port: 6970 });
await db.connect();
const user = await db.create('users', { name: 'John', email: 'john@example.com' });
const found = await db.get('users', user.id);
await db.update('users', user.id, { age: 30 });
await db.delete('users', user.id);
const results = await db.query('users', { age: { $gte: 25 } });
await db.disconnect();
console.log(found.name, found._id === user.id, results.length);
"""
#: The usage in the header of the plan's Python client.
PLANNED_CONNECT = """
from nexadb import NexaClient

db = NexaClient(host='localhost', port=6970)
db.connect()

user = db.create('users', {'name': 'John', 'email': 'john@example.com'})
print(user)
"""
#: The calls of the plan's benchmark, with 100 users instead of 10,000 and without its timing.
PLANNED_BENCHMARK = """
import requests
from nexadb import NexaClient

users = [
    {'name': f'User {i}', 'email': f'user{i}@example.com', 'age': 20 + i}
    for i in range(100)
]

for user in users:
    requests.post('http://localhost:6969/collections/users', json=user)

db = NexaClient(host='localhost', port=6970)
db.connect()

for user in users:
    db.create('users', user)

db.disconnect()
"""


def test_the_python_client_of_the_original_plan_connects_without_a_context(node, tmp_path):
    assert "'name': 'John', 'email': 'john@example.com'" in run(Block("python", PLANNED_CONNECT, None), node, tmp_path)


def test_the_benchmark_of_the_original_plan(node, tmp_path):
    run(Block("python", PLANNED_BENCHMARK, None), node, tmp_path)
    assert run(Block("js", "db.users.count()", None), node, tmp_path) == "200\n"


def test_the_python_program_of_the_original_plan(node, tmp_path):
    assert run(Block("python", PLANNED_PYTHON, None), node, tmp_path) == "John True 0\n"


def test_the_javascript_program_of_the_original_plan(node, tmp_path):
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "node_modules/nexaclient").symlink_to(ROOT / "clients/javascript")
    source = f"(async () => {{{PLANNED_JAVASCRIPT.replace('6970', str(node.port))}}})()"
    ran = subprocess.run(["node", "-e", source], capture_output=True, text=True, timeout=60, cwd=tmp_path, env=environment({}))
    assert (ran.stdout, ran.returncode) == ("John true 0\n", 0), ran.stderr


def test_the_example_of_an_older_client(node, tmp_path):
    older, = blocks(CLIENTS)
    assert run(older, node, tmp_path).count("Lisbon") == 2
