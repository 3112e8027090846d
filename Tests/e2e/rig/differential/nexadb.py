"""Cases as requests to a node: without the indexes, with them, and with a hint for each."""
import shutil

from .. import typed, wire
from ..node import Node
from ..official import official_client
from . import NEW_KEY, Case

# Every dropped collection leaves range tombstones, which slow a node until they are compacted.
DROPS_PER_NODE = 1000
SERVER_FIELDS = ("_created_at", "_updated_at")
READS = {"find": (wire.QUERY, "documents"), "count": (wire.COUNT, "count"), "distinct": (wire.DISTINCT, "values"),
         "aggregate": (wire.AGGREGATE, "documents")}


def cleaned(value, new_key: str | None = None):
    """Without the server's fields, which $$ROOT and $lookup carry to any depth."""
    if type(value) is dict:
        return {name: cleaned(each, new_key) for name, each in value.items() if name not in SERVER_FIELDS}
    if type(value) is list:
        return [cleaned(each, new_key) for each in value]
    return NEW_KEY if new_key and value == new_key else value


def refusal(response: wire.Answer) -> dict:
    return {"error": f"{response.code}: {response.value.get('error')}"}


def fields_of(operation: dict) -> dict:
    """Without the keys that only tell the runner what to send and how to compare."""
    return {name: value for name, value in operation.items() if name not in ("op", "ordered")}


class NexaDB:
    def __init__(self, node: Node):
        self.node, self.link = node, node.wire(timeout=120)
        self.link.connect()
        self.loaded, self.drops, self.clients = {}, 0, {}

    def start_empty(self):
        self.close()
        self.node.kill()
        shutil.rmtree(self.node.data)
        self.__init__(self.node.start())

    def close(self):
        for connection in (self.link, *self.clients.values()):
            connection.close()

    def send(self, kind: int, database: str, **fields):
        self.link.send(kind, {"database": database, "collection": "c", "durability": "os", **fields})

    def ask(self, kind: int, database: str, **fields) -> wire.Answer:
        self.send(kind, database, **fields)
        return self.link.recv()

    def create_indexes(self, database: str, indexes: list[dict]) -> dict | None:
        for number, index in enumerate(indexes):
            response = self.ask(wire.CREATE_INDEX, database, name=f"i{number}", **index)
            if response.type != wire.SUCCESS or response.value["state"] != "ready":
                return refusal(response)
        return None

    def load(self, database: str, documents: list[dict], indexes: list[dict]) -> dict | None:
        """Returns the refusal, if any."""
        state = repr((documents, indexes))
        if self.loaded.get(database) == state:
            return None
        self.loaded[database] = None
        self.drops += 1
        self.ask(wire.DROP_COLLECTION, database)
        self.ask(wire.CREATE_COLLECTION, database)
        # Half of the entries come from the build of the index, and half from writes that maintain it.
        for part, then in ((documents[::2], indexes), (documents[1::2], [])):
            if part and (response := self.ask(wire.BATCH_WRITE, database, documents=part)).type != wire.SUCCESS:
                return refusal(response)
            if refused := self.create_indexes(database, then):
                return refused
        self.loaded[database] = state
        return None

    def run(self, case: Case) -> dict[str, dict]:
        """The outcome of each way to run the case. A crash is an outcome, and the node is replaced."""
        if self.drops >= DROPS_PER_NODE:
            self.start_empty()
        try:
            return self.outcomes(case)
        except (wire.Closed, ConnectionError):
            self.node.kill()
            last_words = self.node.output()[-600:]
            self.start_empty()
            return {"scan": {"crash": last_words}}

    def outcomes(self, case: Case) -> dict[str, dict]:
        operation = case.operation
        if operation["op"] in ("insert", "createIndex"):
            return {"scan": self.constrain(case)}
        if operation["op"] == "validate":
            return {"scan": self.validate(case)}
        unique = [index for index in case.indexes if index.get("unique")]
        ways = {"scan": ("plain", {"hint": "none"} if unique else {})}
        refused = self.load("plain", case.documents, unique)
        if case.indexes and not refused:
            refused = self.load("indexed", case.documents, case.indexes)
            ways["planner"] = ("indexed", {})
            ways |= {f"hint i{number}": ("indexed", {"hint": f"i{number}"}) for number in range(len(case.indexes))}
        if refused:
            return {"scan": refused}
        if operation["op"] == "bulk":
            return {way: self.bulk(case, ways[way][0]) for way in ("scan", "planner") if way in ways}
        if operation["op"] in READS:
            kind, result = READS[operation["op"]]
            for database, hint in ways.values():
                self.send(kind, database, **fields_of(operation), **hint)
            outcomes = {way: self.outcome(self.link.recv(), lambda value: cleaned(value[result])) for way in ways}
            if operation.get("sort") and not operation.keys() & {"skip", "limit"}:
                outcomes |= {f"{way}, in pages": self.pages(case, *ways[way]) for way in ("scan", "hint i0") if way in ways}
        else:
            outcomes = {way: self.write(case, database, hint) for way, (database, hint) in ways.items()}
        return {way: outcome for way, outcome in outcomes.items() if outcome}

    @staticmethod
    def outcome(response: wire.Answer, result) -> dict | None:
        """None where the hinted index cannot serve the operation."""
        if response.type == wire.SUCCESS:
            return {"result": result(response.value)}
        return None if response.value.get("field") == "hint" else refusal(response)

    def pages(self, case: Case, database: str, hint: dict) -> dict | None:
        rows, page = [], True
        while page and len(rows) <= len(case.documents):
            response = self.ask(wire.QUERY, database, **fields_of(case.operation), **hint, page=page, limit=len(case.documents) // 3 + 1)
            if response.type != wire.SUCCESS:
                return self.outcome(response, None)
            rows, page = rows + response.value["documents"], response.value["next"]
        return {"result": cleaned(rows)}

    def write(self, case: Case, database: str, hint: dict) -> dict | None:
        operation = case.operation
        fields = {name: operation[name] for name in ("filter", "many", "upsert", "sort", "return", "projection") if name in operation}
        if "replacement" in operation:
            fields["data"] = operation["replacement"]
        elif "arrayFilters" in operation:
            fields["updates"] = {**operation["update"], "$arrayFilters": operation["arrayFilters"]}
        elif "update" in operation:
            fields["updates"] = operation["update"]
        elif "pipeline" in operation:
            fields = {"pipeline": operation["pipeline"]}
        if "collation" in operation:
            fields["collation"] = operation["collation"]
        kind = {"update": wire.UPDATE_BY_FILTER, "delete": wire.DELETE_BY_FILTER, "materialize": wire.MATERIALIZE}[operation["op"]]
        response = self.ask(kind, database, **fields, **hint)
        upserted = response.value.get("upserted_id")
        new_key = upserted if type(upserted) is str and len(upserted) == 16 and upserted not in repr(operation) else None

        def result(value):
            if "pipeline" in operation:
                return []
            if "return" in operation:
                return cleaned(value["document"], new_key)
            return value["deleted"] if operation["op"] == "delete" else [value["matched"], value["modified"], upserted is not None]

        outcome = self.outcome(response, result)
        after = cleaned(self.ask(wire.QUERY, database).value["documents"])
        self.restore(database, case.documents, after)
        return outcome and {**outcome, "after": cleaned(after, new_key)}

    def bulk(self, case: Case, database: str) -> dict:
        api = official_client()

        def model(write: dict) -> object:
            if "insert" in write:
                return api.InsertOne(write["insert"])
            if write["op"] == "delete":
                return (api.DeleteMany if write["many"] else api.DeleteOne)(write["filter"])
            if write.get("many"):
                return api.UpdateMany(write["filter"], write["update"], write["upsert"])
            kind, change = (api.UpdateOne, write["update"]) if "update" in write else (api.ReplaceOne, write["replacement"])
            return kind(write["filter"], change, write["upsert"], sort=write["sort"])

        if database not in self.clients:
            self.clients[database] = api.NexaClient(f"nexadb://127.0.0.1:{self.node.port}/{database}?durability=os")
        try:
            done = self.clients[database].collection("c").bulk_write(map(model, case.operation["writes"]), ordered=case.operation["ordered"])
        except api.BulkWriteError as error:
            done = error.result
        after = cleaned(self.ask(wire.QUERY, database).value["documents"])
        self.restore(database, case.documents, after)
        return {"result": {**{name: getattr(done, name) for name in ("inserted", "matched", "modified", "deleted")},
                           "upserted": sorted(done.upserted_ids), "failed": [each.index for each in done.errors]}, "after": after}

    def restore(self, database: str, documents: list[dict], after: list[dict]):
        before, now = ({typed.id_order(each["_id"]): each for each in state} for state in (documents, after))
        changed = [key for key in now if repr(now[key]) != repr(before.get(key))]
        undo = [{"op": "delete", "key": now[key]["_id"]} for key in changed]
        undo += [{"op": "put", "key": each["_id"], "data": each} for key, each in before.items() if key in changed or key not in now]
        if undo:
            response = self.ask(wire.BATCH_WRITE, database, operations=undo)
            assert response.type == wire.SUCCESS, response.value

    def validate(self, case: Case) -> dict:
        self.drops += 1
        self.ask(wire.DROP_COLLECTION, "validated")
        response = self.ask(wire.CREATE_COLLECTION, "validated", validator={"$jsonSchema": case.operation["schema"]})
        if response.type != wire.SUCCESS:
            return refusal(response)
        self.ask(wire.BATCH_WRITE, "validated", documents=case.documents, atomic=False, ordered=False)
        return {"result": [document["_id"] for document in self.ask(wire.QUERY, "validated").value["documents"]]}

    def constrain(self, case: Case) -> dict:
        indexes, inserts = case.operation["indexes"], case.operation["op"] == "insert"
        refused = self.load("unique", [], indexes) if inserts else self.load("unique", case.documents, [])
        self.loaded["unique"] = None
        if refused or not inserts:
            return refused or self.create_indexes("unique", indexes) or {"result": "built"}
        for document in case.documents:
            self.ask(wire.CREATE, "unique", data=document)
        return {"result": [document["_id"] for document in self.ask(wire.QUERY, "unique").value["documents"]]}
