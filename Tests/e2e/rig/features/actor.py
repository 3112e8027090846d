"""One application with a database of its own: actor.py SITE SEED KEY_COUNT.

Nobody else writes there, so the model predicts every response whatever fails in the clusters. The
seed decides the steps, but not how many of them run beside a move. The program prints a line of
JSON for each step, and ends after its standard input does.
"""
import itertools
import logging
import select
import sys
from collections.abc import Callable
from pathlib import Path

from . import access, catalog, dialects, ingest, reads, writes
from .application import Application, note
from .model import NAMES
from .recovery import Recovery
from .site import PASSWORD, Site
from .streams import Mirror, Streams

Step = Callable[[Application, str], object]


class Actor:
    def __init__(self, app: Application) -> None:
        self.app, self.access, mirror = app, access.Access(app), Mirror(app)
        note("secret", text=PASSWORD)
        writes.load(app, NAMES[0])
        self.streams = streams = Streams(app, mirror)
        recovery, other = Recovery(app, streams), dialects.Dialects(app)
        #: Each step, and how often it occurs in a round. These also run during a move.
        self.mobile: dict[Step, int] = {
            writes.write: 40, writes.batch: 8, writes.transaction: 8, writes.contend: 2, writes.write_many: 6, writes.claim_first: 3,
            writes.claim_any: 2, reads.find: 20, reads.top: 3, reads.pages: 4, reads.group: 3, reads.hash_join: 3, reads.text_search: 4,
            reads.vector_search: 4, reads.scan: 2, other.verbatim: 3, ingest.channel: 3, ingest.upload: 1, self.access.restricted: 4,
            streams.follow: 8, streams.backfill: 6, streams.acknowledge: 4, streams.expire: 1,
        } | ({other.pymongo: 3} if dialects.MongoClient else {})
        #: These make a move copy again, so they run only at its start.
        self.reshaping: dict[Step, int] = {
            catalog.validate: 3, catalog.rename: 2, catalog.rebuild: 2, catalog.merge: 3, catalog.out: 1, writes.load: 2}
        #: These must know which cluster has the database.
        self.stationary: dict[Step, int] = {
            reads.lease: 2, self.access.grant: 1, self.access.rotate_key: 1, self.access.limit_streams: 1, access.limit_storage: 1,
            recovery.restore: 1, recovery.restore_database: 1, recovery.back_up_database: 1, recovery.rename_database: 1, self.move: 2}

    def run(self) -> None:
        app, weights, steps = self.app, self.mobile | self.reshaping | self.stationary, []
        note("steps", names=[step.__name__ for step in weights])
        while not select.select([sys.stdin], [], [], 0)[0]:
            steps = steps or app.rng.sample(list(weights), sum(weights.values()), counts=weights.values())
            self.take(steps.pop())
            if not steps:
                note("round")
        for name in app.model:
            reads.scan(app, name)
        ingest.check_uploads(app)
        self.streams.follow(app)
        for query in (self.streams.consumer, self.streams.starting):
            query.catch_up(app)

    def take(self, step: Step) -> None:
        name = self.app.rng.choice(sorted(self.app.model))
        note("step", name=step.__name__, collection=name)
        step(self.app, name)

    def move(self, app: Application, _: str) -> None:
        """To the other cluster, while the other steps continue."""
        numbers = itertools.count()

        def meanwhile() -> None:
            weights = self.mobile | (self.reshaping if next(numbers) < 15 else {})
            self.take(*app.rng.choices(list(weights), weights.values()))

        source, app.is_moving = app.home, True
        note("moving", source=source)
        app.tool(source, "move", app.database, "--to", ",".join(app.site.members(app.away)), meanwhile=meanwhile)
        app.home, app.is_moving, app.has_moved = app.away, False, True
        note("moved", source=source)
        if app.rng.random() < 0.5:
            # The consumer reads only between steps, and the source's WAL outlasts that.
            app.tool(source, "move", app.database, "--drop-copy", "--force")
            note("outcome", name="dropped copy")
        access.check_limits(app)


if __name__ == "__main__":
    logging.disable(logging.WARNING)
    Actor(Application(Site(Path(sys.argv[1])), sys.argv[2], int(sys.argv[3]))).run()
