"""Every route that writes either honours `Idempotency-Key` or refuses it. The routes come from the
OpenAPI document, so a new one fails here until it has a case."""
import itertools
import json
import re
import subprocess
import sys
from dataclasses import dataclass, field

import pytest

from rig.gateway import Http
from rig.node import ROOT

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
MERGE_PATCH = {"Content_Type": "application/merge-patch+json"}
OPERATORS = {"Content_Type": "application/vnd.nexadb.update+json"}
INCREMENT = {"$inc": {"n": 1}}
OPERATIONS = [{"op": "update", "collection": "c", "key": "k", "updates": INCREMENT}, {"op": "create", "collection": "c", "data": {}}]
#: POST routes that change nothing.
READS = {"query", "count", "distinct", "aggregate", "explain", "export", "describe", "vector_search", "text_search", "hybrid_search", "search", "login"}


@dataclass
class Case:
    """A request to a database `{database}` whose collection `c` has the document `k` and the TTL index `i`."""

    body: object = None
    headers: dict = field(default_factory=dict)
    names: dict = field(default_factory=dict)
    query: str = ""


CASES = {
    "POST /collections/{collection}": [Case({})],
    "PUT /collections/{collection}": [Case({"before_images": True}, names={"collection": "new"})],
    "DELETE /collections/{collection}": [Case()],
    "PATCH /collections/{collection}/{id}": [
        Case({"n": 2}), Case(INCREMENT, OPERATORS), Case(INCREMENT, OPERATORS, {"id": "new"}, "&upsert=true"),
        Case({"n": 2}, MERGE_PATCH), Case({"n": 2}, MERGE_PATCH | {"If_Match": "*"}), Case({"n": 2}, MERGE_PATCH, {"id": "new"}, "&upsert=true")],
    "PUT /collections/{collection}/{id}": [Case({"n": 2}), Case({"n": 2}, names={"id": "new"}), Case({"n": 2}, query="&merge=true")],
    "DELETE /collections/{collection}/{id}": [Case()],
    "POST /collections/{collection}/bulk": [Case([{}, {}]), Case("{}\n{}\n", {"Content_Type": "application/x-ndjson"})],
    "POST /batch": [Case({"operations": OPERATIONS})],
    "POST /collections/{collection}/update": [
        Case({"filter": {}, "update": INCREMENT, "return": "after"}), Case({"filter": {}, "update": INCREMENT, "many": True})],
    "POST /collections/{collection}/delete": [Case({"filter": {}}), Case({"filter": {}, "many": True})],
    "POST /collections/{collection}/alter": [Case({"before_images": True})],
    "POST /collections/{collection}/rename": [Case({"to": "other", "drop_target": True})],
    "POST /collections/{collection}/indexes": [Case({"keys": {"n": 1}})],
    "PATCH /collections/{collection}/indexes/{name}": [Case({"expire_after": 5})],
    "DELETE /collections/{collection}/indexes/{name}": [Case()],
    "POST /databases": [Case({"name": "{database}_new"})],
    "POST /databases/{database}/collections": [Case({"name": "new"})],
    "POST /databases/{database}/rename": [Case({"to": "{database}_new"})],
    "DELETE /databases/{database}": [Case()],
}
#: Valid bodies for the routes that refuse the key.
KEYLESS_BODIES = {
    "POST /users": {"username": "u", "password": "a long password"}, "POST /users/create": {"username": "u", "password": "a long password"},
    "PUT /users/{name}": {"role": "read"}, "PUT /databases/{database}/limits": {},
    "POST /collections/{collection}/materialize": {"pipeline": [{"$out": "copy"}]},
}


def writing_routes() -> dict[str, bool]:
    """Whether each route lists the header."""
    generate = [sys.executable, ROOT / "Tests/scripts/generate.py", "--openapi"]
    paths = json.loads(subprocess.run(generate, capture_output=True, check=True).stdout)["paths"]
    return {f"{method.upper()} {path}": "IdempotencyKey" in json.dumps(operation) for path, item in paths.items() for method, operation in item.items()
            if method in ("post", "put", "patch", "delete") and path.rsplit("/", 1)[1] not in READS}


def canonical(route: str) -> str:
    """The route that an alias stands for."""
    route = re.sub(r"/databases/\{database\}(?=/batch|/collections/)", "", route).replace("/documents", "")
    return route.replace("/document", "/collections/{collection}/{id}")


ROUTES = writing_routes()
DATABASE_NUMBERS = itertools.count()
CHANNEL_WRITE = "POST /channels/{name}"
KEYED = [pytest.param(route, case, id=f"{route} {number}") for route, takes_key in ROUTES.items() if takes_key and route != CHANNEL_WRITE
         for number, case in enumerate(CASES[canonical(route)])]


def prepare(api: Http, database: str) -> None:
    assert api("PUT", f"/collections/c/k?database={database}", {"n": 1})[0] in (200, 201)
    api("DELETE", f"/collections/c/indexes/i?database={database}")
    assert api("POST", f"/collections/c/indexes?database={database}", {"keys": {"at": 1}, "name": "i", "expire_after": 60})[0] == 201


def contents(api: Http, database: str) -> dict:
    """The databases, and all that a write can change in one of them."""
    def of(name: str) -> tuple:
        path = f"/databases/{database}/collections/{name}"
        indexes = [(each["name"], each.get("expire_after")) for each in api("GET", f"{path}/indexes")[1]["indexes"]]
        return api("GET", f"{path}/documents?rev=true")[1], api("POST", f"{path}/describe")[1], indexes

    return {"": api("GET", "/databases")[1]} | {name: of(name) for name in api("GET", f"/databases/{database}/collections")[1]["collections"]}


@pytest.mark.parametrize("route, case", KEYED)
def test_a_retry_changes_nothing_and_gets_the_first_response(api, route, case):
    database = f"d{next(DATABASE_NUMBERS)}"
    names = {"database": database, "collection": "c", "id": "k", "name": "i"} | case.names
    method, path = route.format(**names).split()
    path += "?collection={collection}&id={id}".format(**names) if path == "/document" else "?_=0"
    body = None if case.body is None else json.loads(json.dumps(case.body).replace("{database}", database))

    def send() -> tuple:
        status, response = api(method, path + case.query, body, Idempotency_Key="once", X_Nexa_Database=database, **case.headers)
        # An index is described as it is now.
        return status, {key: value for key, value in response.items() if key not in ("entries", "disk_bytes")}

    prepare(api, database)
    first = send()
    assert first[0] in (200, 201), first
    # Another client writes before the retry.
    prepare(api, database)
    api("PUT", f"/collections/c/new?database={database}", {"n": 9})
    before = contents(api, database)
    assert send() == first and contents(api, database) == before


@pytest.mark.parametrize("line, body, change", [
    ("PUT /collections/new", {}, {"before_images": True}),
    ("POST /collections/c/alter", {"before_images": True}, {"before_images": False}),
    ("POST /collections/c/rename", {"to": "d"}, {"to": "e"}),
    ("POST /collections/c/indexes", {"keys": {"n": 1}}, {"unique": True}),
    ("PATCH /collections/c/indexes/i", {"expire_after": 5}, {"expire_after": 6}),
    ("POST /databases/{database}/rename", {"to": "renamed"}, {"to": "elsewhere"}),
    ("POST /collections/c/update", {"filter": {}, "update": INCREMENT}, {"many": True}),
    ("POST /collections/c/delete", {"filter": {}}, {"many": True}),
    ("POST /collections/c", {"n": 1}, {"n": 2}),
    ("PUT /collections/c/k", {"n": 1}, {"n": 2}),
])
def test_a_key_is_refused_for_another_body(api, name, line, body, change):
    prepare(api, name)
    method, path = line.format(database=name).split()
    first, second = (api(method, path, each, Idempotency_Key="once", X_Nexa_Database=name) for each in (body, body | change))
    assert first[0] in (200, 201) and (second[0], second[1].get("field")) == (400, "op_id")


def test_a_channel_applies_a_batch_with_a_key_once(api, name):
    path = f"/channels/meter?collection={name}"
    batch = {"owner": api("PUT", path)[1]["owner"], "sequence": 1, "source_offset": "1", "operations": [{"op": "create", "data": {}}]}
    assert [api("POST", path, batch, Idempotency_Key="once")[0] for _ in range(2)] == [200, 200]
    assert ROUTES[CHANNEL_WRITE] and api("POST", f"/collections/{name}/count")[1]["count"] == 1


@pytest.mark.parametrize("route", [route for route, takes_key in ROUTES.items() if not takes_key])
def test_a_route_that_cannot_honour_the_key_refuses_it(api, route):
    method, path = route.format(database="default", collection="c", name="n", id=1).split()
    query = "?collection=c" if path.startswith("/channels") else ""
    status, problem = api(method, path + query, KEYLESS_BODIES.get(canonical(route)), Idempotency_Key="once")
    assert (status, problem["header"]) == (400, "Idempotency-Key")


@pytest.mark.parametrize("dropped", ["/k", ""])
def test_a_merge_patch_is_repeated_after_its_document_is_gone(api, name, dropped):
    path = f"/collections/{name}"
    revision = api("PUT", f"{path}/k", {"n": 1})[1]["_rev"]

    def send(patch: dict, key: str = "once") -> tuple:
        return api("PATCH", f"{path}/k", patch, Idempotency_Key=key, If_Match=f'"{revision}"', **MERGE_PATCH)

    first = send({"n": 2})
    assert first[0] == 200 and send({"n": 2}) == first
    assert (send({"n": 3})[0], send({"n": 2}, key="other")[0]) == (400, 412)
    api("DELETE", path + dropped)
    assert send({"n": 2}) == first and send({"n": 2}, key="other")[0] == 412
    assert api("GET", f"{path}/k")[0] == 404 and (name in api("GET", "/collections")[1]["collections"]) == bool(dropped)
