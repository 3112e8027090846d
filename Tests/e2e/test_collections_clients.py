"""Renames, validators and changes of a TTL through the Python and JavaScript clients and the shell."""
import json

import pytest

from rig import manual
from rig.node import ROOT, tool

PYTHON = '''
from nexadb import NexaClient, NexaError
with NexaClient("nexadb://localhost/python") as db:
    db.create_collection("a", validator={"$jsonSchema": {"required": ["n"]}}, validation_level="moderate")
    db.create_collection("b")
    a, b = db.collection("a"), db.collection("b")
    try:
        a.insert_one({})
    except NexaError as error:
        print(error.details["path"], error.details["rule"])
    a.create_index("at")
    a.alter_index("at_1", expire_after=60)
    with a.watch() as changes:
        a.rename("b", drop_target=True)
        print(*next(iter(changes)).to)
    print(b.list_indexes()[0]["expire_after"], b.describe()["validation_level"])
    b.alter(validator={})
    print(b.insert_one({"_id": "k"})["_id"])
'''
JAVASCRIPT = '''
const { NexaClient } = require("CLIENT");
(async () => {
  const db = new NexaClient("nexadb://localhost/javascript");
  await db.createCollection("a", { validator: { $jsonSchema: { required: ["n"] } }, validationLevel: "moderate" });
  await db.createCollection("b");
  const [a, b] = [db.collection("a"), db.collection("b")];
  await a.insertOne({}).catch((error) => console.log(error.details.path, error.details.rule));
  await a.createIndex("at");
  await a.alterIndex("at_1", { expireAfterSeconds: 60 });
  const changes = await a.watch().ready();
  await a.rename("b", { dropTarget: true });
  for await (const { to } of changes) {
    console.log(to.db, to.coll);
    break;
  }
  console.log((await b.listIndexes())[0].expire_after, (await b.describe()).validation_level);
  await b.alter({ validator: {} });
  console.log((await b.insertOne({ _id: "k" })).insertedId);
  await db.close();
})();
'''.replace("CLIENT", str(ROOT / "clients/javascript"))


@pytest.fixture
def node(make_node):
    return make_node("node", "--http-port", "0").start()


@pytest.mark.parametrize("client", ["python", "javascript"])
def test_a_client_validates_renames_and_alters(node, tmp_path, client):
    block = manual.Block("python", PYTHON, None) if client == "python" else manual.Block("sh", f"node -e '{JAVASCRIPT}'", None)
    assert manual.run(block, node, tmp_path).splitlines() == ["n required", f"{client} b", "60 moderate", "k"]


def test_the_shell_takes_the_statements_of_mongosh(node):
    def shell(statement):
        return tool("shell", "--port", str(node.port), "--mode", "jsonl", "-e", statement)

    def rows(statement):
        ran = shell(statement)
        assert ran.returncode == 0, ran
        return [json.loads(line) for line in ran.stdout.splitlines()]

    rows("""db.createCollection("a", {validator: {$jsonSchema: {required: ["n"]}}, validationLevel: "moderate", validationAction: "error"})
            db.createCollection("b")
            db.createCollection("c")
            db.a.createIndex({at: 1})
            db.runCommand({collMod: "a", index: {keyPattern: {at: 1}, expireAfterSeconds: 60}})""")
    for statement, words in [("db.a.insertOne({})", "'n' is missing"), ('db.a.renameCollection("b")', "already exists"),
                             ('db.a.renameCollection("b", {droptarget: true})', "did you mean dropTarget"), ("db.runCommand({ping: 1})", "only {collMod"),
                             ('db.runCommand({collMod: "a", validationAction: "warn"})', "validationAction"),
                             ('db.runCommand({collMod: "a", index: {name: "at_1", hidden: true}})', "'hidden'")]:
        ran = shell(statement)
        assert ran.returncode != 0 and words in ran.stderr, ran
    rows('db.a.renameCollection("b", true)')
    assert rows("db.b.getIndexes()")[0]["expire_after"] == 60
    assert rows("db.getCollectionInfos()") == [
        {"database": "default", "collection": "b", "validator": {"$jsonSchema": {"required": ["n"]}}, "validation_level": "moderate"},
        {"database": "default", "collection": "c"}]
    rows('db.runCommand({collMod: "b", validator: {}})')
    assert rows('db.getCollectionInfos({name: "b"})') == [{"database": "default", "collection": "b"}]
