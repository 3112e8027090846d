"""Steps that restore a collection or the database, or rename the database. Later steps use the
result."""
import shutil
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

import nexadb

from ..archive import moment
from ..waiting import wait_until
from . import access, ingest
from .application import Application, note, read_all
from .keys import Key
from .model import Collection, assert_same
from .site import ADMIN
from .streams import Streams

SKIPPED_DOCUMENTS = 4


class Past(NamedTuple):
    time: str
    #: Its archive has that moment, wherever the database is by now.
    cluster: str
    collections: dict[str, Collection]
    line_count: int


def present(app: Application) -> Past:
    """A restore creates a channel anew, with only its offset."""
    return Past(moment(), app.home, {name: replace(each.copy(), rejected=0) for name, each in app.model.items()}, app.line_count)


def with_directory(create: Callable[[], None]) -> None:
    """No database is created while etcd is down."""
    def attempt() -> bool:
        try:
            create()
        except nexadb.OverloadedError as error:
            assert error.details.get("setting") == "directory", error
            return False
        return True
    wait_until(attempt, "the directory", every=0.1)


def contents(app: Application, database: str) -> dict[str, dict[Key, dict]]:
    return {name: {Key(each["_id"]): each for each in read_all(lambda: app.admin.collection(name, database=database).find({}))}
            for name in app.admin.list_collections(database=database)}


class Recovery:
    def __init__(self, app: Application, streams: Streams) -> None:
        self.streams, self.saved = streams, present(app)

    def archived(self, app: Application) -> tuple[Past, tuple]:
        """The moment of the previous call, and the command that restores it."""
        def is_archived() -> bool:
            end = app.admins[past.cluster].status()["backup"]["restorable_to"]
            note("waiting")
            return bool(end) and datetime.fromisoformat(end) > datetime.fromisoformat(past.time)
        past, self.saved = self.saved, present(app)
        wait_until(is_archived, f"an archive up to {past.time}", every=0.1)
        return past, ("backup", "restore", app.site.repository(past.cluster), "--to", past.time, "--database", app.database,
                      "--scratch-dir", app.site.directory)

    def restore(self, app: Application, name: str) -> None:
        past, command = self.archived(app)
        then = past.collections[source := app.rng.choice(sorted(past.collections))]
        flags, code = [], 0
        if app.rng.random() < 0.5:
            app.db.drop_collection(name)
            app.model[name] = then
        else:
            target, flags = app.model[name], ["--missing-only"]
            missing = {key: each for key, each in then.documents.items() if key not in target.documents}
            accepted = {key: each for key, each in missing.items() if not target.is_duplicate(each)}
            target.documents |= accepted
            code = 0 if accepted == missing else SKIPPED_DOCUMENTS
        app.tool(app.home, *command, "--collection", source, "--into", name, *flags, code=code)
        self.streams.follow(app)

    def restore_database(self, app: Application, _: str) -> None:
        past, command = self.archived(app)
        self.swap_in(app, past, command)

    def back_up_database(self, app: Application, name: str) -> None:
        """Backs it up alone, and undoes the loss of a collection from there."""
        past, repository = present(app), app.site.directory / f"{app.database}-backups"
        app.tool(app.home, "backup", "create", repository, "--database", app.database)
        app.db.drop_collection(name)
        del app.model[name]
        self.swap_in(app, past, ("backup", "restore", repository, "--to", "latest", "--database", app.database, "--scratch-dir", app.site.directory))
        shutil.rmtree(repository)

    def swap_in(self, app: Application, past: Past, command: tuple) -> None:
        """Grants, limits and streams stay with the name."""
        app.tool(app.home, *command, "--into", spare := app.spare_name())
        self.streams.follow(app)
        self.expect_arrival(app, spare)
        with app.audited("RENAME_DATABASE", ADMIN, database=spare):
            app.admin.rename_database(spare, app.database, swap=True)
        app.admin.drop_database(spare)
        app.model, app.line_count = past.collections, past.line_count
        self.check(app)

    def rename_database(self, app: Application, name: str) -> None:
        """There and back. The limits go along, and the streams end."""
        self.streams.expire(app, name)
        spare = app.spare_name()
        with_directory(lambda: app.admin.rename_database(app.database, spare))
        assert app.database not in app.admin.list_databases()
        assert_same(read_all(lambda: app.admin.collection(name, database=spare).find({})), app.model[name].documents, spare)
        with_directory(lambda: app.admin.rename_database(spare, app.database))
        app.pulse()
        self.streams.reopen(app, name, contents(app, app.database))
        self.check(app)

    def expect_arrival(self, app: Application, database: str) -> None:
        app.admin.collection("marker", database=database).put("pulse", {})
        self.streams.mirror.arriving = contents(app, database)

    def check(self, app: Application) -> None:
        self.streams.follow(app)
        assert not self.streams.mirror.arriving, f"no events for {list(self.streams.mirror.arriving)}"
        access.check_limits(app)
        ingest.check_uploads(app)
