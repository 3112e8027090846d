"""Steps that change collections and indexes."""
from ..waiting import wait_until
from . import model, writes
from .application import Application, unless_interrupted
from .keys import Key


def validate(app: Application, name: str) -> None:
    app.model[name].is_validated ^= True
    with app.audited("ALTER_COLLECTION", app.database, database=app.database, collection=name):
        app.db.collection(name).alter(validator=model.VALIDATOR if app.model[name].is_validated else {})


def rename(app: Application, name: str) -> str:
    with app.audited("RENAME_COLLECTION", app.database, database=app.database, collection=name):
        app.db.collection(name).rename(target := app.other(name), drop_target=True)
    app.model[target] = app.model.pop(name)
    return target


def rebuild(app: Application, name: str) -> None:
    """Writes and a rename run beside the build."""
    index = app.rng.choice(list(model.INDEXES))
    app.db.drop_index(name, index)
    app.db.create_index(name, name=index, wait=False, **model.INDEXES[index])
    if app.rng.random() < 0.3:
        name = rename(app, name)
    for _ in range(10):
        writes.batch(app, name)
    app.db.create_index(name, name=index, **model.INDEXES[index])


def materialize(app: Application, name: str, last: dict) -> dict[Key, dict]:
    """Returns the rows. Clients do not retry this request, so the manual has the program do it."""
    n = app.rng.randrange(36)
    pipeline = [{"$match": {"n": {"$gte": n, "$lt": n + 4}}}, {"$unset": "login"}, last]
    wait_until(lambda: unless_interrupted(lambda: app.db.collection(name).materialize(pipeline)) is not None, last)
    rows = app.model[name].where(lambda d: n <= d["n"] < n + 4)
    return {key: {field: value for field, value in row.items() if field != "login"} for key, row in rows.items()}


def merge(app: Application, name: str) -> None:
    target, mode = app.other(name), app.rng.choice(["merge", "replace", "keepExisting"])
    documents = app.created(target).documents
    for key, row in materialize(app, name, {"$merge": {"into": target, "whenMatched": mode}}).items():
        documents[key] = {"merge": documents.get(key, {}) | row, "replace": row, "keepExisting": documents.get(key, row)}[mode]


def out(app: Application, name: str) -> None:
    """The target keeps its indexes, but must have none for search. It loses its channel."""
    old = app.created(target := app.other(name))
    for index in ("text", "vector"):
        app.db.drop_index(target, index)
    app.model[target] = model.Collection(materialize(app, name, {"$out": target}), old.is_validated)
    for index in ("text", "vector"):
        app.db.create_index(target, name=index, **model.INDEXES[index])
