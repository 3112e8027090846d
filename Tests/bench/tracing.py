#!/usr/bin/env python3
"""Measures what the slow-query log and traces cost on the wire benchmark.

Nodes that differ in one setting take the same load in turn, in short rounds. Each round is compared
with the first node's round beside it, and the median ratio is printed with its quartiles. The
receiver of the spans discards them, in this process.
"""
import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import compare
import peers


class Sink(BaseHTTPRequestHandler):
    protocol_version: str = "HTTP/1.1"
    byte_count: int = 0

    def do_POST(self) -> None:
        Sink.byte_count += len(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--baseline", type=compare.executable, help="another nexadb to compare with (default: this one without the log)")
    parser.add_argument("--ratio", default="0.01", help="trace-sample-ratio of the traced node (0.01)")
    parser.add_argument("--mixes", default="get,update", help="mixes of `nexadb bench` (get,update)")
    parser.add_argument("--rounds", type=compare.positive, default=21, help="for each mix (21)")
    parser.add_argument("--seconds", type=float, default=1, help="length of a round (1)")
    parser.add_argument("--quick", action="store_true", help="a smoke run that measures nothing")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for scratch data; on a real disk")
    options: argparse.Namespace = parser.parse_args()
    if options.quick:
        options.rounds, options.seconds = 2, 0.2
    options.rounds = max(2, options.rounds)
    return options


def bench(options: argparse.Namespace, node: peers.Nexa, *more: str) -> str:
    command: list[str] = [options.nexadb, "bench", *node.bench_arguments(), "--records", "1000" if options.quick else "100000", *more]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def measure(options: argparse.Namespace, nodes: dict[str, peers.Nexa], mix: str) -> None:
    rates: dict[str, list[float]] = {name: [] for name in nodes}
    names: list[str] = list(nodes)
    for number in range(options.rounds):
        for name in names[number % len(names):] + names[:number % len(names)]:
            if not options.quick:
                peers.settle(list(nodes.values()))
            output: str = bench(options, nodes[name], "--mix", mix, "--no-load", "-c", "16", "-d", "16", "--json", "-",
                                "--duration", str(options.seconds), "--warm-up", str(options.seconds / 5))
            rates[name].append(json.loads(output)["requests_per_second"])
    for name, own in rates.items():
        low, median, high = statistics.quantiles([100 * (rate / base - 1) for rate, base in zip(own, rates[names[0]], strict=True)])
        print(f"{mix:8} {name:16} {statistics.median(own):12,.0f}/s  {median:+5.1f} % ({low:+.1f} to {high:+.1f})")


def main() -> None:
    options: argparse.Namespace = arguments()
    with ThreadingHTTPServer(("127.0.0.1", 0), Sink) as sink, contextlib.ExitStack() as cleanup:
        threading.Thread(target=sink.serve_forever, daemon=True).start()
        cleanup.callback(sink.shutdown)
        traces: list[str] = ["--otlp-endpoint", f"http://127.0.0.1:{sink.server_address[1]}", "--trace-sample-ratio", options.ratio]
        commands: dict[str, list[str]] = {
            "baseline": [options.baseline] if options.baseline else [options.nexadb, "--slow-query-threshold", "off"],
            "slow-query log": [options.nexadb],
            "log and traces": [options.nexadb, *traces],
        }
        options.output.mkdir(parents=True, exist_ok=True)
        scratch: pathlib.Path = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(dir=options.output)))
        nodes: dict[str, peers.Nexa] = {}
        for name, (program, *settings) in commands.items():
            nodes[name] = peers.Nexa(program, scratch / str(len(nodes)), *settings)
            cleanup.callback(nodes[name].stop)
            nodes[name].wait_for_port()
            bench(options, nodes[name], "--mix", "get", "--load-only")
        for mix in options.mixes.split(","):
            measure(options, nodes, mix)
    print(f"{Sink.byte_count:,} bytes of spans received")


if __name__ == "__main__":
    main()
