"""Every statement of the shell refuses a surplus argument and an unknown option.

The statements come from the shell's own word lists and from the request table, so a new method
fails here until it has an example.
"""
import json
import re
import sys

import pytest

from rig.node import ROOT, tool

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen import outputs  # noqa: E402
from requestgen.load import load  # noqa: E402

NODE_OPTIONS = ("--durability", "os")
WORDS = (ROOT / "Sources/Tools/NexaShell/Language/ShellWords.swift").read_text()
# Each call has all the arguments that its method takes. OPTIONS is the place of its options.
COLLECTION_METHODS = {
    "aggregate": "[], OPTIONS", "bulkWrite": "[{deleteOne: {filter: {n: 9}}}], OPTIONS",
    "compact": "", "count": "{}, OPTIONS", "countDocuments": "{}, OPTIONS",
    "createIndex": "{m: 1}, OPTIONS", "delete": "'a', OPTIONS", "deleteMany": "{}, OPTIONS",
    "deleteOne": "{}, OPTIONS", "distinct": "'n', {}, OPTIONS", "drop": "OPTIONS",
    "dropIndex": "'title_text'", "find": "{}, {}, OPTIONS", "findOne": "{}, {}, OPTIONS",
    "findOneAndDelete": "{}, OPTIONS", "findOneAndReplace": "{}, {n: 2}, OPTIONS",
    "findOneAndUpdate": "{}, {n: 2}, OPTIONS", "get": "'a'", "getIndexes": "",
    "hybridSearch": "'mug', [1, 0], OPTIONS", "insert": "{}, OPTIONS",
    "insertMany": "[{}], OPTIONS", "insertOne": "{}, OPTIONS", "put": "'a', {}, OPTIONS",
    "remove": "'a', OPTIONS", "renameCollection": "'renamed', OPTIONS",
    "replaceOne": "{}, {n: 2}, OPTIONS", "stats": "", "textSearch": "'mug', OPTIONS",
    "update": "'a', {n: 2}, OPTIONS", "updateMany": "{}, {n: 2}, OPTIONS",
    "updateOne": "{}, {n: 2}, OPTIONS", "vectorSearch": "[1, 0], OPTIONS",
}
DATABASE_METHODS = {
    "compact": "", "createCollection": "'created', OPTIONS", "currentOp": "",
    "dropDatabase": "OPTIONS", "getCollection": "'c'", "getCollectionInfos": "OPTIONS",
    "getCollectionNames": "", "killOp": "999999", "renameDatabase": "'renamed', OPTIONS", "stats": "",
    "runCommand": "{collMod: 'c', validator: {}}",
}
CHAIN_METHODS = {
    "collation": "{locale: 'en'}", "count": "", "explain": "", "hint": "'none'", "limit": "1",
    "pretty": "", "project": "{n: 1}", "skip": "1", "sort": "{n: 1}", "toArray": "",
}
# The words that follow a command; none if it is not listed.
OPERANDS = {
    "help": "keys", "show": "databases", "use": "other", ".help": "keys", ".max_staleness": "5",
    ".mode": "json", ".output": "/dev/null", ".read": "/dev/null", ".read_concern": "local",
    ".timer": "on",
}
PARSE_ERROR = re.compile("takes|argument|expected|not a valid|must be an object")


def words(name):
    return re.findall(r'"([^"]+)"', re.search(rf"let {name}\b[^=]*= \[(.*?)\]", WORDS, re.S)[1])


@pytest.fixture
def run(node, name):
    """Runs a statement in a database of its own, with one document in the collection `c`."""
    def run(statement):
        return tool("shell", "--port", str(node.port), "-e", f"use {name}", "-e", statement)

    setup = "db.c.insert({_id: 'a', title: 'mug', vector: [1, 0]}); db.c.createIndex({title: 'text'})"
    assert run(setup).returncode == 0
    return run


CALLS = [("collectionMethods", "db.c", COLLECTION_METHODS), ("databaseMethods", "db", DATABASE_METHODS),
         ("chainMethods", "db.c.find()", CHAIN_METHODS)]


@pytest.mark.parametrize(("receiver", "examples", "method"), [
    pytest.param(receiver, examples, method, id=f"{receiver}.{method}")
    for kind, receiver, examples in CALLS for method in words(kind)])
def test_a_method_refuses_what_it_does_not_take(run, receiver, examples, method):
    def call(*parts):
        ending = ".count()" if method == "getCollection" else ""
        return run(f"{receiver}.{method}({', '.join(filter(None, parts))}){ending}")

    complete = examples[method].replace("OPTIONS", "{}")
    for surplus in ("-1", "{surplus: 1}"):
        ran = call(complete, surplus)
        assert ran.returncode == 2 and PARSE_ERROR.search(ran.stderr), ran
    if "OPTIONS" in examples[method]:
        ran = call(examples[method].replace("OPTIONS", "{surplus: 1}"))
        assert ran.returncode == 2 and "'surplus'" in ran.stderr, ran
    ran = call(complete)
    assert ran.returncode == (3 if method == "killOp" else 0), ran


def test_a_command_refuses_a_surplus_word(run):
    commands = [*words("commands"), *(f".{each}" for each in words("dotCommands"))]
    statements = [f"{each} {OPERANDS.get(each, '')}" for each in commands]
    for statement in statements + [f"show {each}" for each in words("showable")]:
        for surplus in ("surplus", "{surplus: 1}"):
            ran = run(f"{statement} {surplus}")
            assert ran.returncode == 2 and (PARSE_ERROR.search(ran.stderr) or "surplus" in ran.stderr), ran


def test_a_request_by_name_refuses_an_unknown_field(run):
    # The protocol allows any field in the first two. The shell cannot send the third.
    exempt = {"CONNECT", "PING", "CURSOR_CREDIT"}
    accepted = []
    for request in load(ROOT / outputs.TABLE).requests:
        ran = run(f"{request.name} {json.dumps({**json.loads(request.example), 'surplus': 1})}")
        if request.name not in exempt and (ran.returncode == 0 or "surplus" not in ran.stderr):
            accepted.append(ran)
    assert accepted == []
