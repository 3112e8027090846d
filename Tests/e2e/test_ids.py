"""Integers, UUIDs and ObjectIds as `_id`: every request and tool that takes or returns an id.

`rig/differential/ids.py` compares filters and order with MongoDB.
"""
import json
from urllib.parse import quote

import pytest
from msgpack import ExtType

from rig import proxy, typed, wire
from rig.changes import Watcher
from rig.gateway import Http
from rig.node import Node, tool
from rig.plain import PlainClient, Refused
from rig.transaction_link import Link, new_op_id
from rig.transfer import run
from rig.typed import OID, UID, decimal, object_id, uuid

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
EACH = pytest.mark.parametrize("key", [0, -1, 2**64 - 1, uuid(UID), object_id(OID)], ids=["0", "negative", "uint64", "uuid", "objectId"])
#: An id, its type and text in a URL, and its Extended JSON.
SPELLED = [(7, "integer", "7", 7), (uuid(UID), "uuid", UID, {"$uuid": UID}), (object_id(OID), "objectId", OID, {"$oid": OID})]


@pytest.fixture
def db(node):
    with PlainClient(node.port, features=["op_id"]) as client:
        yield client


def mixed(rng, count: int) -> list:
    """Ids of all types in their order, with every length of an integer and many bytes 00 and FF."""
    def data(length):
        return bytes(rng.choice([0, 255, rng.randrange(256)]) for _ in range(length))

    ids = {sign * 2**bits + step for sign in (1, -1) for bits in range(63) for step in (-1, 0)} | {-2**63, 2**63, 2**64 - 1}
    for number in range(count):
        ids |= {rng.randrange(-2**63, 2**64), str(number), ExtType(typed.UUID, data(16)), ExtType(typed.OBJECT_ID, data(12))}
    return sorted(ids, key=typed.id_order)


def fill(db, name, rng, count: int = 100) -> list:
    ids = mixed(rng, count)
    db.batch(name, documents=[{"_id": key, "n": n % 3, "text": "word"} for n, key in enumerate(rng.sample(ids, len(ids)))])
    return ids


def found(db, name, filters=None, **more) -> list:
    return [each["_id"] for each in db.query(name, filters, limit=10**5, **more)]


@EACH
def test_requests_take_and_return_the_id_in_its_type(node, db, name, key):
    with Watcher(node, collection=name) as watcher:
        assert db.create(name, {"_id": key}, **{"return": "id"}) == key
        with pytest.raises(Refused) as refusal:
            db.create(name, {"id": key})
        assert refusal.value.answer.value["id"] == key
        document = db.get(name, key)
        assert (document["_id"], document["id"], db.get(name, str(key))) == (key, key, None)
        db.update(name, key, {**document, "n": 1})
        assert db.call(wire.MULTI_READ, {"collection": name, "keys": ["none", key]})[1]["n"] == 1
        assert found(db, name, {"id": key}) == [key]
        with node.wire() as link:
            link.connect()
            assert "id" not in link.ask(wire.READ, {"collection": name, "key": key}).value["document"]
        assert db.delete(name, key) == {"id": key, "deleted": True}
        upsert = {"collection": name, "filters": {"_id": key}, "updates": {"$inc": {"n": 1}}, "upsert": True, "op_id": new_op_id()}
        assert [db.call(wire.UPDATE_BY_FILTER, upsert)["upserted_id"] for _ in range(2)] == [key, key]
        batch = {"operations": [{"op": "update", "key": key, "updates": {"n": 5}}, {"op": "put", "key": key, "data": {"_id": key}},
                                {"op": "create", "data": {"_id": "a"}}, {"op": "delete", "key": key}], "op_id": new_op_id()}
        assert [db.batch(name, **batch)["ids"] for _ in range(2)] == [[key, key, "a", key]] * 2
        assert [event["documentKey"]["_id"] for event in watcher.count(4)[:4]] == [key] * 4


def test_equal_numbers_are_one_id_and_other_values_are_refused(db, name):
    assert repr(db.create(name, {"_id": 7.0})["_id"]) == "7"
    assert db.get(name, decimal("7.00"))["_id"] == db.get(name, decimal("0.7E+1"))["_id"] == 7
    for wrong in (7.5, 2.0**64, -1e19, float("nan"), decimal("7.1"), decimal("1E+6000"), True, b"7", [7], {"a": 7}, ExtType(typed.UUID, b"7")):
        for request in (lambda key: db.create(name, {"_id": key}), lambda key: db.get(name, key),
                        lambda key: db.batch(name, operations=[{"op": "delete", "key": key}])):
            with pytest.raises(Refused, match="a string, an integer, a UUID or an ObjectId"):
                request(wrong)
    with pytest.raises(Refused, match="immutable"):
        db.update(name, 7, {"_id": "7"})
    assert found(db, name) == [7]


def test_a_numeric_id_field_stays_a_field_in_an_upsert(db, name):
    response = db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"id": 7}, "updates": {"n": 1}, "upsert": True})
    db.create(name, {"_id": 7})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "id"})
    assert found(db, name, {"id": 7}) == found(db, name, {"id": {"$gt": 6}}, sort="_id") == [7, response["upserted_id"]]


def test_order_holds_in_tables_and_indexes_across_a_restart(tmp_path, rng):
    with Node(tmp_path / "node") as node:
        with PlainClient(node.port) as db:
            db.call(wire.CREATE_INDEX, {"collection": "c", "keys": "n", "name": "n"})
            ids = fill(db, "c", rng, 500)
            db.call(wire.CREATE_INDEX, {"collection": "c", "keys": "text", "text": {}})
        run(node, "compact")
        assert node.stop() == 0
        assert tool("check", str(node.data)).returncode == 0
        with PlainClient(node.start().port) as db:
            assert found(db, "c") == found(db, "c", sort="-_id")[::-1] == ids
            assert sorted(found(db, "c", {"n": {"$gte": 0}}, hint="n"), key=typed.id_order) == ids
            for place in rng.sample(range(len(ids)), 30):
                rest = {"$expr": {"$gte": ["$_id", ids[place]]}}
                assert found(db, "c", rest) == found(db, "c", {**rest, "$text": {"$search": "word"}}, sort="_id") == ids[place:]
            points = db.call(wire.SPLIT_POINTS, {"collection": "c", "count": 4})["points"]
            assert points and [key for key in ids if key in points] == points


def test_bounds_on_an_id_are_key_ranges(db, name, rng):
    fill(db, name, rng)

    def plan(filters):
        response = db.call(wire.EXPLAIN, {"collection": name, "filters": filters})["plan"]
        return {field: response[field] for field in ("access", "from", "after", "below", "through") if field in response}

    assert plan({"_id": {"$gt": 3, "$lte": 9}}) == {"access": "key range", "after": 3, "through": 9}
    assert plan({"$expr": {"$lt": ["$_id", object_id(OID)]}}) == {"access": "key range", "below": object_id(OID)}
    assert plan({"_id": {"$in": [1, uuid(UID)]}}) == {"access": "keys"}


def test_a_write_by_filter_resumes_after_any_id(db, name, rng):
    ids = fill(db, name, rng)
    for place in sorted(rng.sample(range(len(ids)), 12), reverse=True):
        db.call(wire.DELETE_BY_FILTER, {"collection": name, "filters": {}, "many": True, "start_after": ids[place]})
        assert found(db, name) == ids[:place + 1]


@EACH
def test_searches_and_unique_indexes_name_the_id(db, name, key):
    db.batch(name, documents=[{"_id": key, "vector": [1.0, 0.0], "text": "red"}, {"_id": 5, "vector": [1.0, 1.0], "text": "blue"}])
    for index in ({"keys": "text", "text": {}}, {"keys": "vector", "vector": {"dimensions": 2}}, {"keys": "text", "unique": True}):
        db.call(wire.CREATE_INDEX, {"collection": name, **index})
    assert [each["id"] for each in db.call(wire.TEXT_SEARCH, {"collection": name, "text": "red"})] == [key]
    assert [each["id"] for like in (5, key) for each in db.call(wire.VECTOR_SEARCH, {"collection": name, "like": like})] == [key, 5]
    with pytest.raises(Refused) as refusal:
        db.create(name, {"text": "red"})
    assert refusal.value.answer.value["id"] == key


@EACH
def test_a_conflict_of_transactions_names_the_id(node, db, name, key):
    db.create(name, {"_id": key, "n": 0})
    with Link(node) as link:
        retry = {}
        for _ in range(2):
            loser = link.begin(**retry)
            loser.ok(wire.UPDATE, collection=name, key=key, updates={"$inc": {"n": 10}})
            db.update(name, key, {"$inc": {"n": 1}})
            conflict = loser.commit().value
            assert conflict["id"] == key
            retry = {"retry": conflict["retry"]}


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED)
def test_http_names_the_type_in_a_parameter(node, db, name, key, id_type, text, form):
    api, path = Http(node), f"/collections/{name}"
    assert api("POST", f"{path}?keep_types=true", {"_id": form})[1]["document_id"] == form
    location = api.last.headers["Location"]
    assert location == f"{path}/{text}?id_type={id_type}" and api("GET", f"{path}/{text}?id_type=string")[0] == 404
    assert api("PUT", location, {"a": 1})[0] == api("PATCH", location, {"b": 2})[0] == 200
    assert api("PATCH", location, {"c": 3}, Content_Type="application/merge-patch+json")[0] == 200
    document = api("GET", f"/document?collection={name}&id={text}&id_type={id_type}&keep_types=true&bare=true")[1]
    assert [document[field] for field in ("_id", "a", "b", "c")] == [form, 1, 2, 3] and found(db, name) == [key]
    assert api("DELETE", location)[0] == 200 and api("PUT", location, {})[0] == 201 and api("DELETE", location)[0] == 200
    lines = api("POST", f"{path}/bulk?keep_types=true", json.dumps({"_id": form}), Content_Type="application/x-ndjson", Accept="application/x-ndjson")[1]
    assert json.loads(lines.splitlines()[0])["id"] == form
    for wrong in (f"x?id_type={id_type}", f"{text}?id_type=int"):
        assert api("DELETE", f"{path}/{wrong}")[1]["parameter"] == "id_type"
    assert "keep_types" in api("POST", path, {"_id": {"$oid": OID}})[1]["detail"]
    assert found(db, name) == [key]


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED)
def test_an_id_in_a_url_finds_the_document_of_another_type(node, db, name, key, id_type, text, form):
    api, url = Http(node), f"/collections/{name}/{text}"
    db.batch(name, documents=[{"_id": key}])
    for method, query, body, headers in [
            ("PUT", "", {"a": 1}, {}),
            ("PUT", "?merge=true&upsert=true", {"b": 1}, {}),
            ("PATCH", "?upsert=true", {"c": 1}, {}),
            ("PATCH", "?upsert=true", {"d": 1}, {"Content_Type": "application/merge-patch+json"}),
            ("PATCH", "", {"e": 1}, {}),
            ("GET", "", None, {})]:
        assert api(method, url + query, body, **headers)[0] == 200, (method, query)
        assert id_type in api.last.headers["X-Nexa-Warning"]
    assert api("PUT", url, {}, If_None_Match="*")[0] == 412
    assert found(db, name) == found(db, name, dict.fromkeys("abcde", 1)) == [key]
    assert api("GET", f"/collections/{name}/0{text}")[0] == 404

    # The string wins, and a retry does not go on to the other document.
    assert api("PUT", url + "?id_type=string", {})[0] == 201
    assert api("GET", url)[1]["document"]["_id"] == text and "X-Nexa-Warning" not in api.last.headers
    for attempt, left in (("first", [key]), ("second", [])):
        response = api("DELETE", url, Idempotency_Key=attempt)
        assert response[0] == 200 and api("DELETE", url, Idempotency_Key=attempt) == response
        assert found(db, name) == left
    assert api("DELETE", url)[0] == 404 and api("PUT", url, {})[0] == 201 and found(db, name) == [text]


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED[1:])
def test_extended_json_in_a_url_is_a_typed_id(node, db, name, key, id_type, text, form):
    api, written = Http(node), json.dumps(form)
    url = f"/collections/{name}/{quote(written)}"
    db.batch(name, documents=[{"_id": text}])
    assert api("PUT", url, {})[0] == 200 and "string" in api.last.headers["X-Nexa-Warning"] and found(db, name) == [text]
    assert api("PUT", url + "?keep_types=true", {})[0] == 201 and found(db, name) == [text, key]
    assert api("PUT", url + "?id_type=string", {})[0] == 201
    for left in ([text, key], [text], []):
        assert api("DELETE", url)[0] == 200 and found(db, name) == left
    assert api("PATCH", url + "?upsert=true", {"n": 1})[0] in (200, 201) and found(db, name) == [key]


@pytest.mark.parametrize("sort", ["_id", "-_id", "text"])
def test_pages_over_http_cross_the_types(node, db, name, rng, sort):
    ids, api, numbers, cursor = mixed(rng, 20), Http(node), [], ""
    db.batch(name, documents=[{"_id": key, "n": n, "text": "same"} for n, key in enumerate(ids)])
    while cursor is not None:
        page = api("GET", f"/collections/{name}?limit=7&sort={sort}" + (f"&cursor={quote(cursor)}" if cursor else ""))[1]
        numbers, cursor = numbers + [each["n"] for each in page["documents"]], page["next_cursor"]
    assert numbers == sorted(range(len(ids)), reverse=sort == "-_id")


def test_pages_over_http_do_not_repeat_a_string_that_precedes_the_integers(node, db, name):
    db.batch(name, documents=[{"_id": key} for key in ("\0a", 1, 2, 3, "a")])
    api, ids, cursor = Http(node), [], ""
    while cursor is not None:
        page = api("GET", f"/collections/{name}?limit=2" + (f"&cursor={quote(cursor)}" if cursor else ""))[1]
        ids, cursor = ids + [each["_id"] for each in page["documents"]], page["next_cursor"]
    assert ids == ["\0a", 1, 2, 3, "a"]


def test_the_shell_takes_them_as_keys(node, db, name):
    for key, text in [(7, "7"), (uuid(UID), f"UUID('{UID}')"), (object_id(OID), f"ObjectId('{OID}')")]:
        run(node, "shell", "-e", f"db.{name}.put({text}, {{n: 1}}); db.{name}.updateOne({{_id: {text}}}, {{$inc: {{n: 1}}}})")
        assert db.get(name, key)["n"] == json.loads(run(node, "shell", "-e", f"db.{name}.get({text})"))["n"] == 2
        run(node, "shell", "-e", f"db.{name}.deleteOne({text})")
    assert found(db, name) == []


@pytest.mark.parametrize("mode", ["insert", "replace", "upsert"])
@pytest.mark.parametrize(("written", "read"), [([], []), (["--extended-json"], ["--keep-types"])])
def test_an_export_is_imported_with_its_ids(node, db, name, rng, tmp_path, written, read, mode):
    ids = fill(db, name, rng)
    run(node, "export", name, tmp_path / "out.jsonl", *written)
    run(node, "import", f"{name}_copy", tmp_path / "out.jsonl", "--mode", mode, *read)
    assert found(db, f"{name}_copy") == ids


@pytest.mark.parametrize(("options", "ids"), [([], ["7", OID]), (["--keep-types"], [7, object_id(OID)])])
def test_an_id_field_becomes_a_string_unless_types_are_kept(node, db, name, tmp_path, options, ids):
    (tmp_path / "in.jsonl").write_text(f'{{"k": 7}}\n{{"k": {{"$oid": "{OID}"}}}}\n')
    run(node, "import", name, tmp_path / "in.jsonl", "--id-field", "k", *options)
    assert found(db, name) == sorted(ids, key=typed.id_order)


def test_a_cluster_refuses_them_until_all_members_know_them(proxied, monkeypatch, rng):
    add = proxy.Line.add
    # Hides the feature in the handshake, and turns off the checksums of frames that would notice.
    monkeypatch.setattr(proxy.Line, "add", lambda line, data: add(
        line, data.replace(b"\xa9typed-ids", b"\xa9not.known").replace(b"\xa5seals\xc3", b"\xa5seals\xc2")))
    nodes = proxied(2)
    with PlainClient(nodes[0].port) as db:
        db.create("c", {"_id": "a", "id": 7})
        for write in (lambda: db.create("c", {"_id": 7}), lambda: db.update("c", 7, {"n": 1}, upsert=True),
                      lambda: db.batch("c", documents=[{"_id": n} for n in range(100)]),
                      lambda: db.call(wire.MATERIALIZE, {"collection": "c", "pipeline": [{"$group": {"_id": "$id"}}, {"$merge": "c"}]})):
            with pytest.raises(Refused, match="newer version on the node 'n2'"):
                write()
        assert found(db, "c") == ["a"]
        nodes[1].stop()
        monkeypatch.undo()
        nodes[1].start()
        nodes.wait_followers(nodes[1])
        ids = fill(db, "d", rng)
    nodes.wait_caught_up(nodes[1])
    with PlainClient(nodes[1].port) as follower:
        assert found(follower, "d") == ids
