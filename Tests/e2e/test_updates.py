"""Update operators as a program meets them on the wire: the cases made from the rules, and random ones beside a model."""
import json
from pathlib import Path

from rig import update_model, wire
from rig.plain import OWN
from rig.random_updates import document, random_update, unordered

CASES = json.loads((Path(__file__).parent.parent / "Fixtures" / "update-cases.json").read_text())


def fields(document):
    """The fields of the user, with their order and with integers told apart from floats."""
    return repr([(name, value) for name, value in document.items() if name not in OWN])


def test_cases(link, name):
    """As an UPDATE, and as an operation of a BATCH_WRITE."""
    wrong = []
    for case in CASES:
        for batched in (False, True):
            link.ask(wire.BATCH_WRITE, {"collection": name, "operations": [{"op": "put", "key": "k", "data": case["document"]}]})
            if batched:
                operation = {"op": "update", "key": "k", "updates": case["update"]}
                answer = link.ask(wire.BATCH_WRITE, {"collection": name, "operations": [operation]})
            else:
                answer = link.ask(wire.UPDATE, {"collection": name, "key": "k", "updates": case["update"]})
            stored = link.ask(wire.READ, {"collection": name, "key": "k"}).value
            if "refused" in case:
                right = answer.code == "BAD_UPDATE" and answer.value["path"] == case["refused"]
            else:
                right = answer.type == wire.SUCCESS
            if not right or fields(stored) != fields(case.get("result", case["document"])):
                wrong.append((case["name"], batched, answer.value, fields(stored)))
    assert not wrong, "\n".join(map(str, wrong))


def test_a_pattern_that_would_hold_up_the_node_is_refused(link, name):
    link.ask(wire.CREATE, {"collection": name, "data": {"_id": "k", "texts": ["a" * 4_000_000, "b"]}})
    costly = {"$regex": "(?:a|b|c){100}d"}
    for update in ({"$pull": {"texts": costly}}, {"$set": {"texts.$[t]": 1}, "$arrayFilters": [{"t": costly}]}):
        answer = link.ask(wire.UPDATE, {"collection": name, "key": "k", "updates": update})
        assert answer.code == "BAD_UPDATE" and "too large for these patterns" in answer.value["error"], answer.value
    answer = link.ask(wire.UPDATE, {"collection": name, "key": "k", "updates": {"$pull": {"texts": {"$regex": "^b"}}}})
    assert answer.type == wire.SUCCESS and len(answer.value["texts"]) == 1


# Random updates


def test_random_updates_follow_the_model(link, name, rng):
    refused = 0
    for _ in range(40):
        documents = [document(rng, 3) for _ in range(500)]
        updates = [random_update(rng) for _ in documents]
        keys = link.ask(wire.BATCH_WRITE, {"collection": name, "documents": documents}).value["ids"]
        for key, update in zip(keys, updates, strict=True):
            link.send(wire.UPDATE, {"collection": name, "key": key, "updates": update})
        answers = [link.recv() for _ in keys]
        stored = link.ask(wire.MULTI_READ, {"collection": name, "keys": keys}).value
        for before, update, answer, after in zip(documents, updates, answers, stored, strict=True):
            try:
                expected = update_model.apply(update, before)
            except update_model.Refused as reason:
                expected, refused = before, refused + 1
                assert answer.code == "BAD_UPDATE", f"{update} of {before} gave {after}: {reason}"
            else:
                assert answer.type == wire.SUCCESS, f"{update} of {before} was refused: {answer.value}"
            assert unordered(after) == unordered(expected), f"{update} of {before} gave {after}, not {expected}"
    assert 2000 < refused < 18_000, "neither is rare, or the test would not see much"


def test_upserts_make_the_document_from_the_operators(link, name):
    update = {"$inc": {"visits": 1}, "$setOnInsert": {"first": "now"}, "$push": {"pages": "/"}}
    request = {"collection": name, "key": "ann", "updates": update}
    assert link.ask(wire.UPDATE, request).type == wire.NOT_FOUND
    made = link.ask(wire.UPDATE, {**request, "upsert": True}).value
    assert fields(made) == fields({"visits": 1, "first": "now", "pages": ["/"]}) and made["_id"] == "ann"
    again = link.ask(wire.UPDATE, {**request, "updates": {**update, "$setOnInsert": {"first": "later"}}, "upsert": True}).value
    assert fields(again) == fields({"visits": 2, "first": "now", "pages": ["/", "/"]})


def test_a_change_stream_tells_what_operators_changed_and_removed(link, node, name):
    link.ask(wire.CREATE, {"collection": name, "data": {"_id": "k", "a": 1, "b": {"c": 1}, "d": 2, "e": 3}})
    with node.wire() as other:
        other.connect(dialect="plain")
        assert other.ask(wire.SUBSCRIBE_CHANGES, {"collection": name}).type == wire.SUCCESS
        link.ask(wire.UPDATE, {"collection": name, "key": "k", "updates": {"$inc": {"b.c": 1}, "$unset": {"a": 1}, "$rename": {"d": "f"}}})
        event = other.recv().value
    assert event["operationType"] == "update"
    assert event["updateDescription"] == {"updatedFields": {"b": {"c": 2}, "f": 2}, "removedFields": ["a", "d"]}
    assert fields(event["fullDocument"]) == fields({"b": {"c": 2}, "e": 3, "f": 2})


def test_a_change_stream_tells_the_size_of_arrays_cut_at_their_end(link, node, name):
    link.ask(wire.CREATE, {"collection": name, "data": {"_id": "k", "a": [1, 2, 3], "m": {"b": [3, 9, 8]}, "c": [1, 2]}})
    with node.wire() as other:
        other.connect(dialect="plain")
        assert other.ask(wire.SUBSCRIBE_CHANGES, {"collection": name}).type == wire.SUCCESS
        update = {"$pop": {"a": 1, "c": -1}, "$pull": {"m.b": {"$gt": 5}}}
        link.ask(wire.UPDATE, {"collection": name, "key": "k", "updates": update})
        event = other.recv().value
    truncated = [{"field": "a", "newSize": 2}, {"field": "m.b", "newSize": 1}]
    assert event["updateDescription"] == {"updatedFields": {"c": [2]}, "truncatedArrays": truncated}
