"""The tables of indexes.py: the medians of both servers, and which aims are met."""

from index_questions import QUESTIONS
from report import Results, bold, number, ratio, table, verdict

TITLES = {question.name: question.title for question in QUESTIONS} | {
    "build": "an index built, documents/s",
    "creates0": "durable creates without an index", "creates1": "durable creates with 1 index", "creates3": "durable creates with 3 indexes"}
# Told in documents, not in requests.
IN_DOCUMENTS = ("group", "build")
PEERS = ["NexaDB", "PostgreSQL"]


def tables(results: Results, count: int) -> list[str]:
    cells = sorted(results.groups("what", "connections").items(), key=lambda cell: list(TITLES).index(cell[0][0]))
    head = ["what", "connections", "NexaDB /s", "PostgreSQL /s", "times", "p50 us: NexaDB, PostgreSQL", "p99 us: NexaDB, PostgreSQL"]
    rows = ([TITLES[what], connections, *(number(cell.median("rate", peer=peer) * (count if what in IN_DOCUMENTS else 1)) for peer in PEERS),
             ratio(cell.against("PostgreSQL")), cell.each(PEERS, "p50"), cell.each(PEERS, "p99")] for (what, connections), cell in cells)
    return cells and [*table(head, rows, f"{count:,} documents"), *aims(results, count)]


def aims(results: Results, count: int) -> list[str]:
    """A row for each aim whose parts were measured."""
    def of(what: str, connections: int, field: str = "rate") -> float | None:
        return results.median(field, what=what, connections=connections, peer="NexaDB")

    rows = []

    def row(aim: str, result: str, is_met: bool) -> None:
        rows.append([aim, result, verdict(is_met)])

    ratios = [cell.against("PostgreSQL") for cell in results.groups("what", "connections").values()]
    behind = sum(value < 1 for value in ratios)
    row("ahead of PostgreSQL in every row", f"behind in {behind} of {len(ratios)}", behind == 0)
    if of("key", 1) and of("equality", 1):
        found = [of("key", connections) / of("equality", connections) for connections in (1, 16)]
        row("a look-up by an indexed field takes at most 1.5 times as long as a read by key", " and ".join(f"{each:.2f}" for each in found),
            max(found) <= 1.5)
    if of("range", 16):
        row("a range of 100 documents with 16 connections: 20,000/s", f"{of('range', 16):,.0f}/s; scattered {of('scattered', 16):,.0f}/s",
            of("range", 16) >= 20_000)
    if of("page", 1):
        row("the next 10 in the order of a field: below 0.2 ms", f"{of('page', 1, 'p50') / 1000:.3f} ms", of("page", 1, "p50") < 200)
    if of("group", 1):
        row("grouping: 1,000,000 documents/s", f"{of('group', 1) * count:,.0f}/s", of("group", 1) * count >= 1_000_000)
    for indexes, most in ((1, 25), (3, 50)):
        if of("creates0", 1):
            found = [100 - 100 * of(f"creates{indexes}", connections) / of("creates0", connections) for connections in (1, 16)]
            row(f"{indexes} index{'es' * (indexes > 1)}: durable creates at most {most} % fewer", " and ".join(f"{each:.0f} %" for each in found),
                max(found) <= most)
    return table(["aim", "result", ""], rows)


def growth(results: Results) -> list[str]:
    """What a query costs with the most documents, in multiples of what it costs with the fewest."""
    if len(counts := results.distinct("documents")) < 2:
        return []
    rows = []
    for (what, connections), cell in results.where(part="queries").groups("what", "connections").items():
        ours, theirs = (cell.median("rate", peer=peer, documents=counts[0]) / cell.median("rate", peer=peer, documents=counts[-1]) for peer in PEERS)
        rows.append([TITLES[what], connections, f"{ours:.2f}" if ours <= 1.5 else bold(ours), f"{theirs:.2f}"])
    return table(["what", "connections", *PEERS], rows, f"{counts[-1]:,} documents against {counts[0]:,}",
                 "Time for a query, as a multiple; the aim is at most 1.5.")
