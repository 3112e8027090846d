"""Tables for the reports of the benchmarks of searches."""


def table(head: list[str], rows: list[list[str]]) -> list[str]:
    """The lines of a table and a blank one; nothing if there are no rows."""
    if not rows:
        return []
    return ["| " + " | ".join(head) + " |", "|---" * len(head) + "|", *("| " + " | ".join(row) + " |" for row in rows), ""]
