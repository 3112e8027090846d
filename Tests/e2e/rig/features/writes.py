"""Steps that write documents."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import nexadb

from . import samples
from .application import Application, note
from .keys import Key, id_order, key_of
from .model import Collection, Refusal, assert_same


class Plan(NamedTuple):
    #: Collections, and operations as a batch takes them.
    writes: list[tuple[str, dict]]
    after: dict[str, Collection]
    #: If the last write must be refused, the codes that it may get.
    codes: tuple[str, ...]


def plan(app: Application, names: list[str], is_batch: bool = False, may_expire: bool = True) -> Plan:
    """A write to each name, up to the first that must be refused."""
    rng, after, writes, keys = app.rng, {name: app.model[name].copy() for name in set(names)}, [], []
    try:
        for name in names:
            key, target = app.key(), after[name]
            kind = rng.choice(["create", "put"] + ["put", "update", "update", "update", "delete"] * (key in target.documents))
            new, write = samples.valid_document(rng, key), {"op": kind, "key": key.argument}
            writes.append((name, write))
            keys.append((name, key))
            if kind == "delete":
                del target.documents[key]
            elif kind == "update":
                old, changed = target.documents[key], rng.choice(samples.FIELDS)
                fields = {changed: new[changed]} | samples.any_fields(rng, may_expire)
                write["updates"] = {"$set": fields, "$inc": {"count": 1}}
                target.put(old | fields | {"count": old.get("count", 0) + 1})
            else:
                write["data"] = new | samples.any_fields(rng, may_expire)
                target.put(write["data"], must_be_new=kind == "create")
            if not is_batch:
                target.expire(key)
    except Refusal as refusal:
        return Plan(writes, after, refusal.args)
    for name, key in keys:
        after[name].expire(key)
    return Plan(writes, after, ())


def atomically(app: Application, planned: Plan, execute: Callable[[], object]) -> None:
    """All of the writes apply, or none."""
    try:
        execute()
    except nexadb.ServerError as error:
        assert error.code in planned.codes, (planned.codes, planned.writes)
        note("outcome", name="refused write")
    else:
        assert not planned.codes, (planned.codes, planned.writes)
        app.model |= planned.after


def send(target: nexadb.Collection, operation: dict) -> None:
    match operation["op"]:
        case "create":
            target.insert_one(operation["data"])
        case "put":
            target.put(operation["key"], operation["data"])
        case "update":
            assert target.update(operation["key"], operation["updates"])
        case "delete":
            assert target.delete(operation["key"])


def write(app: Application, name: str, client: nexadb.NexaClient | None = None) -> None:
    planned = plan(app, [name])
    atomically(app, planned, lambda: send((client or app.db).collection(name), planned.writes[0][1]))


def batch(app: Application, name: str) -> None:
    planned = plan(app, [name] * 4, is_batch=True)
    atomically(app, planned, lambda: app.db.batch_write(name, operations=[each for _, each in planned.writes], atomic=True))


def transaction(app: Application, name: str) -> None:
    filters, predicate, options = samples.condition(app.rng, app.key())
    planned = plan(app, [name, *app.rng.choices(sorted(app.model), k=3)])

    def body(tx: nexadb.Transaction) -> None:
        for target, operation in planned.writes:
            send(tx.collection(target), operation)
        assert_same(tx.collection(name).find(filters, **options), planned.after[name].where(predicate), (filters, planned.writes))
    atomically(app, planned, lambda: app.db.transaction(body))


def contend(app: Application, name: str) -> None:
    """Concurrent read-modify-write transactions lose no update."""
    def increment(tx: nexadb.Transaction) -> None:
        tx.update(name, key.argument, {"count": tx.get(name, key.argument)["count"] + 1})

    new = samples.valid_document(app.rng, key := app.key())
    app.db.collection(name).put(key.argument, new | {"count": 0})
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(app.db.transaction, [increment] * 9))
    app.model[name].put(new | {"count": 9})


def write_many(app: Application, name: str) -> None:
    filters, predicate, options = samples.valid_condition(app.rng, app.key())
    documents, matches = app.model[name].documents, app.model[name].where(predicate)
    if app.rng.random() < 0.2:
        count = app.db.collection(name).delete_many(filters, **options)
        for key in matches:
            del documents[key]
    else:
        count = app.db.collection(name).update_many(filters, {"$inc": {"n": 1, "price": 1}}, **options).modified
        documents |= {key: old | {"n": old["n"] + 1, "price": old["price"] + 1} for key, old in matches.items()}
    assert count == len(matches), (filters, count, len(matches))


def claim(app: Application, name: str, order: dict) -> tuple[dict[Key, dict], list[Key]]:
    """Six concurrent find-and-modifies each take another match. Returns all matches, and those
    taken."""
    filters, predicate, options = samples.valid_condition(app.rng, app.key())
    matches, token = app.model[name].where(predicate), app.rng.getrandbits(40)

    def take(_: int) -> dict | None:
        return app.db.collection(name).find_one_and_update(filters | {"claim": {"$ne": token}}, {"$set": {"claim": token}}, **order, **options)
    with ThreadPoolExecutor(3) as pool:
        found = list(filter(None, pool.map(take, range(6))))
    taken = [Key(each["_id"]) for each in found]
    assert len(taken) == min(6, len(matches)), (filters, taken, len(matches))
    assert_same(found, {key: matches.get(key) for key in taken}, filters)
    app.model[name].documents |= {key: matches[key] | {"claim": token} for key in taken}
    return matches, taken


def claim_first(app: Application, name: str) -> None:
    matches, taken = claim(app, name, {"sort": "price"})
    assert set(taken) == set(sorted(matches, key=lambda key: (matches[key]["price"], id_order(matches[key])))[:6]), taken


def claim_any(app: Application, name: str) -> None:
    claim(app, name, {"any_order": True})


def load(app: Application, name: str) -> None:
    target = app.created(name)
    with app.db.collection(name).bulk_writer() as writer:
        for key in map(key_of, range(app.key_count)):
            if key not in target.documents:
                target.put(new := samples.valid_document(app.rng, key))
                writer.insert(new)
                if len(target.documents) % 2000 == 0:
                    writer.flush()
                    note("waiting")
