#!/usr/bin/env python3
"""Compares the reads of the Go, Java and Rust clients with the load generator's, in one run.

usage: pipelined.py [SECONDS]      the duration of each measurement (default 3)

Everything reads 10,000 small documents of one node. The programs take turns for three rounds, and
the medians are printed. The generator counts with the faster of its two settings.
"""
import json
import statistics
import subprocess
import sys

from swift_bench import temporary_node

# isort: split
from rig.node import BINARY, ROOT, environment

LANGUAGES: tuple[str, ...] = ("go", "java", "rust")
DOCUMENT_COUNT: int = 10_000
ROUND_COUNT: int = 3
#: A node serves a connection on one core, so the clients get as many as the generator.
CONNECTION_COUNT: int = 4
#: Connections, and requests in flight on each.
GENERATOR_SETTINGS: tuple[tuple[int, int], ...] = ((1, 1024), (CONNECTION_COUNT, 256))


def output(*command: object, stdin: str = "") -> str:
    words: list[str] = [str(word) for word in command]
    return subprocess.run(words, input=stdin, stdout=subprocess.PIPE, text=True, check=True, timeout=900, env=environment()).stdout


def client(language: str, *arguments: object) -> str:
    return output(ROOT / "clients" / "bench" / language / "run.sh", *arguments)


def generator(port: int, seconds: str) -> float:
    command: list[object] = [BINARY, "bench", "--port", port, "--collection", "generator", "--records", DOCUMENT_COUNT,
                             "--duration", seconds, "--json", "-"]
    return max(float(json.loads(output(*command, "-c", connections, "-d", depth))["requests_per_second"])
               for connections, depth in GENERATOR_SETTINGS)


def main(seconds: str = "3") -> None:
    for language in LANGUAGES:
        client(language, "build")
    reference: list[float] = []
    rounds: dict[str, list[dict[str, float]]] = {language: [] for language in LANGUAGES}
    with temporary_node() as node:
        # As large as the generator's documents.
        lines: str = "".join(
            json.dumps({"_id": f"k{n}", "n": n, "name": f"user {n:038}"}) + "\n" for n in range(DOCUMENT_COUNT))
        output(BINARY, "import", "bench", "-", "--port", node.port, "--format", "jsonl", stdin=lines)
        for _ in range(ROUND_COUNT):
            reference.append(generator(node.port, seconds))
            for language in LANGUAGES:
                address: str = f"nexadb://127.0.0.1:{node.port}/?poolSize={CONNECTION_COUNT}"
                rounds[language].append(json.loads(client(language, address, seconds).splitlines()[-1]))
    print(f"{'':10} {'pipelined/s':>12} {'of generator':>13} {'concurrent/s':>13}")
    print(f"{'generator':10} {statistics.median(reference):12,.0f}")
    for language, results in rounds.items():
        pipelined, concurrent = (
            statistics.median(result[f"{kind}_reads_per_s"] for result in results) for kind in ("pipelined", "concurrent"))
        print(f"{language:10} {pipelined:12,.0f} {pipelined / statistics.median(reference):13.2f} {concurrent:13,.0f}")


if __name__ == "__main__":
    main(*sys.argv[1:2])
