"""Steps on the same documents through a verbatim connection and through `nexadb.pymongo`."""
from decimal import Decimal
from typing import Any

import nexadb
from msgpack import ExtType

from . import samples, writes
from .application import Application, read_all
from .keys import Key
from .site import CLUSTERS

try:
    import bson
    from nexadb.pymongo import MongoClient
except ImportError:
    MongoClient = None


def to_bson(value: Any) -> Any:
    match value:
        case {"$ref": collection, "$id": key}:
            return bson.DBRef(collection, key)
        case dict():
            return {name: to_bson(each) for name, each in value.items()}
        case list():
            return [to_bson(each) for each in value]
        case Decimal():
            return bson.Decimal128(value)
        case nexadb.ObjectId():
            return bson.ObjectId(str(value))
        case ExtType():
            return bson.Binary(value.data[1:], value.data[0])
    return value


class Dialects:
    def __init__(self, app: Application) -> None:
        self.client = app.client(verbatim=True)
        if MongoClient:
            self.mongo = MongoClient(app.site.uri(CLUSTERS[0], app.database, app.database), tz_aware=True, uuidRepresentation="standard")

    def verbatim(self, app: Application, name: str) -> None:
        """`id` is an ordinary field, a generated key is an ObjectId, and no field is added."""
        target, new = self.client.collection(name), samples.valid_document(app.rng, app.key()) | {"id": "its own"}
        del new["_id"]
        key = target.insert_one(new)["_id"]
        assert isinstance(key, nexadb.ObjectId), key
        app.model[name].put({"_id": key} | new)
        writes.write(app, name, self.client)
        filters, predicate, options = samples.condition(app.rng, Key(key))
        found = read_all(lambda: target.find(filters, **options))
        assert {Key(each["_id"]): each for each in found} == app.model[name].where(predicate), filters
        app.pulse()

    def pymongo(self, app: Application, name: str) -> None:
        target, owner = self.mongo[app.database][name], samples.reference(app.rng.randrange(30))
        new = samples.valid_document(app.rng, key := app.key())
        changed = new | {"owner": owner, "n": new["n"] + 1}
        selection, updates = to_bson({"_id": key.id}), to_bson({"$set": {"owner": owner}, "$inc": {"n": 1}})
        assert target.replace_one(selection, to_bson(new), upsert=True).matched_count == (key in app.model[name].documents), key
        with self.mongo.start_session() as session:
            found = session.with_transaction(lambda _: target.find_one_and_update(selection, updates, return_document=True, session=session))
        assert found == to_bson(changed), (found, changed)
        app.model[name].put(changed)
        expected = app.model[name].where(lambda d: owner in samples.elements(d["owner"]))
        assert target.count_documents({"owner": to_bson(owner)}) == len(expected), owner
        app.pulse()
