"""The commands for databases, collections and indexes, and those that describe the server."""

from __future__ import annotations

from datetime import datetime, timezone
from typing import Any, cast

from ..._core import requests
from ..._core.messages import Request
from ...errors import ConflictError, DuplicateKeyError, NotFoundError
from ...types import Document
from .._commands import check_fields, count_in, document_in, documents_in, matches
from .._errors import BAD_VALUE, INDEX_CONFLICT, INDEX_NOT_FOUND, INVALID_OPTIONS, NAMESPACE_EXISTS, failure
from .._indexes import ID_INDEX, name_of, request_of
from .context import Context
from .cursors import exhausted

#: The version that ODMs are told, and its wire version.
VERSION, WIRE_VERSION = (8, 0, 0), 25
DOCUMENT_BYTE_COUNT_MAX, MESSAGE_BYTE_COUNT_MAX, BATCH_COUNT_MAX, SESSION_MINUTES = 16 << 20, 48_000_000, 100_000, 30
_IMAGES = "changeStreamPreAndPostImages"


async def ping(context: Context) -> Document:
    await context.run(context.backend.engine.call(requests.ping(), preference=context.preference))
    return {}


async def hello(context: Context) -> Document:
    await context.backend.runner.leader()
    limits = {"maxBsonObjectSize": DOCUMENT_BYTE_COUNT_MAX, "maxMessageSizeBytes": MESSAGE_BYTE_COUNT_MAX, "maxWriteBatchSize": BATCH_COUNT_MAX}
    limits |= {"logicalSessionTimeoutMinutes": SESSION_MINUTES, "minWireVersion": 0, "maxWireVersion": WIRE_VERSION}
    now = context.backend.decoder.date(int(datetime.now(timezone.utc).timestamp()), 0)
    return {"isWritablePrimary": True, "ismaster": True, "readOnly": False, "localTime": now, **limits}


async def build_info(context: Context) -> Document:
    await ping(context)
    return {"version": ".".join(map(str, VERSION)), "versionArray": [*VERSION, 0], "modules": [], "maxBsonObjectSize": DOCUMENT_BYTE_COUNT_MAX}


async def list_databases(context: Context) -> Document:
    filters = document_in(context.command, "filter")
    names = (await context.ask(Request.LIST_DATABASES))["databases"]
    databases: list[Document] = [{"name": name} for name in names if matches(filters, {"name": name}, "listDatabases")]
    if context.command.get("nameOnly"):
        return {"databases": databases}
    for each in databases:
        context.database = each["name"]
        try:
            size = await context.ask(Request.GET_DATABASE_STATS, scan=False)
        except NotFoundError:
            continue
        each.update(sizeOnDisk=size["disk_bytes"] + size["index_disk_bytes"], empty=not size["collections_count"])
    databases = [each for each in databases if "empty" in each]
    return {"databases": databases, "totalSize": sum(each["sizeOnDisk"] for each in databases)}


async def list_collections(context: Context) -> Document:
    filters = document_in(context.command, "filter")
    try:
        names: list[str] = (await context.ask(Request.LIST_COLLECTIONS))["collections"]
    except NotFoundError:
        names = []
    collections: list[Document] = []
    for name in names:
        listed: Document = {"name": name, "type": "collection"}
        if not matches(filters, listed, "listCollections"):
            continue
        if not context.command.get("nameOnly"):
            context.collection = name
            try:
                described = await context.ask(Request.DESCRIBE_COLLECTION)
            except NotFoundError:
                continue
            options: Document = (
                {"validator": described["validator"], "validationLevel": described.get("validation_level")} if "validator" in described else {}
            )
            if described.get("before_images"):
                options[_IMAGES] = {"enabled": True}
            listed |= {"options": options, "info": {"readOnly": False}, "idIndex": {"v": 2, "key": {"_id": 1}, "name": ID_INDEX}}
        collections.append(listed)
    return exhausted(f"{context.database}.$cmd.listCollections", collections)


def _settings(command: Document) -> Document:
    """The options of a collection that the command has."""
    images = document_in(command, _IMAGES)
    check_fields(images, {"enabled"}, _IMAGES)
    if command.get(_IMAGES) is not None and not isinstance(images.get("enabled"), bool):
        raise failure(BAD_VALUE, f"{_IMAGES}.enabled must be a Boolean")
    settings = {
        "validator": command.get("validator"),
        "validation_level": command.get("validationLevel"),
        "before_images": images.get("enabled"),
    }
    return {name: value for name, value in settings.items() if value is not None}


async def create(context: Context) -> Document:
    try:
        await context.ask(Request.CREATE_COLLECTION, **_settings(context.command))
    except (ConflictError, DuplicateKeyError) as error:
        raise failure(NAMESPACE_EXISTS, str(error)) from None
    return {}


async def _index_name(context: Context, index: object) -> object:
    """For a name or a key pattern."""
    name = name_of(cast("Document", index), await context.indexes()) if isinstance(index, dict) else index
    if name is None:
        raise failure(INDEX_NOT_FOUND, f"there is not exactly one index with the key {index}")
    return name


async def modify(context: Context) -> Document:
    settings, index = _settings(context.command), document_in(context.command, "index")
    check_fields(index, {"name", "keyPattern", "expireAfterSeconds"}, "the index of collMod")
    if index:
        name = await _index_name(context, index.get("name") or index.get("keyPattern"))
        await context.ask(Request.ALTER_INDEX, name=name, expire_after=count_in(index, "expireAfterSeconds"))
    await context.ask(Request.ALTER_COLLECTION if settings else Request.DESCRIBE_COLLECTION, **settings)
    return {}


async def rename(context: Context) -> Document:
    context.database, _, context.collection = (context.collection or "").partition(".")
    database, _, name = str(context.command.get("to")).partition(".")
    await context.backend.runner.check_rename(context.database, database, context.timeout_ms)
    try:
        await context.ask(Request.RENAME_COLLECTION, to=name, to_database=database, drop_target=context.command.get("dropTarget"))
    except ConflictError as error:
        raise failure(NAMESPACE_EXISTS, str(error)) from None
    return {}


async def drop(context: Context) -> Document:
    try:
        await context.ask(Request.DROP_COLLECTION if "drop" in context.command else Request.DROP_DATABASE)
    except NotFoundError:
        pass
    return {}


async def statistics(context: Context) -> Document:
    is_collection = context.collection is not None
    try:
        size = await context.ask(Request.COLLECTION_STATS if is_collection else Request.GET_DATABASE_STATS)
    except NotFoundError:
        size = dict.fromkeys(("documents_count", "storage_bytes", "disk_bytes", "index_disk_bytes", "collections_count"), 0)
    count, byte_count = size["documents_count"], size["storage_bytes"]
    fields: Document = {"avgObjSize": byte_count // max(count, 1), "storageSize": size["disk_bytes"]}
    if is_collection:
        return {"ns": context.namespace, "count": count, "size": byte_count, "totalIndexSize": size["index_disk_bytes"], **fields}
    fields |= {"objects": count, "dataSize": byte_count, "indexSize": size["index_disk_bytes"]}
    return {"db": context.database, "collections": size["collections_count"], **fields}


async def create_indexes(context: Context) -> Document:
    for fields in [request_of(each) for each in documents_in(context.command, "indexes")]:
        try:
            if fields is None:
                await context.ask(Request.CREATE_COLLECTION)
            # The node responds at its time limit even if the build continues.
            while fields is not None and (index := await context.ask(Request.CREATE_INDEX, **fields))["state"] != "ready":
                if index["state"] == "failed":
                    raise failure(BAD_VALUE, f"the build of index {index['name']} failed: {index.get('error')}")
        except (ConflictError, DuplicateKeyError) as error:
            if fields is not None:
                raise failure(INDEX_CONFLICT, str(error)) if isinstance(error, ConflictError) else error from None
    return {}


async def list_indexes(context: Context) -> Document:
    # Fails for a missing collection, which has no index on `_id` either.
    await context.ask(Request.DESCRIBE_COLLECTION)
    return exhausted(context.namespace, await context.indexes())


async def drop_indexes(context: Context) -> Document:
    await context.ask(Request.DESCRIBE_COLLECTION)
    existing, index = await context.indexes(), context.command.get("index")
    names: list[Any] = cast("list[Any]", index) if isinstance(index, list) else [await _index_name(context, index)]
    if ID_INDEX in names:
        raise failure(INVALID_OPTIONS, "cannot drop _id index")
    for name in [each["name"] for each in existing[1:]] if index == "*" else names:
        await context.ask(Request.DROP_INDEX, name=name)
    return {"nIndexesWas": len(existing)}


COMMANDS = {
    "buildinfo": build_info,
    "collmod": modify,
    "collstats": statistics,
    "create": create,
    "createindexes": create_indexes,
    "dbstats": statistics,
    "drop": drop,
    "dropdatabase": drop,
    "dropindexes": drop_indexes,
    "hello": hello,
    "ismaster": hello,
    "listcollections": list_collections,
    "listdatabases": list_databases,
    "listindexes": list_indexes,
    "ping": ping,
    "renamecollection": rename,
}
