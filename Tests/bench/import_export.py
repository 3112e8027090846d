"""How fast a file gets into a node, durably, and out again, beside Redis (`redis-cli --pipe`,
appendfsync always) and PostgreSQL (COPY into a jsonb column with a key, one transaction), from the
same documents in one run. All servers are on this machine and share its cores with the tools that
feed them.
"""

import json
from pathlib import Path

import options
from options import Option
from report import figure, table
from runner import Bench, execute, timed, turns
from systems import Nexa, Postgres, Redis
from systems.redis import command
from systems.server import settle

OPTIONS = [Option("--documents", 1_000_000, "in the file", quick=2000), options.runs(),
           options.subset("--peers", ["redis", "postgres"], "beside NexaDB")]
CITIES = ["Rome", "Oslo", "Lima", "Paris", "Kyoto"]


def document(n: int) -> str:
    """About 100 bytes of JSON."""
    return (f'{{"name":"User {n:07}","email":"user{n:07}@example.com","age":{18 + n * 7 % 73},"score":{n % 1000 * 0.37:.2f},'
            f'"city":"{CITIES[n % 5]}"}}')


def keep(bench: Bench, what: str, seconds: float) -> None:
    bench.keep(what=what, rate=bench.options.documents / seconds)


def measure_nexadb(bench: Bench, program: str, source: Path) -> None:
    node = Nexa(bench)
    keep(bench, "nexadb import --dry-run: parsing alone", timed(execute, program, "import", "documents", source, "--dry-run")[0])
    keep(bench, "nexadb import, JSONL", timed(node.tool, "import", "documents", source, "--no-state")[0])
    for form in ("jsonl", "msgpack"):
        file = bench.scratch / f"out.{form}"
        settle([node])
        seconds, output = timed(node.tool, "export", "documents", file, "--json")
        assert json.loads(output)["documents"] == bench.options.documents, output
        keep(bench, f"nexadb export, {form}", seconds)
        if form == "msgpack":
            keep(bench, "nexadb import, MessagePack", timed(node.tool, "import", "copy", file)[0])
        file.unlink()


def measure_redis(bench: Bench, program: str, source: Path) -> None:
    server = Redis(bench, program=program)
    with open(source.with_suffix(".resp")) as commands:
        seconds, output = timed(execute, "redis-cli", "-p", server.port, "--pipe", stdin=commands)
    assert f"replies: {bench.options.documents}" in output, output
    keep(bench, "redis-cli --pipe (SET, appendfsync always)", seconds)


def measure_postgres(bench: Bench, program: Path, source: Path) -> None:
    server = Postgres(bench, program=program)
    server.sql("create table documents(id bigserial primary key, document jsonb not null)")
    # Neither character is in the file: a line is one field.
    copy = "copy documents(document) from stdin with (format csv, quote e'\\x01', delimiter e'\\x02')"
    with open(source) as lines:
        seconds, _ = timed(server.sql, copy, stdin=lines)
    assert server.sql("select count(*) from documents") == str(bench.options.documents)
    keep(bench, "psql COPY (jsonb, one transaction)", seconds)


def run(bench: Bench) -> None:
    # The system's temporary directory, which PostgreSQL's user can reach.
    bench.scratch_parent = None
    count, source, peers = bench.options.documents, bench.scratch / "documents.jsonl", bench.options.peers
    systems = {measure_nexadb: bench.options.nexadb, measure_redis: "redis" in peers and Redis.find(bench),
               measure_postgres: "postgres" in peers and Postgres.find(bench)}
    with open(source, "w") as lines:
        lines.writelines(document(n) + "\n" for n in range(count))
    if systems[measure_redis]:
        with open(source.with_suffix(".resp"), "wb") as commands:
            commands.writelines(command(b"SET", b"user:%09d" % n, document(n).encode()) for n in range(count))
    for _, measure in turns([measure for measure, program in systems.items() if program], bench.options.runs):
        with bench.scope():
            measure(bench, systems[measure], source)
    bench.write(table(["", "documents/s, median", "least", "most"], (
        [what, *map(figure, (runs.median("rate"), min(runs.values("rate")), max(runs.values("rate"))))]
        for (what,), runs in bench.results.groups("what").items()), f"{count:,} documents of about 100 bytes, {bench.options.runs} runs"))
