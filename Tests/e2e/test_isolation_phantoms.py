"""A write conflicts with a transaction if it changes the result of a predicate read, whatever the
access path and the kind of writer. A write outside the range that an index read covered does not.

The documents have n = 10, 20, ... 90 and the keys k10, k20, ... k90. The field `n` has an index,
`u` is a copy with a unique index, and `s` is a copy without any. Further
documents, in which these fields are strings, make the planner prefer the indexes.
"""
import itertools
from typing import NamedTuple

import pytest

from rig import wire
from rig.transactions import Conflict, Session

VALUES = range(10, 100, 10)


class Read(NamedTuple):
    kind: int
    fields: dict
    #: A value that no document has, and one that a document has, both within the range read.
    gap: int | None
    hit: int | None
    #: The same beyond the range. A scan has none.
    outside: tuple[int, int] | None


def middle(field):
    return {field: {"$gte": 35, "$lte": 65}}


def lookup(value, field):
    return {"collection": "one", "pipeline": [{"$set": {"wanted": value}},
                                              {"$lookup": {"from": "rows", "localField": "wanted", "foreignField": field, "as": "found"}}]}


READS = {
    "index forward": Read(wire.QUERY, {"filters": middle("n"), "sort": {"n": 1}}, 35, 60, (66, 30)),
    "index backward": Read(wire.QUERY, {"filters": middle("n"), "sort": {"n": -1}}, 65, 40, (34, 70)),
    "index with exclusive bounds": Read(wire.QUERY, {"filters": {"n": {"$gt": 35, "$lt": 70}}}, 69, 40, (35, 70)),
    "index, empty range": Read(wire.QUERY, {"filters": {"n": {"$gt": 41, "$lt": 49}}}, 45, None, (55, 50)),
    "index past the last entry": Read(wire.QUERY, {"filters": {"n": {"$gt": 85}}}, 99, 90, (84, 80)),
    "index, several values": Read(wire.QUERY, {"filters": {"n": {"$in": [20, 75]}}}, 75, 20, (45, 50)),
    "index forward with limit": Read(wire.QUERY, {"filters": {"n": {"$gte": 15}}, "sort": {"n": 1}, "limit": 2}, 25, 30, (85, 90)),
    "index backward with limit": Read(wire.QUERY, {"filters": {"n": {"$lte": 85}}, "sort": {"n": -1}, "limit": 2}, 75, 70, (15, 10)),
    "index with skip": Read(wire.QUERY, {"filters": middle("n"), "sort": {"n": 1}, "skip": 2}, 45, 40, (75, 20)),
    "index count": Read(wire.COUNT, {"filters": middle("n")}, 45, 50, (75, 20)),
    "index distinct": Read(wire.DISTINCT, {"field": "n", "filters": middle("n")}, 45, 50, (75, 20)),
    "index pipeline": Read(wire.AGGREGATE, {"pipeline": [{"$match": middle("n")}, {"$group": {"_id": None, "sum": {"$sum": "$s"}}}]}, 45, 50, (75, 20)),
    "index, update by filter": Read(wire.UPDATE_BY_FILTER, {"filters": middle("n"), "updates": {"seen": True}, "many": True}, 45, 50, (75, 20)),
    "unique lookup, missing": Read(wire.QUERY, {"filters": {"u": 45}}, 45, None, (46, 50)),
    "unique lookup, found": Read(wire.QUERY, {"filters": {"u": 50}}, None, 50, (51, 40)),
    "$lookup by index, missing": Read(wire.AGGREGATE, lookup(45, "n"), 45, None, (75, 20)),
    "$lookup by index, found": Read(wire.AGGREGATE, lookup(50, "n"), None, 50, (75, 20)),
    "$lookup by scan, missing": Read(wire.AGGREGATE, lookup(45, "s"), 45, None, None),
    "$lookup by scan, found": Read(wire.AGGREGATE, lookup(50, "s"), None, 50, None),
    "scan": Read(wire.QUERY, {"filters": middle("s")}, 45, 50, None),
    "scan with limit": Read(wire.QUERY, {"filters": middle("s"), "sort": {"s": -1}, "limit": 1}, 65, 60, None),
    "scan count": Read(wire.COUNT, {"filters": middle("s")}, 45, 50, None),
    "scan pipeline": Read(wire.AGGREGATE, {"pipeline": [{"$match": middle("s")}, {"$count": "rows"}]}, 45, 50, None),
    "scan, delete by filter": Read(wire.DELETE_BY_FILTER, {"filters": middle("s"), "many": True}, 45, 50, None),
}


def fields_of(value):
    return {"n": value, "u": value, "s": value}


def single(requests, key, before, after):
    if before is None:
        requests.ask(wire.CREATE, data={"_id": key, **fields_of(after)})
    elif after is None:
        requests.ask(wire.DELETE, key=key)
    else:
        requests.ask(wire.UPDATE, key=key, updates=fields_of(after))


def batch(requests, key, before, after):
    requests.ask(wire.BATCH_WRITE, operations=[{"op": "delete", "key": key} if after is None else {"op": "put", "key": key, "data": fields_of(after)}])


def by_filter(requests, key, before, after):
    if after is None:
        requests.ask(wire.DELETE_BY_FILTER, filters={"s": before}, many=True)
    elif before is None:
        requests.ask(wire.UPDATE_BY_FILTER, filters={"_id": key}, updates=fields_of(after), upsert=True)
    else:
        requests.ask(wire.UPDATE_BY_FILTER, filters={"s": before}, updates=fields_of(after), many=True)


def transactional(session, *change):
    session.run(lambda transaction: single(transaction, *change))


WRITERS = (single, batch, by_filter, transactional)


@pytest.fixture
def sessions(node, name):
    """One for the transaction and one for the writer."""
    place = {"database": name, "collection": "rows"}
    with Session(node, **place) as reader, Session(node, **place) as writer:
        writer.ask(wire.BATCH_WRITE, documents=[{"_id": f"k{value}", **fields_of(value)} for value in VALUES])
        writer.ask(wire.BATCH_WRITE, documents=[{"_id": f"other{number}", **fields_of(str(number))} for number in range(300)])
        writer.ask(wire.CREATE_INDEX, keys={"n": 1})
        writer.ask(wire.CREATE_INDEX, keys={"u": 1}, unique=True)
        writer.ask(wire.CREATE, collection="one", data={})
        yield reader, writer


def commits(sessions, read, write, before, after):
    """Whether a transaction commits although `write` changes a document from one value to another
    after its read. None stands for no document. Restores the collection."""
    reader, writer = sessions
    transaction = reader.begin()
    result = transaction.ask(read.kind, **read.fields)
    key = f"k{before or after}"
    write(writer, key, before, after)
    try:
        if read.kind not in (wire.UPDATE_BY_FILTER, wire.DELETE_BY_FILTER):
            assert transaction.ask(read.kind, **read.fields) == result, "the snapshot has changed"
        transaction.ask(wire.CREATE, collection="decisions", data={})
        transaction.commit()
        return True
    except Conflict as conflict:
        assert conflict.fields["collection"] == "rows" and conflict.fields.keys() & {"id", "index"}
        return False
    finally:
        single(writer, key, after, before)


@pytest.mark.parametrize("case", READS)
def test_a_phantom_is_a_conflict(sessions, case):
    read = READS[case]
    far_gap, far_hit = read.outside or (5, 10)
    changes = [(None, read.gap), (far_hit, read.gap)] if read.gap else []
    changes += [(read.hit, None), (read.hit, far_gap)] if read.hit else []
    assert [(write.__name__, change) for write, change in itertools.product(WRITERS, changes) if commits(sessions, read, write, *change)] == []


@pytest.mark.parametrize("case", [name for name, read in READS.items() if read.outside])
def test_a_write_outside_the_range_is_no_conflict(sessions, case):
    gap, hit = READS[case].outside
    changes = [(None, gap), (hit, None), (hit, gap)]
    assert [(write.__name__, change) for write, change in itertools.product(WRITERS, changes) if not commits(sessions, READS[case], write, *change)] == []


@pytest.mark.parametrize("write", WRITERS)
def test_a_count_without_a_filter_conflicts_with_inserts_and_deletes(sessions, write):
    count = Read(wire.COUNT, {}, None, None, None)
    assert not commits(sessions, count, write, None, 45) and not commits(sessions, count, write, 50, None)


@pytest.mark.parametrize("write", WRITERS)
def test_an_insert_conflicts_with_a_later_use_of_its_unique_value(sessions, write):
    reader, writer = sessions
    transaction = reader.begin()
    transaction.ask(wire.CREATE, data={"_id": "mine", "u": 45})
    write(writer, "k45", None, 45)
    with pytest.raises(Conflict):
        transaction.commit()
    assert writer.ask(wire.DELETE_BY_FILTER, filters={"u": 45}, many=True)["deleted"] == 1


def test_a_document_that_an_index_read_rejected_conflicts_when_it_comes_to_match(sessions):
    """The write changes no index entry."""
    reader, writer = sessions
    transaction = reader.begin()
    assert transaction.ask(wire.COUNT, filters={**middle("n"), "flag": True})["count"] == 0
    writer.ask(wire.UPDATE, key="k50", updates={"flag": True})
    transaction.ask(wire.CREATE, collection="decisions", data={})
    with pytest.raises(Conflict):
        transaction.commit()


@pytest.mark.parametrize("query, array", [({"filters": {"n": {"$gt": 41, "$lt": 49}}}, [5, 95]),
                                          ({"filters": {"n": {"$gte": 45}}, "sort": {"n": 1}, "limit": 1}, [5, 95])])
def test_the_first_array_conflicts_without_an_entry_in_the_range_scanned(sessions, query, array):
    reader, writer = sessions
    transaction = reader.begin()
    before = transaction.ask(wire.QUERY, **query)
    writer.ask(wire.CREATE, data={"n": array})
    assert writer.ask(wire.QUERY, **query) != before
    transaction.ask(wire.CREATE, collection="decisions", data={})
    with pytest.raises(Conflict):
        transaction.commit()
