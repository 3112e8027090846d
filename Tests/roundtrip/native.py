"""Runs the drivers of the six clients and of data frames, each from its own stage's build.

A driver connects to the database in NEXA_ROUND_TRIP. For each document of `samples` it builds
native values from the descriptions in `key` and `value`, and adds a document to `results`:

    write        inserts {_id: key, name, value} into `written`; `value` is named `id` if `field` is
    built, read  the language's own text for the built value, and for `field` of the document
                 that it reads from `stored` by its key, or by {_id: key} for an object
    eq, ne       counts the documents of that name in `stored`, with the value read as the operand
    write back   upserts the document read into `rewritten`, by the id read

A step that fails or warns has the message as its result.
"""
import os
import subprocess
from collections.abc import Iterator

from cells import CONDITION, READ, WRITE, WRITE_BACK, Cell, judge_condition, judge_write
from samples import describe
from store import COUNTS, Store

from rig.node import BINARY, ROOT

PYTHON = "PYTHONPATH=clients/python/src .venv-clients-python/bin/python Tests/roundtrip/drivers"
SWIFT_TESTS = os.environ.get("NEXA_SWIFT_TESTS", ".build/release/nexadbPackageTests.xctest")
#: For bash, in the root of the repository.
COMMANDS = {
    "Python": f"{PYTHON}/python.py",
    "JavaScript": "node Tests/roundtrip/drivers/javascript.js",
    "Swift": f"{SWIFT_TESTS} --testing-library swift-testing --filter RoundTripDriver",
    "Go": ".build/clients/go/tests",
    "Java": '. clients/java/libraries.sh && java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC '
            '-cp "$libraries:.build/clients/java/test/classes" io.nexadb.RoundTripDriver',
    "Rust": '"$(ls -t .build/clients/rust/target/debug/deps/client-* | grep -v "\\.d$" | head -n 1)" --ignored round_trip::',
}
FRAMES = f"{PYTHON}/frames.py"


def drive(command: str, *stores: Store) -> None:
    for store in stores:
        store.insert("samples", [{"_id": each.name, "field": each.field, "key": describe(each.key), "value": describe(each.value)}
                                 for each in store.samples])
        store.target(name="written")
        store.target(store.samples, "rewritten")
    uris = " ".join(f"nexadb://127.0.0.1:{store.node.port}/{store.database}" for store in stores)
    run = subprocess.run(["bash", "-c", command], cwd=ROOT, env={**os.environ, "NEXA_ROUND_TRIP": uris, "NEXADB_BIN": str(BINARY.resolve())},
                         text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert run.returncode == 0, run.stdout[-3000:]


def judge(store: Store, interface: str) -> Iterator[Cell]:
    results = {each["_id"]: each for each in store.documents("results")}
    found = {WRITE: store.by_name("written"), WRITE_BACK: store.by_name("rewritten")}
    for sample in store.samples:
        result = results[sample.name]
        for step in found.keys() & result.keys():
            documents = found[step][sample.name]
            yield Cell(interface, step, sample, judge_write(sample, documents, result[step]), f"stored {documents} {result[step]}")
        # The built value shows what to expect only if it is written exactly.
        if READ in result and judge_write(sample, found[WRITE][sample.name], "") == "exact":
            verdict = "exact" if result[READ] == result["built"] else "wrong"
            yield Cell(interface, READ, sample, verdict, f"read {result[READ]}, built {result['built']}")
        for operator in COUNTS:
            if text := result.get(operator[1:]):
                verdict = judge_condition(sample, operator, int(text) if text.isdigit() else None, text)
                yield Cell(interface, CONDITION, sample, verdict, f"{operator}: {text}")
