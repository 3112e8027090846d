"""Steps with grants, limits and API keys."""
import nexadb

from .. import wire
from ..waiting import wait_until
from . import model, samples, writes
from .application import Application, ask, note, persist, unless_interrupted
from .site import ADMIN, CLUSTERS, PASSWORD

STREAM_COUNT_MAX = 2


class Access:
    """The clerk has a password and grants on collections. The robot has an API key and a limit."""

    def __init__(self, app: Application) -> None:
        self.clerk, self.robot = f"{app.database}_clerk", f"{app.database}_robot"
        self.grants = dict(zip(model.NAMES, ("write_data", "read", None), strict=True))
        app.admin.create_user(self.clerk, PASSWORD, "write_data", databases=self.databases(app))
        self.client = app.client(username=self.clerk, password=PASSWORD)
        #: It is rotated only on the owner, and every move takes it along.
        self.key = app.admin.create_user(self.robot, PASSWORD, "read", databases={app.database: "read"})["api_key"]
        app.administer(wire.ALTER_USER, username=self.robot, limits={"max_streams": STREAM_COUNT_MAX})

    def databases(self, app: Application) -> dict[str, str]:
        return {f"{app.database}/{name}": role for name, role in (self.grants | {"marker": "write_data"}).items() if role}

    def grant(self, app: Application, _: str) -> None:
        """After the first move, each cluster has an account of its own."""
        self.grants = dict(zip(model.NAMES, app.rng.sample(list(self.grants.values()), len(self.grants)), strict=True))
        for cluster in CLUSTERS if app.has_moved else [app.home]:
            with app.audited("ALTER_USER", ADMIN, account=self.clerk):
                wait_until(lambda: unless_interrupted(lambda: app.admins[cluster].alter_user(self.clerk, databases=self.databases(app))))

    def restricted(self, app: Application, name: str) -> None:
        """Grants belong to names, so they follow neither a rename nor a swap."""
        def denied(event: str) -> object:
            return app.audited(event, self.clerk, "FORBIDDEN", database=app.database, collection=name)

        target = self.client.collection(name)
        app.pulse(self.client)
        if self.grants[name] == "write_data":
            writes.write(app, name, self.client)
        else:
            with denied("DELETE_BY_FILTER"):
                target.delete_many({})
            note("outcome", name="denial")
        if self.grants[name]:
            assert target.count({}) == len(app.model[name].documents)
        else:
            with denied("COUNT"):
                target.count({})
        with denied("DROP_INDEX"):
            target.drop_index("unique")
        app.pulse()

    def accepts(self, app: Application, key: str) -> bool:
        """Asks from an address of its own, because failed logins delay others from the same
        address."""
        def attempt() -> wire.Answer:
            note("waiting")
            with app.member(source=app.site.read()["spare_address"]) as link:
                return ask(link, wire.CONNECT, dialect="plain", api_key=key)
        response = persist(attempt, "a login")
        assert response.code in (None, "UNAUTHENTICATED"), response.value
        return response.type == wire.SUCCESS

    def rotate_key(self, app: Application, _: str) -> None:
        """An interrupted rotation is repeated without an overlap, which might or might not be the
        old key's."""
        def rotate() -> dict | None:
            return unless_interrupted(lambda: app.admin.alter_user(self.robot, new_api_key=True, api_key_ttl_s=7200, api_key_overlap_s=overlap))

        old, overlap = self.key, app.rng.choice([None, 3600])
        with app.audited("ALTER_USER", ADMIN, account=self.robot):
            if not (response := rotate()):
                overlap = None
                response = wait_until(rotate, "a new key")
        self.key = new = response["api_key"]
        note("secret", text=new)
        assert self.accepts(app, new) and self.accepts(app, old) == bool(overlap), overlap
        note("outcome", name="accepted old key" if overlap else "refused old key")

    def limit_streams(self, app: Application, name: str) -> None:
        """The streams of an earlier attempt count until the node has noticed its end."""
        def attempt() -> bool:
            with app.member() as link:
                app.log_in(link, api_key=self.key)
                codes = [ask(link, wire.SUBSCRIBE_CHANGES, number + 1, collection="unwritten").code for number in range(STREAM_COUNT_MAX + 1)]
            assert codes[-1] == "QUOTA_EXCEEDED" and set(codes) <= {None, "QUOTA_EXCEEDED"}, codes
            return codes.count(None) == STREAM_COUNT_MAX
        persist(attempt, "as many streams as the limit allows")


def set_limits(app: Application, **limits: int) -> None:
    with app.audited("ALTER_DATABASE", ADMIN, database=app.database):
        app.administer(wire.ALTER_DATABASE, database=app.database, limits=limits)
    app.limits = limits


def check_limits(app: Application) -> None:
    app.pulse()
    assert (app.db.database_stats().get("limits") or {}) == app.limits, app.limits


def limit_storage(app: Application, name: str) -> None:
    """Writes succeed until the node has measured the database. Then only deletes do, until the
    limit is raised."""
    def is_refused() -> bool:
        new = samples.valid_document(app.rng, key := app.key())
        try:
            app.db.collection(name).put(key.argument, new)
        except nexadb.ServerError as error:
            assert error.code == "QUOTA_EXCEEDED", error
            assert app.db.collection(name).delete(key.argument) == bool(app.model[name].documents.pop(key, None))
            return True
        app.model[name].put(new)
        note("waiting")
        return False
    set_limits(app, max_stored_bytes=1)
    persist(is_refused, "a refused write")
    set_limits(app, max_stored_bytes=app.rng.randrange(1 << 30, 1 << 31), max_connections=500)
    check_limits(app)
