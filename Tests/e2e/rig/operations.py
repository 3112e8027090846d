"""An aggregation that runs until it is killed, and the list of operations that shows it."""

from . import wire
from .waiting import wait_until

JOIN = [{"$lookup": {"from": "pairs", "localField": "k", "foreignField": "k", "as": "other"}}, {"$unwind": "$other"}]
#: 100^6 rows in constant memory.
ENDLESS = [{"$match": {"k": "secret"}}, *JOIN * 5, {"$count": "n"}]
AGGREGATE = {"collection": "pairs", "pipeline": ENDLESS}


def fill(link, collection="pairs", documents=({"k": "secret"},) * 100):
    assert link.ask(wire.BATCH_WRITE, {"collection": collection, "documents": list(documents)}).type == wire.SUCCESS


def listed(link) -> list[dict]:
    return link.ask(wire.LIST_OPERATIONS, {}).value["operations"]


def running(link, condition=lambda entry: entry["collection"]) -> dict:
    found = []
    wait_until(lambda: found.extend(filter(condition, listed(link))) or found, "an operation")
    return found[0]
