"""Runs the benchmarks that docs/reference/benchmarks.md reports, and writes their figures into it.

It takes about three hours on an idle machine. A run that has finished is kept in .bench/page, so the
command continues where it was interrupted; it starts again if the node or the machine has changed.
The page's prose is written by hand: only what stands between `<!-- NAME -->` and `<!-- end -->` is
replaced. A smoke run writes a copy of the page into the output directory. A baseline appears only
in the reports of the runs, in .bench/page.
"""

import hashlib
import json
import shutil
import subprocess
import sys
import time
from pathlib import Path

import headline
import options
import page_tables
from report import Results
from runner import Bench, execute, machine, progress
from systems import Mongo

from rig.node import ROOT

#: For each run, its benchmark with arguments, and further ones that a smoke run leaves out.
RUNS = {
    "deployed": ("deployed", ""),
    "mixed": ("mixed", "--runs 3"),
    "shapes": ("shapes", ""),
    "reports": ("reports", ""),
    "cached": ("compare --only mongodb", "--loads 1"),
    "small-cache": ("compare --only mongodb --memory 256", "--loads 1"),
    "growth": ("growth", ""),
    "values": ("values", ""),
    "indexes": ("indexes", ""),
    "key-value": ("compare --only reads,creates,updates,ycsb-a --document-bytes 100", "--connections 1,16,64 --runs 5"),
    "engine": ("compare --only engine", ""),
    "transactions": ("transactions", ""),
    "vectors": ("vectors --parts filters", ""),
    "text": ("text", "--sizes 100000"),
    "http": ("http --only equal", ""),
    "import": ("import", ""),
    "streams": ("streams", ""),
    "tenants": ("tenants", ""),
    "lag": ("replication --only lag", "--seconds 2"),
    "replicas": ("replicas", ""),
    "moves": ("moves", ""),
    "clusters": ("clusters", ""),
    "clients": ("", ""),
    "channels": ("", ""),
}
#: The runs that a baseline joins.
PAIRED = ("mixed", "shapes", "reports", "cached", "key-value", "vectors", "text")
OPTIONS = [options.subset("--only", RUNS, "the runs to make now; the page is written once all exist"), options.BASELINE]


def channels() -> str:
    """The program exits with 1 if a ratio is low, which the page then shows."""
    return subprocess.run([sys.executable, ROOT / "clients/bench/channels.py", "--pairs", "7"], stdout=subprocess.PIPE, text=True).stdout


def measure(bench: Bench, name: str) -> dict:
    """A benchmark that misses one of its own bounds exits with 1, but has its results."""
    given = bench.options
    if name == "clients":
        return {"versions": [], "results": [] if bench.quick else page_tables.client_rates(execute("make", "-s", "-C", ROOT, "bench-clients"))}
    if name == "channels":
        return {"versions": [], "results": [] if bench.quick else page_tables.channel_rates(channels())}
    benchmark, *arguments = RUNS[name][0].split()
    arguments += ["--quick"] if bench.quick else RUNS[name][1].split()
    if given.baseline and name in PAIRED:
        arguments += ["--baseline", given.baseline]
    # By default, `compare` also runs a debug build of MongoDB.
    if benchmark == "compare" and (mongod := Mongo.find(bench)):
        arguments += ["--mongod", str(mongod)]
    saved = bench.output / f"{benchmark}.json"
    saved.unlink(missing_ok=True)
    ran = subprocess.run([sys.executable, Path(__file__).with_name("run.py"), benchmark, *arguments, "--nexadb", given.nexadb, "--output", bench.output],
                         stdout=subprocess.PIPE, text=True)
    # Only a run that has ended prints its report.
    if ran.returncode and not ran.stdout:
        raise OSError(f"the run {name} has failed")
    (bench.output / "page" / f"{name}.md").write_text(ran.stdout)
    if name == "deployed":
        shutil.copy(bench.output / "deployed.svg", bench.output / "page")
    return json.loads(saved.read_text())


def run(bench: Bench) -> None:
    folder, node = bench.output / "page", Path(bench.options.nexadb)
    identity = json.dumps([hashlib.sha256(node.read_bytes()).hexdigest(), machine(), bench.quick])
    if not (folder / "identity").exists() or (folder / "identity").read_text() != identity:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        (folder / "identity").write_text(identity)
    for name in bench.options.only:
        if not (path := folder / f"{name}.json").exists():
            progress(f"{time.strftime('%H:%M')} {name}")
            path.write_text(json.dumps(measure(bench, name) | {"date": time.strftime("%Y-%m-%d")}))
    if missing := [name for name in RUNS if not (folder / f"{name}.json").exists()]:
        return bench.write([f"The page is unchanged, since these runs are missing: {', '.join(missing)}."])
    saved = {name: json.loads((folder / f"{name}.json").read_text()) for name in RUNS}
    sections = page_tables.sections({
        name: Results(result for result in each["results"] if result.get("peer") != "baseline") for name, each in saved.items()})
    sections["run"] = page_tables.provenance("{} ({})".format(*execute(node, "--version").splitlines()), machine(), list(saved.values()))
    target = (bench.output if bench.quick else headline.PAGE.parent) / headline.PAGE.name
    page, unused = page_tables.filled(headline.PAGE.read_text(), sections)
    target.write_text(page)
    if not bench.quick:
        headline.CHART.write_text(headline.chart(headline.ratios(page)))
        shutil.copy(folder / "deployed.svg", target.parent)
    bench.write([f"Wrote {target}.", "", *(line for name in unused for line in [f"The page has no place for `<!-- {name} -->`:", "", *sections[name]])])
