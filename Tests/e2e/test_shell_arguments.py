"""The shell ignores no argument or option, and changes nothing before its input has been parsed."""
import json
import subprocess

import pytest

from rig.node import BINARY, environment, tool


@pytest.fixture
def run(node, name):
    """Runs statements on a collection with three documents, which they call `users`."""
    def run(*statements, files=()):
        parts = [part for each in statements for part in ("-e", each.replace("db.users", f"db.{name}"))]
        return tool("shell", "--port", str(node.port), *parts, *map(str, files))

    assert run('db.users.insertMany([{_id: "a", n: 1}, {_id: "b"}, {_id: "c"}])').returncode == 0
    return run


REFUSED = {
    "db.users.deleteMany({token: undefined})": "'token' is undefined",
    "db.users.findOne({age: {$in: [1, undefined]}})": "'age.$in' is undefined",
    "db.users.deleteMany({}, {a: 1})": "'a' is not a valid option of deleteMany",
    "db.users.deleteMany({}, {limit: 1})": "'limit' is not a valid option of deleteMany",
    "db.users.deleteOne({n: 1}, {if_match: 7})": "'if_match' is not a valid option of deleteOne",
    "db.users.delete('a', {ifMatch: 7})": "did you mean if_match?",
    "db.users.delete('a', {if_match: null})": "not null",
    "db.users.put('a', {}, {filters: null})": "not null",
    "db.users.remove('a', {n: 2})": "'n' is not a valid option of remove",
    "db.users.update('a', {n: 2}, {filters: {n: 5}})": "'filters' is not a valid option of update",
    "db.users.updateMany({}, {n: 2}, {upsret: true})": "did you mean upsert?",
    "db.users.findOneAndUpdate({}, {n: 2}, {returnDocument: 'After'})": '"before" or "after"',
    "db.users.put('a', {}, {n: 1})": "'n' is not a valid option of put",
    "db.users.insert({}, {durabilty: 'os'})": "did you mean durability?",
    "db.users.insert({}, {writeConcern: {wtimout: 5}})": "did you mean wtimeout?",
    "db.users.drop({n: 1})": "'n' is not a valid option of drop",
    "db.dropDatabase({name: 'other'})": "'name' is not a valid option of dropDatabase",
    "db.createCollection('x', {capped: true})": "'capped' is not a valid option",
    "db.users.dropIndex('a', 'b')": "at most 1 argument",
    "db.users.find({}, {}, {limit: 1})": "'limit' is not a valid option of find",
    "db.users.find().count({n: 1})": "no arguments",
    "db.users.count({}, {n: 1})": "'n' is not a valid option of count",
    "db.users.get('a', 'b')": "at most 1 argument",
    "db.users.aggregate([], {hnit: 'none'})": "did you mean hint?",
    "db.users.vectorSearch([1], 5)": "options",
    "db.users.vectorSearch([1], {fitlers: {}})": "did you mean filters?",
    "DELETE {collection: 'c', key: 'a', filters: {n: 5}}": "'filters' is not a valid field of DELETE",
    "BATCH_WRITE {operations: [{op: 'delete', key: 'a', filter: {}}]}": "did you mean filters?",
    "db.users.deleteMany()": "{} matches every document",
    "db.users.updateMany(null, {n: 2})": "{} matches every document",
    "db.users.find().sort({n: 1}).count()": "'sort' does not apply to count()",
    "db.users.find({}, {n: 0}).project({m: 0})": "already has a projection",
    "db.users.find().limit(1).limit(2)": "already has a limit",
    "db.users.insertMany([{}], {ordered: false})": "needs 'atomic: false'",
    "db.users.insertOne({}, {ordered: true})": "'ordered' does not apply",
    "db.users.update('a', {n: 2}, {sort: {n: 1}})": "'sort' is not a valid option of update",
    "db.users.deleteMany({n: 1}, {projection: {n: 1}})": "'projection' does not apply",
    "db.users.createIndex({n: 1}, {v: 2})": "'v' is not a valid option",
    "db.users.createIndex({n: 1}, {background: false})": "can only be true",
    "db.users.findOneAndUpdate({}, {n: 2}, {returnDocument: 'after', returnNewDocument: false})": "'returnNewDocument' does not apply",
    ".exit 1": "no arguments",
}


def test_an_argument_without_effect_is_an_error(run):
    before = run("db.users.find()").stdout
    for statement, reason in REFUSED.items():
        ran = run(statement)
        assert ran.returncode == 2 and reason in ran.stderr, ran
    assert run("db.users.find()").stdout == before


def test_count_applies_skip_and_limit(run):
    chains = {"limit(2)": 2, "limit(5)": 3, "limit(0)": 0, "skip(1)": 2, "skip(2).limit(2)": 1, "skip(7)": 0}
    ran = run(*(f"db.users.find().{chain}.count()" for chain in chains))
    assert ([int(line) for line in ran.stdout.split()], ran.stderr) == (list(chains.values()), "")


def test_options_with_an_effect_cause_no_warning(run):
    ran = run("db.users.find({n: 1}).count()", "db.users.insertMany([{}], {ordered: false, atomic: false})",
              "db.users.findOneAndUpdate({n: 1}, {n: 2}, {projection: {n: 1}})", "db.users.insertOne({}, {comment: 'why'})",
              "db.users.updateOne({_id: 'a'}, {n: 3}, {sort: {n: 1}})", "db.users.createIndex({n: 1}, {background: true})")
    assert (ran.returncode, ran.stderr) == (0, "")


def test_the_options_of_put_drop_and_write_concern_take_effect(run):
    assert run("db.users.put('a', {n: 2}, {if_match: 1})").returncode == 4
    assert run("db.users.put('new', {}, {upsert: false})").returncode == 4
    for statement in ("db.users.insert({}, {writeConcern: {w: 3}})", "db.users.drop({w: 3})"):
        assert run(statement).returncode == 2, "one node cannot satisfy w: 3"
    assert run("db.users.insert({}, {writeConcern: {w: 1, j: true, wtimeout: 5000}})", "db.users.count()").stdout.endswith("\n4\n")


def test_put_takes_a_guard(run):
    assert run("db.users.put('a', {n: 2}, {filters: {n: 5}})").returncode == 4
    assert run("db.users.put('a', {n: 2}, {filters: {n: 1}})", "db.users.count({n: 2})").stdout.endswith("\n1\n")


def test_a_request_by_name_is_for_the_current_database(run, name):
    assert run(f"use {name}", "db.users.insert({})", f'DROP_COLLECTION {{collection: "{name}"}}').returncode == 0
    assert json.loads(run(f"use {name}", "LIST_COLLECTIONS {}").stdout) == {"database": name, "collections": [], "count": 0}
    assert run("db.users.countDocuments()").stdout.strip() == "3"


def test_dropping_what_does_not_exist_is_an_error(run, name):
    for statement in ("db.users_not.drop()", f"use {name}_not; db.dropDatabase()", "db.users.dropIndex('not')"):
        assert run(statement).returncode == 3


def test_an_unknown_option_of_the_address_is_an_error(node):
    ran = tool("shell", f"nexadb://127.0.0.1:{node.port}/?readconcern=committed", "-e", "ping")
    assert ran.returncode == 64 and "did you mean readConcern?" in ran.stderr, ran


def test_an_option_of_the_address_has_its_effect_or_is_an_error(node, name):
    ran = tool("shell", f"nexadb://127.0.0.1:{node.port}/?w=majority", "-e", "ping")
    assert ran.returncode == 64 and "option w " in ran.stderr, ran
    ran = tool("shell", f"nexadb://127.0.0.1:{node.port}/?verbatim=true", "-e", f"db.{name}.insertOne({{_id: 1, n: 2}})")
    assert json.loads(ran.stdout) == {"_id": 1, "n": 2}, ran


def test_a_script_with_a_syntax_error_does_not_start(run, node, name, tmp_path):
    broken, whole = tmp_path / "broken.nexa", tmp_path / "whole.nexa"
    broken.write_text(f"db.{name}.drop()\ndb.{name}.insert({{n: }})\n")
    whole.write_text(f"db.{name}.count({{\n}})\nexit\nnot a statement")

    def redirected(path):
        with open(path) as script:
            return subprocess.run([str(BINARY), "shell", "--port", str(node.port)], stdin=script, capture_output=True, text=True,
                                  timeout=30, env=environment())

    assert run("db.users.drop()", files=[broken]).returncode == 2
    assert run(f"db.users.drop(); .read {broken}").returncode == 2
    assert run(f"db.users.drop(); .read {tmp_path}/missing.nexa").returncode == 1
    assert redirected(broken).returncode == 2
    assert redirected(whole).stdout == "3\n"


def test_output_keeps_its_file_until_there_is_a_result(run, tmp_path):
    file = tmp_path / "out.jsonl"
    file.write_text("yesterday's export\n")
    for statement, code in (("db.users.fnid()", 2), ("db.users.find({n: {$no: 1}})", 2), ("db.users_not.find()", 3)):
        assert run(f".output {file}", statement).returncode == code
        assert file.read_text() == "yesterday's export\n"
    assert run(f".output {file}", "db.users.count()", "db.users.count({n: 1})").returncode == 0
    assert file.read_text() == "3\n1\n"
    assert run(f".output {file}", "db.users.find({n: 5})").returncode == 0
    assert file.read_text() == ""


def test_a_control_character_in_a_dot_command_is_refused(run):
    ran = run(".mode \x01")
    assert ran.returncode == 2 and "control character" in ran.stderr
