#!/usr/bin/env python3
"""Transfers and order placement as interactive transactions, beside MongoDB and PostgreSQL.

Each workload runs with low and high contention, with a round trip per statement and with its writes
pipelined. Each figure is the median of three. Results go to transactions.md and transactions.json in
the output directory.
"""
import argparse
import contextlib
import json
import pathlib
import signal
import statistics
import sys
import tempfile

import compare
import peers
import replicated
import transaction_load
from cache import note
from markdown_table import table
from transaction_load import ITEMS, OPENING_VALUE, Load, order, transfer
from transaction_servers import Mongo, Nexa, Postgres, Server

ROOT = pathlib.Path(__file__).resolve().parents[2]
HOT_KEYS = 10
#: The ratios that NexaDB aims for.
AIMS = {Mongo.title: 3, Postgres.title: 1.5}
#: By load, server and figure.
Results = dict[str, dict[str, dict[str, float]]]


def loads(rows: int) -> dict[str, Load]:
    return {f"{name}, {contention} contention{', pipelined' * is_pipelined}": Load(workload, key_count, is_pipelined)
            for is_pipelined in (False, True) for name, workload in (("transfers", transfer), ("orders", order))
            for contention, key_count in (("low", rows), ("high", HOT_KEYS))}


def measure(servers: list[Server], options: argparse.Namespace) -> Results:
    """Servers take turns within each round, so that a drift of the machine's speed affects them alike.
    Ends the run if a server's totals differ from what its commits imply."""
    runs: dict[tuple[str, Server], list[dict[str, float]]] = {}
    for number in range(options.rounds):
        note(f"round {number + 1} of {options.rounds}")
        for name, load in loads(options.rows).items():
            for server in servers:
                with contextlib.ExitStack() as stack:
                    drivers = [server.driver(server.port) for _ in range(options.clients)]
                    for driver in drivers:
                        stack.enter_context(driver.socket)
                    runs.setdefault((name, server), []).append(transaction_load.run(drivers, load, options.seconds, server.cpu_seconds, number))
    for server in servers:
        orders = sum(run["commits"] for name, load in loads(options.rows).items() if load.workload is order for run in runs[name, server])
        expected = [options.rows * OPENING_VALUE, options.rows * OPENING_VALUE - ITEMS * orders, orders]
        if server.totals() != expected:
            sys.exit(f"{server.title} has money, stock and orders of {server.totals()} instead of {expected}")
    results: Results = {}
    for (name, server), each in runs.items():
        results.setdefault(name, {})[server.title] = {figure: statistics.median(run[figure] for run in each) for figure in each[0]}
    return results


def tables(results: Results, titles: list[str]) -> list[str]:
    def ratio(row: dict[str, dict[str, float]], peer: str) -> str:
        value = row[Nexa.title]["rate"] / row[peer]["rate"]
        return f"{value:.2f}" + (" (missed)" if value < AIMS[peer] else "")

    figures = {"retries per commit": ("retries", ".2f"), "p99, ms": ("p99_ms", ".0f"), "server CPU, µs": ("server_us", ",.0f"),
               "generator CPU, µs": ("client_us", ",.0f")}
    return [*table(["commits a second", *titles, *(f"× {peer} (aim {AIMS[peer]})" for peer in titles[1:])],
                   [[name, *(f"{row[title]['rate']:,.0f}" for title in titles), *(ratio(row, peer) for peer in titles[1:])]
                    for name, row in results.items()]),
            *table([" / ".join(titles), *figures],
                   [[name, *(" / ".join(format(row[title][figure], style) for title in titles) for figure, style in figures.values())]
                    for name, row in results.items()])]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run that installs nothing: shows that it works, measures nothing")
    parser.add_argument("--peers", default="mongodb,postgres", help="comma-separated; empty for NexaDB alone")
    parser.add_argument("--clients", type=compare.positive, default=32, help="connections, each with one transaction at a time (32)")
    parser.add_argument("--seconds", type=float, help="of each measurement (2)")
    parser.add_argument("--nexadb", type=compare.executable, default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--mongod", type=compare.executable, help="by default conda-forge's release build")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench")
    parser.add_argument("--data", type=pathlib.Path, default=pathlib.Path("/var/tmp"), help="for scratch data: on a real disk that the user postgres can reach")
    options = parser.parse_args()
    options.peers = set(options.peers.split(",")) - {""}
    if unknown := options.peers - {"mongodb", "postgres"}:
        parser.error(f"no such peer: {', '.join(sorted(unknown))}")
    options.rows, options.rounds = (1000, 1) if options.quick else (100_000, 3)
    options.seconds = options.seconds or (0.02 if options.quick else 2)
    return options


def programs(options: argparse.Namespace) -> dict[type[Server], str | pathlib.Path]:
    found: dict[type[Server], str | pathlib.Path | None] = {Nexa: options.nexadb}
    if "mongodb" in options.peers:
        found[Mongo] = options.mongod or peers.from_conda(peers.prefix("release-mongod", options.output), "mongod",
                                                          [peers.PACKAGES["release-mongod"]], not options.quick)
        if not found[Mongo]:
            note("without MongoDB: name it with --mongod; a full run installs it where there is micromamba")
    if "postgres" in options.peers:
        found[Postgres] = replicated.postgres_programs(not options.quick)
        if not found[Postgres]:
            note("without PostgreSQL: a full run installs it where there is apt")
    return {kind: program for kind, program in found.items() if program}


def main() -> None:
    # Stops the servers when this run is terminated.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    options.output.mkdir(parents=True, exist_ok=True)
    found = programs(options)
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nexadb-transactions-", dir=options.data)))
        directory.chmod(0o755)
        servers = []
        for kind, program in found.items():
            servers.append(kind(program, directory / kind.title))
            stack.callback(servers[-1].stop)
            servers[-1].fill(options.rows)
        results = measure(servers, options)
    versions = [peers.version(f"{program}/postgres" if kind is Postgres else program) for kind, program in found.items() if kind is not Nexa]
    text = "\n".join([f"# Transactions of {options.clients} clients", "", *compare.describe(versions), *tables(results, [kind.title for kind in found])])
    (options.output / "transactions.json").write_text(json.dumps(results, indent=1))
    (options.output / "transactions.md").write_text(text)
    print(text)


if __name__ == "__main__":
    main()
