"""Every type of `_id` in URLs, bodies and pages of the HTTP API."""
import json
from urllib.parse import parse_qs, quote, unquote, urlsplit

import pytest

from rig.gateway import Http
from rig.ids import EMPTY_IDS, REFUSAL, VALUE_IDS, Exactly, found, mixed
from rig.typed import OID, UID, object_id, uuid

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
#: An id, its type and text in a URL, and its Extended JSON.
SPELLED = [(7, "integer", "7", 7), (uuid(UID), "uuid", UID, {"$uuid": UID}), (object_id(OID), "objectId", OID, {"$oid": OID})]
FORMS = {"double": -1.5, "decimal": {"$numberDecimal": "0.1"}, "object": {"b": "x", "a": [1, {"c": None}]}, "binary": {"$binary": "AP8="},
         "Boolean": False, "timestamp": {"$date": "2026-11-26T00:00:00.500Z"}, "empty object": {}, "empty binary": {"$binary": ""}}
#: The ids that only `id_type=json` names, with their Extended JSON.
EACH_FORM = pytest.mark.parametrize(("key", "form"), [
    *(pytest.param(key, FORMS[case], id=case) for case, key in (VALUE_IDS | EMPTY_IDS).items()),
    pytest.param({"a/b": "?é#%2F+", "ref": object_id(OID)}, {"a/b": "?é#%2F+", "ref": {"$oid": OID}}, id="escapes")])


def segment(form) -> str:
    return quote(json.dumps(form, separators=(",", ":")), safe="")


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED)
def test_http_names_the_type_in_a_parameter(node, db, name, key, id_type, text, form):
    api, path = Http(node), f"/collections/{name}"
    assert api("POST", f"{path}", {"_id": form})[1]["document_id"] == form
    location = api.last.headers["Location"]
    assert location == f"{path}/{text}?id_type={id_type}" and api("GET", f"{path}/{text}?id_type=string")[0] == 404
    assert api("PUT", location, {"a": 1})[0] == api("PATCH", location, {"b": 2})[0] == 200
    assert api("PATCH", location, {"c": 3}, Content_Type="application/merge-patch+json")[0] == 200
    document = api("GET", f"/document?collection={name}&id={text}&id_type={id_type}&bare=true")[1]
    assert [document[field] for field in ("_id", "a", "b", "c")] == [form, 1, 2, 3] and found(db, name) == [key]
    assert api("DELETE", location)[0] == 200 and api("PUT", location, {})[0] == 201 and api("DELETE", location)[0] == 200
    lines = api("POST", f"{path}/bulk", json.dumps({"_id": form}), Content_Type="application/x-ndjson", Accept="application/x-ndjson")[1]
    assert json.loads(lines.splitlines()[0])["id"] == form
    for wrong in (f"x?id_type={id_type}", f"{text}?id_type=int"):
        assert api("DELETE", f"{path}/{wrong}")[1]["parameter"] == "id_type"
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

    # The string wins, except for a DELETE, whose retry would go on to the other document.
    assert api("PUT", url + "?id_type=string", {})[0] == 201
    assert api("GET", url)[1]["document"]["_id"] == text and "X-Nexa-Warning" not in api.last.headers
    assert api("DELETE", url)[0] == 409
    for query, left in (("?id_type=string", [key]), ("", [])):
        response = api("DELETE", url + query, Idempotency_Key="once")
        assert response[0] == 200 and api("DELETE", url + query, Idempotency_Key="once") == response
        assert found(db, name) == left
    assert api("DELETE", url)[0] == 404 and api("PUT", url, {})[0] == 201 and found(db, name) == [text]


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED)
def test_a_typed_id_in_the_body_of_a_new_document_names_the_parameter(node, db, name, key, id_type, text, form):
    api, url = Http(node), f"/collections/{name}/{text}"
    for method, query, headers in [("PUT", "", {}), ("PATCH", "?upsert=true", {}),
                                   ("PATCH", "?upsert=true", {"Content_Type": "application/merge-patch+json"})]:
        status, problem = api(method, url + query, {"_id": form}, **headers)
        assert status == (422 if method == "PUT" else 400) and "id_type" in json.dumps(problem), (method, headers)
    assert api("PUT", f"{url}?id_type={id_type}", {"_id": form})[0] == 201 and found(db, name) == [key]


@pytest.mark.parametrize(("key", "id_type", "text", "form"), SPELLED[1:])
def test_extended_json_in_a_url_is_a_typed_id(node, db, name, key, id_type, text, form):
    api, written = Http(node), json.dumps(form)
    url = f"/collections/{name}/{quote(written)}"
    db.batch(name, documents=[{"_id": text}])
    assert api("GET", url)[0] == api("DELETE", url)[0] == 404
    assert api("PUT", url, {})[0] == 201 and found(db, name) == [text, key]
    assert api("PUT", url + "?id_type=string", {})[0] == 201 and api("DELETE", url)[0] == 409
    assert api("DELETE", url + "?id_type=string")[0] == 200 and found(db, name) == [text, key]
    assert api("DELETE", url)[0] == 200 and found(db, name) == [text]
    assert api("PATCH", url + "?upsert=true", {"n": 1})[0] in (200, 201) and found(db, name) == [text, key]


@pytest.mark.parametrize("sort", ["_id", "-_id", "text"])
def test_pages_over_http_cross_the_types(node, db, name, rng, sort):
    ids, api, numbers, cursor = mixed(rng, 10), Http(node), [], ""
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


@EACH_FORM
def test_json_in_a_url_names_any_id(api, db, name, key, form):
    path = f"/collections/{name}"
    assert Exactly(form) == api("POST", f"{path}", {"_id": form})[1]["document_id"]
    location = api.last.headers["Location"]
    parent, _, text = urlsplit(location).path.rpartition("/")
    assert (path, Exactly(form), ["json"]) == (parent, json.loads(unquote(text)), parse_qs(urlsplit(location).query)["id_type"])
    assert api("GET", f"{path}/{text}?id_type=string")[0] == 404
    assert api("PUT", location, {"a": 1})[0] == api("PATCH", location, {"b": 2})[0] == 200
    assert api("PATCH", location, {"c": 3}, Content_Type="application/merge-patch+json")[0] == 200
    document = api("GET", f"/document?collection={name}&id={segment(form)}&id_type=json&bare=true")[1]
    assert [Exactly(form), 1, 2, 3] == [document[field] for field in ("_id", "a", "b", "c")] and found(db, name) == [key]
    assert api("PUT", location, document)[0] == 200
    assert api("DELETE", location)[0] == 200 and api("PUT", location, {})[0] == 201 and found(db, name) == [key]
    assert api("DELETE", location)[0] == 200
    lines = api("POST", f"{path}/bulk", json.dumps({"_id": form}), Content_Type="application/x-ndjson", Accept="application/x-ndjson")[1]
    assert Exactly(form) == json.loads(lines.splitlines()[0])["id"] and found(db, name) == [key]


@pytest.mark.parametrize(("text", "key"), [("7.0", 7), ('"7"', "7"), (json.dumps({"$uuid": UID}), uuid(UID)), ('{ "a" : 1.0 }', {"a": 1})])
def test_json_in_a_url_need_not_be_canonical(api, db, name, text, key):
    assert api("PUT", f"/collections/{name}/{quote(text)}?id_type=json", {})[0] == 201 and found(db, name) == [key]


@pytest.mark.parametrize("text", ["x", "{", "1,2", "1],[2", "null", "[1]", '{"$gt":1}', '{"$double":"NaN"}', '{"a":1,"a":2}'])
def test_json_that_is_no_id_is_refused(api, db, name, text):
    status, problem = api("PUT", f"/collections/{name}/{quote(text)}?id_type=json", {})
    assert (status, problem["parameter"]) == (400, "id_type") and found(db, name) == []


def test_a_body_with_a_wrong_id_is_refused(api, name):
    status, problem = api("POST", f"/collections/{name}", {"_id": [1]})
    assert status == 400 and REFUSAL in problem["detail"]


@EACH_FORM
def test_without_a_type_a_url_finds_such_an_id_but_creates_a_string(api, db, name, key, form):
    """Release 1.0.0 stored these texts as strings."""
    url, text = f"/collections/{name}/{segment(form)}", unquote(segment(form))
    db.create(name, {"_id": key})
    for method, body in (("PUT", {"a": 1}), ("PATCH", {"b": 1}), ("GET", None)):
        assert api(method, url, body)[0] == 200 and "id_type" in api.last.headers["X-Nexa-Warning"]
    assert found(db, name) == found(db, name, {"a": 1, "b": 1}) == [key]
    assert api("DELETE", url)[0] == 200 and api("PUT", url, {})[0] == 201 and found(db, name) == [text]
    db.create(name, {"_id": key})
    assert api("DELETE", url)[0] == 409
    assert api("DELETE", url + "?id_type=string")[0] == 200 and found(db, name) == [key]


def test_a_batch_takes_an_object_key_only_under_id(api, db, name):
    def delete(key):
        return api("POST", "/batch", {"operations": [{"op": "delete", "collection": name, "key": key}]})

    db.create(name, {"_id": {"a": 1}})
    status, problem = delete({"a": 1})
    assert status == 400 and "_id" in problem["detail"] and found(db, name) == [{"a": 1}]
    assert delete({"_id": {"a": 1}})[0] == 200 and found(db, name) == []
