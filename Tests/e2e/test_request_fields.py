"""No field is accepted and ignored, in any request or route of the request table.

A name that the table does not give to a request must be refused. One that it does give must be read,
which shows in the refusal of a value that no field takes. So a new field fails here until a handler
reads it; what the handler does with it is for the tests of its feature.
"""
import sys
from urllib.parse import urlencode

import msgpack
import pytest

from rig import wire
from rig.gateway import Http
from rig.node import ROOT

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen import outputs  # noqa: E402
from requestgen.emit import gateway  # noqa: E402
from requestgen.load import load  # noqa: E402
from requestgen.schema import example_value  # noqa: E402

NODE_OPTIONS = ("--http-port", "0", "--durability", "os", "--auth", "off")
TABLE = load(ROOT / outputs.TABLE)
OPENAPI = outputs.openapi_document(ROOT, TABLE)
#: The examples leave it empty.
PLACEMENT = {"phase": "moving", "lineage": "0" * 32, "former_owners": [], "ticket": 1, "move": 1, "peer": [], "secret": "", "peer_secret": "",
             "fence": 0, "owned": []}
EXAMPLES = {
    request.name: example_value(request.example) | {each.name: PLACEMENT for each in request.fields if str(each.type) == "Placement" and not each.optional}
    for request in TABLE.requests}
INVALID = msgpack.ExtType(99, b"?")
INVALID_JSON = {"$ext": {"type": 99, "data": "Pw=="}}


@pytest.fixture(scope="module")
def node(node):
    with node.wire() as link:
        for name in ("users", "items", "articles"):
            link.ask(wire.CREATE, {"collection": name, "data": {"_id": "ann", "title": "mug", "vector": [1, 0]}})
        link.ask(wire.CREATE, {"collection": "articles", "data": {"_id": "7"}})
        link.ask(wire.CREATE_INDEX, {"collection": "articles", "keys": "title", "text": {}})
        link.ask(wire.CREATE_USER, {"username": "ann", "password": "correct horse", "role": "admin"})
    return node


@pytest.fixture
def link(node):
    with node.wire() as one:
        one.connect(dialect="plain", features=["compact", "transactions"])
        yield one


def names_field(error, name):
    """Whether an error blames a field for its value."""
    text = error.get("error", "")
    is_unknown = f"takes no '{name}'" in text or "does not apply" in text
    return error.get("code", "").startswith("BAD_") and not is_unknown and (name in error.get("field", "") or name in text.lower())


# The binary protocol

def with_synonyms(names):
    return {each for name in names for each in (name, *TABLE.indexed.get(name, ()))}


def accepted(request):
    names = [field.name for field in request.fields + request.common] + [*request.legacy_fields, *request.tolerated]
    names += TABLE.tolerated["always"] + (() if request.strict else TABLE.tolerated["defaults"])
    return with_synonyms(names + ["data"] * (request.name == "UPDATE"))


def test_a_request_refuses_every_other_field(link):
    every = {"tenant", "$and"}.union(*map(accepted, TABLE.requests))
    for request in TABLE.requests:
        if request.open:
            continue
        # A write refuses op_id as UNSUPPORTED.
        foreign = sorted(every - accepted(request) - ({"op_id"} if request.is_write else set()))
        link.raw(b"".join(wire.request(request.byte, {**EXAMPLES[request.name], name: INVALID}) for name in foreign))
        for name in foreign:
            error = link.recv().value
            assert (error.get("code"), error.get("field")) == ("BAD_REQUEST", name), (request.name, error)


#: Further payloads, for the fields that the example of a request has no use for.
MODES = {
    "EXPLAIN": [EXAMPLES["VECTOR_SEARCH"], EXAMPLES["TEXT_SEARCH"], EXAMPLES["HYBRID_SEARCH"], {"collection": "users", "pipeline": []}],
    "BATCH_WRITE": [{"collection": "users", "operations": []}],
    "UPDATE_BY_FILTER": [{"collection": "users", "filters": {}}],
    "GET_DATABASE_STATS": [{}],
    "UNSUBSCRIBE_CHANGES": [{"collection": "users"}],
    "CANCEL": [{}],
    "COMMIT": [{"op_id": bytes(24)}],
    "CONNECT": [{"username": "ann"}],
}
#: These limit a wait, and are read only by a request that waits.
WAIT_LIMITS = {"wait_ms", "wtimeout_ms", "timeout_ms"}
#: The fields that describe the client, and `database` where a request concerns none.
UNREAD = {("CONNECT", "client"), ("CONNECT", "version")} | {
    (name, "database") for name in ("LIST_DATABASES", "COMMIT", "CREATE_USER", "ALTER_USER", "CHANGE_PASSWORD", "DELETE_USER", "DETACH_ACCOUNTS")}


def test_a_request_reads_each_of_its_fields(link):
    def is_read(request, name):
        for payload in (EXAMPLES[request.name], *MODES.get(request.name, ())):
            error = link.ask(request.byte, {**payload, name: INVALID}).value
            if isinstance(error, dict) and names_field(error, name):
                return True
            if request.name == "CONNECT":
                link.connect(dialect="plain", features=["compact", "transactions"])
        return False

    unread = {(request.name, field.name) for request in TABLE.requests for field in request.fields + request.common
              if field.name not in WAIT_LIMITS and (request.name, field.name) not in UNREAD and not is_read(request, field.name)}
    assert unread == set()


def test_a_field_is_refused_where_a_rule_of_the_table_says_so(link):
    rules = [(request, rule) for request in TABLE.requests for rule in request.rules]
    assert rules
    for request, rule in rules:
        payload = {**EXAMPLES[request.name], rule.field: True, rule.other: not rule.is_required}
        error = link.ask(request.byte, payload).value
        assert error["field"] == rule.field and f"'{rule.other}'" in error["error"], (request.name, error)


def test_a_hint_must_name_an_index_whatever_the_plan(link):
    by_id, change = {"filters": {"_id": "none"}}, {"updates": {"n": 1}}
    payloads = {
        "UPDATE": [{"key": "none", **change}],
        "DELETE": [{"key": "none"}],
        "UPDATE_BY_FILTER": [by_id | change, {"filters": {"n": 9}, "sort": "n", "start_after": "a", **change}],
        "DELETE_BY_FILTER": [by_id],
    }
    for request in TABLE.requests:
        if "hint" not in accepted(request) or request.open:
            continue
        example = {key: value for key, value in EXAMPLES[request.name].items() if key != "filters"}
        for payload in payloads.get(request.name, [example, example | by_id] if request.field("filters") else [example]):
            payload = {**payload, "collection": "articles"}
            assert link.ask(request.byte, {**payload, "hint": "missing"}).value.get("field") == "hint", (request.name, payload)
            assert link.ask(request.byte, {**payload, "hint": "none"}).type != wire.ERROR, (request.name, payload)
    assert link.ask(wire.DELETE, {"collection": "articles", "key": "none", "hint": "title_text"}).type == wire.NOT_FOUND


#: A valid value of each object that requests contain.
OBJECTS = {
    "BatchOperation": {"op": "update", "key": "ann", "updates": {"n": 1}},
    "Collation": {"locale": "en"},
    "VectorIndex": {"dimensions": 2},
    "TextIndex": {},
    "Limits": {},
    "HighlightOptions": {},
    "FusionWeights": {},
    "RejectedRecord": {"record": 1, "error": "why"},
    "MoveHeader": {"id": "1" * 32, "limits": {}, "accounts": {"users": []}, "collections": 0, "building": 0},
    "MoveCollection": {"name": "c", "created_at": 1, "settings": {}, "indexes": []},
    "MoveProgress": {"position": EXAMPLES["MOVE_OUT_LOG"]["position"], "part": 0, "consistent": 0, "copied": 0, "end": 0,
                     "copying": {"id": 0, "key": b""}, "verifying": {"id": 0, "key": b""}},
}


def objects_in(kind):
    """The objects in a type, each with the function that makes a value of the type from it."""
    if kind.name in TABLE.types:
        definition = TABLE.types[kind.name]
        return objects_in(definition.alias) if definition.alias else [(definition, lambda value: value)] * bool(definition.fields)
    found = [each for argument in kind.arguments for each in objects_in(argument)]
    return [(definition, lambda value, make=make: [make(value)]) for definition, make in found] if kind.name == "array" else found


def test_an_object_in_a_request_reads_its_fields_and_refuses_others(link):
    bases = EXAMPLES | {"BATCH_WRITE": {"collection": "users"}, "CREATE_INDEX": {"collection": "items", "keys": "vector"}}
    seen = set()
    for request in TABLE.requests:
        for field in request.fields:
            for definition, make in objects_in(field.type):
                seen.add(definition.name)
                base = EXAMPLES["HYBRID_SEARCH"] if (request.name, field.name) == ("EXPLAIN", "weights") else bases[request.name]
                for name in ["tenant", *(each.name for each in definition.fields)]:
                    error = link.ask(request.byte, {**base, field.name: make({**OBJECTS[definition.name], name: INVALID})}).value
                    assert isinstance(error, dict) and error.get("code", "").startswith("BAD_"), (request.name, field.name, name, error)
    assert seen == set(OBJECTS)


def test_explain_refuses_the_fields_of_another_kind_of_query(link):
    for kind, name, value in [("QUERY", "metric", "l2"), ("VECTOR_SEARCH", "sort", "age"), ("TEXT_SEARCH", "hint", "none")]:
        assert link.ask(wire.EXPLAIN, {**EXAMPLES[kind], "rev": True}).type == wire.SUCCESS
        assert link.ask(wire.EXPLAIN, {**EXAMPLES[kind], name: value}).value["field"] == name


def test_synonyms_must_agree(link):
    users = {"collection": "users"}
    for kind, fields, culprit in [
            (wire.QUERY, {"filters": {}, "query": {"n": 1}}, "filters"),
            (wire.QUERY, {"k": 1, "limit": 2}, "limit"),
            (wire.DELETE, {"key": "ann", "id": "bob"}, "key"),
            (wire.UPDATE, {"key": "ann", "updates": {"n": 1}, "data": {"n": 2}}, "updates"),
            (wire.DROP_COLLECTION, {"name": "age_1"}, "name"),
            (wire.BATCH_WRITE, {"operations": [{"op": "delete", "id": "bob", "key": "ann"}]}, "key")]:
        assert link.ask(kind, users | fields).value["field"] == culprit
    for payload in (users | {"filters": None, "query": {"_id": "none"}}, ["users", None, {"filter": {"_id": "none"}}]):
        assert link.ask(wire.QUERY, payload).value == []
    assert link.ask(wire.READ, users | {"key": "ann", "id": "ann"}).value["_id"] == "ann"


def test_a_write_goes_to_the_database_that_it_names_or_is_refused(link, name):
    def batch(named, **fields):
        return link.ask(wire.BATCH_WRITE, {"operations": [{"op": "create", "collection": name, "database": named, "data": {}}], **fields}).value

    handle = link.ask(wire.BIND, {"collection": name}).value
    assert batch("other")["field"] == batch("default", database="other")["field"] == "database"
    assert batch("default")["count"] == 1
    assert link.ask(wire.CREATE, [handle, {}, {"database": "other"}]).value["field"] == "database"
    assert link.ask(wire.CREATE, [handle, {}, {"database": "default"}]).type == wire.SUCCESS
    assert link.ask(wire.COUNT, {"collection": name}).value == {"count": 2}


@pytest.mark.parametrize("names_collection", [True, False])
def test_unsubscribe_keeps_the_collection_of_another_database(link, name, names_collection):
    for database in ("default", "other"):
        assert link.ask(wire.SUBSCRIBE_CHANGES, {"database": database, "collection": name, "heartbeat_ms": 0}).type == wire.SUCCESS
    link.ask(wire.UNSUBSCRIBE_CHANGES, {"database": "default", "collection": name if names_collection else None})
    link.send(wire.CREATE, {"database": "other", "collection": name, "data": {}})
    [event] = [frame.value for frame in (link.recv(), link.recv()) if frame.type != wire.SUCCESS]
    assert event["ns"] == {"db": "other", "coll": name}


def test_a_null_id_asks_for_a_generated_one_only_in_a_client_insert(node, link, name):
    null = {"_id": None}
    for kind, fields in [
            (wire.BATCH_WRITE, {"operations": [{"op": "put", "data": null}]}),
            (wire.UPDATE_BY_FILTER, {"filters": {"n": 1}, "data": null, "upsert": True})]:
        error = link.ask(kind, {"collection": name, **fields}).value
        assert (error["code"], error["path"]) == ("BAD_REQUEST", "_id"), fields
    api = Http(node)
    assert api("POST", f"/collections/{name}", null)[1]["path"] == "_id"
    assert api("PUT", f"/collections/{name}/named", null)[0] == 201
    assert [each["_id"] for each in link.ask(wire.QUERY, {"collection": name}).value] == ["named"]
    # The Go client sends this for a struct with a nil pointer as its id.
    for kind, fields in [(wire.CREATE, {"data": null}), (wire.BATCH_WRITE, {"documents": [null]})]:
        assert link.ask(kind, {"collection": name, **fields}).type == wire.SUCCESS
    assert [len(each["_id"]) for each in link.ask(wire.QUERY, {"collection": name}).value if each["_id"] != "named"] == [16, 16]


def test_a_refused_field_of_commit_ends_the_transaction(link, name):
    assert link.ask(wire.BEGIN, {"txn": 1}).type == link.ask(wire.CREATE, {"collection": "users", "data": {"_id": name}, "txn": 1}).type == wire.SUCCESS
    assert link.ask(wire.COMMIT, {"txn": 1, "writeConcern": "majority"}).value["field"] == "writeConcern"
    assert link.ask(wire.ABORT, {"txn": 1}).value == {"aborted": False}
    assert link.ask(wire.READ, {"collection": "users", "key": name}).type == wire.NOT_FOUND


# HTTP

PLACEHOLDERS = {"collection": "articles", "database": "default", "id": "7", "name": "ann"}
SEARCH = {"text": "mug", "vector": [1, 0]}
#: Valid bodies of each schema.
BODIES = {
    "NewDocument": [{"n": 1}],
    "DocumentArray": [[{"n": 1}]],
    "DocumentBatch": [{"documents": [{}]}],
    "Batch": [{"operations": [{"op": "create", "collection": "articles", "data": {}}]}],
    "UpdateByFilter": [{"filter": {}, "update": {"n": 1}}, {"filter": {}, "document": {}, "return": "before"}],
    "DeleteByFilter": [{"filter": {"_id": "none"}, "return": "before"}],
    "Query": [{}],
    "Limits": [{}],
    "CountQuery": [{"filter": {"n": 1}}],
    "DistinctQuery": [{"field": "n"}],
    "ExplainQuery": [{}, {"vector": [1, 0]}, SEARCH, {"pipeline": []}],
    "Pipeline": [{"pipeline": [{"$match": {}}]}],
    "VectorQuery": [{"vector": [1, 0]}],
    "TextQuery": [{"text": "mug"}],
    "HybridQuery": [SEARCH],
    "Name": [{"name": "made"}],
    "NewCollection": [{"name": "made"}],
    "CollectionOptions": [{}],
    "Validation": [{"validator": {}}],
    "Rename": [{"to": "renamed"}],
    "DatabaseRename": [{"to": "renamed"}],
    "NewIndex": [{"keys": "n"}],
    "IndexChange": [{"expire_after": 1}],
    "CompactionScope": [{}],
    "ChannelBatch": [{"owner": 7, "sequence": 1, "source_offset": "1"}],
    "NewConsumer": [{}],
    "Acknowledgement": [{"to_end": True}],
    "NewUser": [{"username": "bob", "password": "a long password"}],
    "UserChange": [{"role": "admin"}],
    "Credentials": [{"username": "ann", "password": "correct horse"}],
}


def spellings(names):
    return {each: name for name, synonyms in names.applied.items() for each in (name, *synonyms)} if names else {}


def bodies(route):
    """Valid bodies of each schema that the route takes."""
    return [body for schema in route.body["application/json"] for body in BODIES[schema]] if route.body else [None]


def send(api, route, parameters, body):
    if route.path == "/channels/{name}":
        parameters = {"collection": "articles", **parameters}
    return api(route.method, route.path.format(**PLACEHOLDERS) + "?" + urlencode(parameters), body)[1]


def test_a_route_refuses_every_other_parameter_and_field(node):
    api = Http(node)
    parts = [(route, gateway.parameters(TABLE, OPENAPI, route), gateway.body(TABLE, OPENAPI, route)) for route in TABLE.routes]
    every_parameter = {"tenant", "fliter", "_id"}.union(*(spellings(parameters) for _, parameters, _ in parts))
    every_field = {"tenant", "$and", "where"}.union(*(spellings(fields) for _, _, fields in parts))
    for route, parameters, fields in parts:
        if route.probe:
            continue
        base = bodies(route)[0]
        for name in sorted(every_parameter - {*spellings(parameters), *parameters.tolerated}):
            assert send(api, route, {name: "x"}, base).get("parameter") == name, (route.id, name)
        # A list of documents has no fields to refuse.
        has_fields = fields and not isinstance(base, list)
        for name in sorted(every_field - {*spellings(fields), *fields.tolerated}) if has_fields else ():
            assert send(api, route, {}, {**(base or {}), name: 1}).get("field") == name, (route.id, name)


#: What the node calls a field, if that does not contain its name.
NODE_NAMES = {"fields": "projection", "document": "data"}


def test_a_route_reads_each_of_its_parameters_and_fields(node):
    api, unread = Http(node), set()
    for route in TABLE.routes:
        for given, name in spellings(gateway.parameters(TABLE, OPENAPI, route)).items():
            response = send(api, route, {given: "{"}, bodies(route)[0])
            repeats_value = "'{'" in response.get("error", "") or response.get(name) == "{"
            if not (repeats_value or names_field(response, given) or names_field(response, name)):
                unread.add((route.id, "?" + given))
        for given, name in spellings(gateway.body(TABLE, OPENAPI, route)).items():
            others = [{key: value for key, value in body.items() if key != name} for body in bodies(route) if isinstance(body, dict)]
            errors = (send(api, route, {}, {**body, given: INVALID_JSON}) for body in others)
            if not any(names_field(error, name) or names_field(error, NODE_NAMES.get(name, name)) for error in errors):
                unread.add((route.id, given))
    assert unread == set()


def test_what_cannot_change_a_result_is_accepted(node):
    api = Http(node)
    for query in ("_=17", "nocache=1", "0.8312", "collection=users", "bigints=string"):
        assert api("GET", f"/collections/users/ann?{query}")[0] == 200, query
    assert api("GET", "/health/ready?verbose=1")[0] == api("GET", "/metrics?format=prometheus")[0] == 200
    assert api("GET", "/health/ready?max_lag=1")[1]["suggestion"] == "max_lag_ms"
    harmless = {"comment": "x", "database": "default", "collection": "users", "cursor": None, "skip": 0, "sort": {}}
    assert api("POST", "/collections/users/count", {"filter": {}, "query": {"_id": "ann"}, **harmless})[1]["count"] == 1
    assert api("POST", "/vector/items/search", {"vector": [1, 0], "dimensions": 768, "database": "default"})[1]["count"] == 1


def test_a_route_refuses_what_contradicts_another_part_of_the_request(node):
    api = Http(node)
    for method, path, body, culprit in [
            ("POST", "/databases/default/collections/users?database=other", {}, "database"),
            ("POST", "/vector/items/search", {"vector": [1, 0], "database": "other"}, "database"),
            ("GET", "/collections/users?skip=1&offset=2", None, "skip"),
            ("POST", "/collections/users/query?limit=1", {"limit": 2}, "limit"),
            ("POST", "/collections/users/query", {"deleted_at": None}, "deleted_at"),
            ("POST", "/collections/users/bulk?atomic=true", {"documents": [{}], "atomic": False}, "atomic"),
            ("POST", "/collections/items/explain?filter=%7B%7D", {"vector": [1, 0]}, "filter"),
            ("POST", "/collections/items/explain", {"metric": "l2"}, "metric"),
            ("POST", "/collections/users/update", {"filter": {}, "update": {"n": 1}, "fields": ["n"]}, "fields"),
            ("POST", "/collections/users/delete", {"filter": {}, "projection": ["n"], "return": "count"}, "fields")]:
        status, problem = api(method, path, body)
        assert (status, problem.get("parameter", problem.get("field"))) == (400, culprit), (path, body)


def test_query_is_the_filter_of_an_explained_text_search(node):
    for query, count in (({"_id": "ann"}, 1), ({"_id": "none"}, 0)):
        assert Http(node)("POST", "/collections/articles/explain", {"text": "mug", "query": query})[1]["documents_returned"] == count


def test_options_apply_in_the_url_and_in_the_body(node, name):
    api, path = Http(node), f"/collections/{name}"
    twice = [{"_id": "a", "vector": [1, 0]}] * 2
    assert api("POST", f"{path}/bulk", {"documents": twice, "atomic": False})[1]["count"] == 1
    [document] = api("POST", f"{path}/query", {"rev": True, "include_vector": False})[1]["documents"]
    assert "_rev" in document and "vector" not in document
    [result] = api("POST", f"{path}/vector_search?include_vector=true&rev=true", {"vector": [1, 0]})[1]["results"]
    assert {"_rev", "vector"} <= set(result["document"])
    assert "_rev" in api("POST", f"{path}/delete?rev=true", {"filter": {}, "return": "before"})[1]["document"]
