"""Repositories with a backup and a WAL archive, plain and encrypted, restored to points in time."""
import datetime
import tempfile
import time
from pathlib import Path

import node as nodes
import wire
from node import Node, Report, tool

from . import FEATURES, Probed, contains

KEY = bytes(range(32)).hex()
LONG_AGO = "2020-01-02T03:04:05.000006"


def key_option(name: str, repository: Path) -> list[str]:
    return [name, str(repository.parent / "key")] if repository.name == "encrypted" else []


def archiving(binary: str, data: Path, repository: Path, *options: str) -> Node:
    """Retention is off, because a frozen repository is older than any period."""
    return Node(binary, data, "--backup-repository", str(repository), "--backup-retention", "off",
                *key_option("--backup-key-file", repository), *options)


def now() -> str:
    return datetime.datetime.now(datetime.UTC).isoformat()


def make_repository(binary: str, data: Path, repository: Path) -> list[dict]:
    """Returns recovery targets, each with the documents of `ledger` at that moment.

    A target that the clock skipped has None instead.
    """
    from rig.gray import gray_box  # compiles C, which `check` must not need

    moments, ledger = [], {}

    def note(*target: object) -> None:
        moments.append({"target": [*map(str, target)], "documents": [ledger[key] for key in sorted(ledger)]})

    def set_clock(skew_seconds: int) -> None:
        steps = {*repository.glob("log/*.step")}
        knobs[1] = skew_seconds
        nodes.wait(lambda: {*repository.glob("log/*.step")} - steps, "recorded step of the clock")

    with Node(binary, data) as running, wire.Wire(running.port, client="make_data") as link:
        ledger[1] = {"_id": 1, "n": 10}
        link.ask(wire.CREATE, {"collection": "ledger", "data": ledger[1]})
        assert running.stop() == 0
    running = archiving(binary, data, repository, "--archive-interval", "1s")
    running.env, knobs = gray_box(data.parent, data.name)
    with running, wire.Wire(running.port, features=[*FEATURES, "token", "restore"]) as link:
        nodes.wait(lambda: [*repository.glob("backups/*.json")], "scheduled backup")
        store = Probed(running, link)
        ledger[2] = {"_id": 2, "n": 0}
        store.ask(wire.CREATE, "ledger", data=ledger[2])
        note("--to", now())
        link.ask(wire.BEGIN, {"txn": 1})
        for key, n in ((1, 7), (2, 3)):
            ledger[key] = {"_id": key, "n": n}
            store.ask(wire.UPDATE, "ledger", txn=1, key=key, updates={"n": n})
        link.ask(wire.COMMIT, {"txn": 1, "op_id": bytes(24)})
        link.ask(wire.DELETE, {"collection": "ledger", "key": 1}, flags=wire.TOKEN)
        note("--before-lsn", link.position[1])
        del ledger[1]
        # The WAL dates a restored document by an annotation, and not by its own times.
        ledger[0] = {"_id": 0, "_created_at": LONG_AGO, "_updated_at": LONG_AGO}
        store.ask(wire.BATCH_WRITE, "ledger", operations=[{"op": "create", "stored": wire.pack(ledger[0])}])
        time.sleep(1)  # A step begins at the last reading of the clock, which must follow the targets.
        set_clock(3600)
        store.ask(wire.UPDATE, "ledger", key=2, updates={"n": 4})
        ledger[2] = {"_id": 2, "n": 4}
        moments.append({"target": ["--to", now()], "documents": None})
        set_clock(0)
        note("--to", "latest")
        assert running.stop() == 0
    return moments


def make(binary: str, folder: Path) -> dict:
    folder.mkdir()
    (folder / "key").write_text(KEY)
    return {name: make_repository(binary, folder.parent / f"{name}-data", folder / name)
            for name in ("plain", "encrypted")}


def check(report: Report, binary: str, repository: Path, moments: list[dict]) -> None:
    """Restores each moment. The last one then extends the archive, as a new timeline."""
    key = key_option("--key-file", repository)

    def backup(command: str, *arguments: object) -> str:
        done = tool(binary, "backup", command, repository, *arguments, *key)
        report.check(done.returncode == 0,
                     f"{repository.name} archive: {command} {arguments}: {done.stderr[-300:]}")
        return done.stdout

    def restore(target: list[str], documents: list[dict]) -> Path:
        data = Path(tempfile.mkdtemp(dir=repository.parent), "data")
        backup("restore", data, *target)
        with Node(binary, data) as running, wire.Wire(running.port, client="check_data") as link:
            found = link.documents(collection="ledger", sort="_id")
        expected = [{name: value + "Z" if name in wire.TIMES else value for name, value in each.items()} for each in documents]
        report.check(contains(found, expected), f"{repository.name} archive at {target}: {found}")
        return data

    backup("verify")
    deletes = backup("log", "--operation", "delete", "--records").splitlines()[1:]
    report.equal([row.split()[1] for row in deletes], [moments[1]["target"][1]],
                 f"{repository.name} archive: LSN of the delete")
    for target in (moment["target"] for moment in moments if moment["documents"] is None):
        done = tool(binary, "backup", "restore", repository, repository.parent / "none", *target, *key)
        report.check(done.returncode == 4 and "clock" in done.stderr,
                     f"{repository.name} archive: skipped time: {done.returncode} {done.stderr[-300:]}")
    data = [restore(**moment) for moment in moments if moment["documents"] is not None][-1]
    with (archiving(binary, data, repository, "--backup-interval", "off") as running,
          wire.Wire(running.port, client="check_data") as link):
        link.ask(wire.CREATE, {"collection": "ledger", "data": {"_id": 3}})
        report.equal(running.stop(), 0, f"{repository.name} archive: exit code")
    restore(["--to", "latest"], [*moments[-1]["documents"], {"_id": 3}])
