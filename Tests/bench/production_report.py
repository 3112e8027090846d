"""The tables of production.py: results in, Markdown out. Every figure is the median of its runs."""

import math
import statistics
from collections.abc import Callable

import shop
from report import Results, divide, mebibytes, number, ratio, table, verdict

#: Tables after a delete, against live data.
SPACE_TARGET = 1.3
#: Ends the name of a row that is measured in a control group of half the size.
HALVED = ", half the memory"


def peers_of(part: Results) -> list[str]:
    return [peer for peer in part.distinct("peer") if peer != "fio"]


def cells(part: Results) -> dict[tuple, Results]:
    return part.groups("what", "connections")


def each(cell: Results, peers: list[str], field: str) -> str:
    return "; ".join(number(cell.median(field, peer=peer)) for peer in peers)


def rates(part: Results, title: str, extra: dict[str, Callable[[Results], str]]) -> list[str]:
    """A row for each query. Columns with several figures have them in the order of the servers."""
    peers = peers_of(part)
    head = ["work", "connections", *(f"{peer} /s" for peer in peers), *(f"times {peer}" for peer in peers[1:]), "p99 us", "server CPU us", *extra]
    return table(head, (
        [*first, *(each(cell, [peer], "rate") for peer in peers), *(ratio(cell.against(peer)) for peer in peers[1:]),
         each(cell, peers, "p99"), each(cell, peers, "cpu"), *(column(cell) for column in extra.values())]
        for first, cell in cells(part).items()), f"{title}, {number(part.median('documents'))} orders")


def sizes(part: Results) -> list[str]:
    return table(["after the load, MiB", "data directory", "of which log", "written to disk", "resident"], (
        [peer, *(mebibytes(part.median(field, peer=peer)) for field in ("directory", "log", "written", "resident"))] for peer in peers_of(part)))


def large(part: Results, small: Results) -> list[str]:
    def slowdown(cell: Results) -> str:
        match = {"peer": "NexaDB", "what": cell[0]["what"], "connections": cell[0]["connections"]}
        return number(divide(small.median("rate", **match), cell.median("rate", **match)))
    return [*rates(part, "Ten times the data", {"NexaDB's time against a tenth of the data": slowdown} if small else {}), *sizes(part)]


def beyond(part: Results) -> list[str]:
    peers = peers_of(part)
    facts = [f"{peer}: {mebibytes(part.median('data', what='size', peer=peer))} MiB without the log" +
             (f", p50 of 100 scattered documents {number(p50)} us."
              if (p50 := part.median("p50", what=shop.SCATTERED, peer=peer, connections=1)) else ".") for peer in peers]
    if disk := part.median("pages", peer="fio"):
        facts.append(f"fio at depth 16: {number(disk)} pages/s.")
    lines = rates(part, f"Beyond a memory of {mebibytes(part.median('cap', what='size'))} MiB",
                  {"pages/s from the disk": lambda cell: each(cell, peers, "pages")})
    return lines and [*lines, *facts, ""]


def ingest(part: Results) -> list[str]:
    head = ["indexes", "server", "documents/s", "times baseline", "CPU us/document", "MiB written", "s until idle", "table files, MiB", "in use, MiB"]
    return table(head, (
        [what, peer, number(runs.median("rate")), ratio(part.against("baseline", what=what)) if peer == "NexaDB" else "",
         number(runs.median("cpu")), mebibytes(runs.median("written")), number(runs.median("settled")),
         *(mebibytes(runs.median(field)) for field in ("files", "used"))] for (what, peer), runs in part.groups("what", "peer").items()),
        f"Durable batch ingest, {number(part.median('documents'))} orders")


def queue(part: Results) -> list[str]:
    tenths = part.distinct("tenth")
    return tenths and table(["tenth", *map(str, tenths)], (
        [title, *(number(part.median(field, tenth=tenth)) for tenth in tenths)] for title, field in (("rounds/s", "rate"), ("CPU us/round", "cpu"))),
        f"A queue of one job, {number(10 * part.median('rounds'))} rounds")


def space(part: Results) -> list[str]:
    if not part:
        return []
    seconds = statistics.median(math.inf if run["seconds"] is None else run["seconds"] for run in part)
    head = ["tables before, MiB", "tables after", "live data", "data directory after", f"s until tables are {SPACE_TARGET} times live data"]
    row = [*(mebibytes(part.median(field)) for field in ("before", "after", "live", "directory")),
           number(seconds) if math.isfinite(seconds) else "not reached"]
    return table(head, [row], f"Deleting 90 % of {number(part.median('documents'))} documents of 1 KB")


def targets(shops: Results, loads: Results, capped: Results, jobs: Results, deleted: Results) -> list[str]:
    """The ratios that have a target, as far as they were measured."""
    indexed = loads.where(what="3 indexes", peer="NexaDB")
    # (what, ratio, whether the target is a lower bound, target)
    rows = [
        ("queue: rate of the last tenth against the first", divide(jobs.median("rate", tenth=10), jobs.median("rate", tenth=1)), True, 0.9),
        ("tables within a minute of deleting 90 %, against live data", divide(deleted.median("after"), deleted.median("live")), False, SPACE_TARGET),
        ("table files against tables in use, after a load", divide(indexed.median("files"), indexed.median("used")), False, 1),
        *((f"data directory against that of {peer}", shops.against(peer, "directory"), False, 0.7) for peer in peers_of(shops)[1:]),
        ("ingest without indexes against the baseline", loads.against("baseline", what="no index"), True, 2.2),
        ("ingest with 3 indexes against the baseline", loads.against("baseline", what="3 indexes"), True, 2.2),
        *((f"beyond memory{suffix}: p50 of 100 scattered documents against the baseline",
           capped.against("baseline", "p50", what=shop.SCATTERED + suffix, connections=1), False, 0.33) for suffix in ("", HALVED)),
        *((f"beyond memory{suffix}: pages/s of 16 clients against fio",
           divide(capped.median("pages", what=shop.SCATTERED + suffix, peer="NexaDB", connections=16), capped.median("pages", peer="fio")),
           True, 0.75) for suffix in ("", HALVED)),
    ]
    for peer in (each for each in peers_of(shops)[1:] if each != "baseline"):
        times = [cell.against(peer) for cell in cells(shops).values()]
        rows.append((f"the worst of {len(times)} rows against {peer} (geometric mean {statistics.geometric_mean(times):.2f}, "
                     f"{sum(round(value, 2) < 3 for value in times)} below 3)", min(times), True, 3))
    return table(["what", "ratio", "target", ""], (
        [what, f"{value:.2f}", f"{'at least' if is_lower else 'at most'} {target}",
         verdict(round(value, 2) >= target if is_lower else round(value, 2) <= target)]
        for what, value, is_lower, target in rows if value is not None), "Targets")


def tables(results: Results) -> list[str]:
    """A part without results has no table."""
    shops, tenfold, loads, capped, jobs, deleted = (results.where(part=name) for name in ("mongodb", "large", "ingest", "beyond", "queue", "space"))
    return [*targets(shops, loads, capped, jobs, deleted), *rates(shops, "Beside MongoDB", {}), *sizes(shops), *large(tenfold, shops),
            *ingest(loads), *beyond(capped), *queue(jobs), *space(deleted)]
