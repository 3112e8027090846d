"""The arguments, the check before the copy, the progress lines and the exit codes."""

from __future__ import annotations

import argparse
import gc
import math
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from typing import NoReturn

from pymongo.errors import PyMongoError

from ..errors import NexaError
from ._catalog import Selection, reason_of
from ._channel import list_channels, unfinished
from ._check import Catalog, oplog_findings, scan
from ._migration import SENDER_COUNT, Migration
from ._report import BadUsage, Losses, Stop, counted, say, warn
from ._source import Source
from ._target import Target

_EPILOG = """exit codes: 0 safe to switch, or a dry run without losses; 1 error; 2 wrong arguments; 3 something cannot be carried over;
4 the verification found a difference; 5 another run has taken over; 130 and 143 interrupted. The same command resumes."""

_OTHER_SOURCE = "check --from. If it is right, --restart drops the copy"


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """The message may quote a connection string."""
        raise BadUsage(f"{message}; see --help")


def _seconds(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


_seconds.__name__ = "positive number"


def _parse(words: list[str]) -> argparse.Namespace:
    parser = _Parser(prog="nexadb-migrate", description="Copies from a running MongoDB to NexaDB, and follows its changes.", epilog=_EPILOG)
    add = parser.add_argument
    add("names", nargs="+", metavar="DATABASE[.COLLECTION]", help="what to migrate")
    for flag, name, variable, what in (("--from", "source", "MONGODB_URI", "a replica set"), ("--to", "target", "NEXADB_URI", "NexaDB")):
        default = os.environ.get(variable)
        add(
            flag,
            dest=name,
            metavar="URI",
            default=default,
            required=not default,
            help=f"the connection string of {what} (default: ${variable})",
        )
    add("--dry-run", action="store_true", help="only report what cannot be carried over")
    add("--allow-loss", action="store_true", help="go on without what cannot be carried over")
    add("--no-scan", action="store_true", help="do not read all documents before the copy; a loss then stops the copy")
    add("--finish", action="store_true", help="once writes have stopped: catch up, compare all documents, build the constraints, and exit")
    add("--reverify", action="store_true", help="compare all documents again")
    add("--restart", action="store_true", help="drop what earlier runs have copied")
    add("--change-stream", action="store_true", help="follow a change stream even if the oplog, which is faster, can be read")
    add("--quiet-time", type=_seconds, default=5, metavar="SECONDS", help="how long --finish waits for further writes (default: 5)")
    add("--progress", type=_seconds, default=5, metavar="SECONDS", help="the interval of progress lines (default: 5)")
    arguments = parser.parse_intermixed_args(words)
    if arguments.dry_run and (arguments.finish or arguments.reverify or arguments.restart):
        parser.error("--dry-run excludes --finish, --reverify and --restart")
    return arguments


def _check(arguments: argparse.Namespace, source: Source, target: Target, selection: Selection, catalog: Catalog, losses: Losses) -> None:
    """Changes nothing, and fences no other run. Only a dry run scans again what that has begun to copy."""
    present = list_channels(target, selection)
    begun = {uuid: checkpoint for channels in present.values() for uuid, checkpoint in channels.items()}
    for checkpoint in begun.values():
        if checkpoint and checkpoint.source != source.name and not arguments.restart:
            raise Stop(f"the target has a migration from the replica set {checkpoint.source}, not {source.name}: {_OTHER_SOURCE}")
    if any(checkpoint and checkpoint.phase == "finished" for checkpoint in begun.values()):
        return
    definitions, findings = catalog.read()
    if unmatched := selection.unmatched(catalog.names):
        # A name without a copy may have been dropped earlier, but a switch must not rest on a typo.
        copied = [] if arguments.restart else [name for name, channels in present.items() if channels]
        unknown = [name for name in unmatched if name in selection.unmatched(copied)]
        if unknown and (arguments.finish or not copied):
            raise BadUsage(f"the source has no {', '.join(unknown)}")
        warn(f"the source has no {', '.join(unmatched)}")
    # Replica sets often share a name, and following another would drop every copy.
    if begun and not arguments.restart and begun.keys().isdisjoint(source.uuids(selection.databases)):
        raise Stop(f"this source has none of the collections that the target has copied: {_OTHER_SOURCE}")
    if taken := [each.namespace for each in definitions.values() if present.get((each.database, each.name)) == {}]:
        raise Stop(
            f"the target already has {', '.join(taken)}, which no unfinished migration has created. "
            "If one was finished, switch, or drop its collections to start again"
        )
    if arguments.restart or arguments.dry_run:
        begun.clear()
    say(f"{'resuming' if begun else 'checking'} {counted(len(definitions), 'collection')}")
    if not begun:
        say("note: int32 and int64 become one integer type, and users and roles are not migrated")
        findings += oplog_findings(source)
    losses.in_catalog(findings)
    count, reported_at = 0, time.monotonic()
    for size in scan(source, [] if arguments.no_scan else [each for uuid, each in definitions.items() if uuid not in begun], losses):
        count += size
        if time.monotonic() - reported_at >= arguments.progress:
            say(f"checking: {count:,} documents")
            reported_at = time.monotonic()
    for line in losses.repeated():
        say(f"loss: {line}")
    losses.stop_unless_allowed()


def _state(migration: Migration, is_finishing: bool) -> str:
    mirrors = migration.mirrors.values()
    total = sum(each.estimated_count for each in mirrors)
    for phase, word in (("copy", "copying"), ("verify", "verifying")):
        if any(each.checkpoint.phase == phase for each in mirrors):
            done = sum(each.checkpoint.count if each.checkpoint.phase == phase else each.estimated_count for each in mirrors)
            return f"{word}: {done:,} of about {max(total, done):,} documents"
    return "waiting for writes to stop" if is_finishing else "following"


def _follow(arguments: argparse.Namespace, migration: Migration) -> str:
    reported_at, reported_count, has_announced = time.monotonic(), 0, arguments.finish
    while True:
        migration.step()
        if (elapsed := time.monotonic() - reported_at) >= arguments.progress:
            rate = (migration.change_count - reported_count) / elapsed
            changes = counted(migration.change_count, "change")
            say(f"{_state(migration, arguments.finish)}; {changes}, {rate:,.0f}/s; lag {migration.lag_seconds:.0f} s")
            reported_at, reported_count = time.monotonic(), migration.change_count
        if migration.is_verified and not has_announced:
            migration.save()
            say("verified: to switch, stop the writes to MongoDB and run this command again with --finish")
            has_announced = True
        if arguments.finish and migration.is_verified and migration.is_quiet_for(arguments.quiet_time):
            say("finishing: counting documents, and building the remaining indexes")
            if (totals := migration.finish()) is not None:
                return totals
            say("not finished: the source has changed meanwhile")


def _migrate(arguments: argparse.Namespace) -> None:
    selection, losses = Selection(arguments.names), Losses(arguments.allow_loss)
    with ExitStack() as stack:
        # It is shut down last, when the closed clients have ended the senders' retries.
        senders = stack.enter_context(ThreadPoolExecutor(SENDER_COUNT))
        source = stack.enter_context(closing(Source(arguments.source, may_use_oplog=not arguments.change_stream)))
        target = stack.enter_context(closing(Target(arguments.target, selection.databases)))
        catalog = Catalog(source, target, selection)
        _check(arguments, source, target, selection, catalog, losses)
        if arguments.dry_run:
            say("checked: the migration can start")
            return
        migration = Migration(source, target, senders, selection, catalog, losses)
        if migration.take_over(restarts=arguments.restart, reverifies=arguments.reverify or arguments.finish):
            migration.complete_finish()
            raise Stop(
                "an earlier --finish had verified the target and was interrupted; it is complete now. No later write to MongoDB is "
                "copied: switch only if there was none, or else drop the collections and start again"
            )
        totals = _follow(arguments, migration)
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        for namespace in unfinished(target):
            warn(f"{namespace} was not named, and its migration is not finished")
        say(f"safe to switch: {totals}")


def _terminate(number: int, frame: object) -> NoReturn:
    raise KeyboardInterrupt(number)


def run(words: list[str]) -> int:
    # Batches are many short-lived objects without cycles, which the default threshold would scan again and again.
    gc.set_threshold(200_000)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, _terminate)
    try:
        _migrate(_parse(words))
    except Stop as stop:
        warn(str(stop))
        return stop.exit_code
    except (NexaError, PyMongoError, OSError) as error:
        side = "NexaDB: " if isinstance(error, NexaError) else "MongoDB: " if isinstance(error, PyMongoError) else ""
        warn(f"{side}{reason_of(error)}")
        return 1
    except KeyboardInterrupt as interrupt:
        warn("interrupted: the same command resumes")
        return 128 + int(interrupt.args[0])
    return 0
