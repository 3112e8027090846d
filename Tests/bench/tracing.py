"""Measures what the slow-query log and traces cost on the wire benchmark.

Nodes that differ in one setting take the same load in turn, in short rounds. Each round is compared
with the first node's round beside it, and the median ratio is printed with its quartiles. The
receiver of the spans discards them, in this process.
"""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import options
from generators import CHANGE_HEAD, preload, throughput_changes
from options import Option
from report import table
from runner import Bench
from systems import Nexa

OPTIONS = [
    options.program("--baseline", "another nexadb to compare with (this one without the log)"),
    Option("--ratio", "0.01", "trace-sample-ratio of the traced node"),
    Option("--mixes", ["get", "update"], "mixes of `nexadb bench`"),
    Option("--rounds", 21, "for each mix", quick=2),
    options.seconds(1, quick=0.2),
]


class Sink(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    byte_count = 0

    def do_POST(self) -> None:
        Sink.byte_count += len(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def run(bench: Bench) -> None:
    sink = bench.cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Sink))
    threading.Thread(target=sink.serve_forever, daemon=True).start()
    bench.cleanup.callback(sink.shutdown)
    traces = ["--otlp-endpoint", f"http://127.0.0.1:{sink.server_address[1]}", "--trace-sample-ratio", bench.options.ratio]
    nodes = [Nexa(bench, name="baseline") if bench.options.baseline else Nexa(bench, "--slow-query-threshold", "off", name="no log"),
             Nexa(bench, name="slow-query log"), Nexa(bench, *traces, name="log and traces")]
    records = 1000 if bench.quick else 100_000
    for node in nodes:
        preload(node, records)
    rows = [row for mix in bench.options.mixes for row in throughput_changes(nodes, mix, "--records", records)]
    bench.write(table(CHANGE_HEAD, rows, note=f"{Sink.byte_count:,} bytes of spans received."))
