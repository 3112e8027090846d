"""A time, and a value in extended JSON, means the same wherever it is written."""
import json

import msgpack

from rig import wire
from rig.gateway import Http
from rig.node import tool_ok
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
#: Each is 2020-01-01T10:00:00Z.
SECONDS = 1577872800
FORMS = [
    "2020-01-01T10:00:00Z", "2020-01-01t10:00:00z", "2020-01-01T10:00:00+00:00", "2020-01-01T10:00:00+0000",
    "2020-01-01T03:00:00.000-0700", "2020-01-01T12:00:00+02", "2020-01-01T10:00Z", "2020-01-01T10:00", "2020-01-01T10",
    "2020-01-01 10:00:00", "2020-01-01 15:30:00 +05:30", "2020-01-01 10:00:00.000000 UTC", "2020-01-01T10:00:00,0Z",
    "20200101T100000Z", "20200101T1100+0100", "+002020-01-01T10:00:00.0000000000Z", "2020-01-01T09:59:60Z",
    "2020-01-01T11:00:00+01:00[Europe/Paris]",
]
NO_TIMES = [
    "", "2020", "2020-01", "20200101", "2020-02-30", "2020-1-1", "2020-01-01T", "2020-01-01 10", "2020-01-01T24:00",
    "2020-01-01T10:0", "2020-01-01T10:00:00.", "2020-01-01T10:00:00+2", "2020-01-01T10:00:00+24:00", "2020-01-01Z",
    "2020-01-01T10:00:00 CET", "2020-01-01T10:00:00Z and later", "2020-01-01T10:00:61Z",
]


def run(node, *arguments):
    result = tool_ok(arguments[0], "--port", str(node.port), *arguments[1:])
    return result.stdout


def test_every_reader_takes_every_form(node, db, name, tmp_path):
    dates = [{"$date": form} for form in [*FORMS, SECONDS * 1000, {"$numberLong": str(SECONDS * 1000)}]]
    lines = [json.dumps({"at": date}) for date in dates]
    assert Http(node)("POST", f"/collections/{name}/bulk", [{"at": date} for date in dates])[0] == 201
    run(node, "shell", "-e", f"db.{name}.insertMany([{', '.join(lines)}])")
    (tmp_path / "in.jsonl").write_text("\n".join(lines))
    run(node, "import", name, str(tmp_path / "in.jsonl"))
    (tmp_path / "in.csv").write_text("at,n\n" + "".join(f'"{form}",1\n' for form in FORMS))
    run(node, "import", name, str(tmp_path / "in.csv"), "--types", "at=date")
    assert [one["at"] for one in db.query(name)] == [msgpack.Timestamp(SECONDS)] * (3 * len(dates) + len(FORMS))

    converted = db.call(wire.AGGREGATE, {"collection": name, "pipeline": [
        {"$limit": 1}, {"$project": {"all": [{"$toDate": form} for form in FORMS]}}]})
    assert converted[0]["all"] == [msgpack.Timestamp(SECONDS)] * len(FORMS)


def test_ttl_expires_every_form_and_nothing_else(node, db, name):
    db.batch(name, documents=[{"at": text} for text in FORMS + NO_TIMES])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "at", "expire_after": 1})
    assert sorted(one["at"] for one in db.query(name)) == sorted(NO_TIMES)
    wait_until(lambda: db.call(wire.EXPLAIN, {"collection": name})["documents_examined"] == len(NO_TIMES), "the sweep")


def test_what_is_no_time_is_refused(node, name):
    for text in NO_TIMES:
        status, response = Http(node)("POST", f"/collections/{name}", {"at": {"$date": text}})
        assert status == 400 and "ISO 8601" in json.dumps(response), text


def test_filters_take_the_extended_json_that_import_takes(node, db, name, tmp_path):
    key, other = "57e193d7a9cc81b4027498b0", "57e193d7a9cc81b4027498b1"
    (tmp_path / "in.jsonl").write_text("".join(json.dumps({"_id": {"$oid": one}, "n": n}) + "\n" for n, one in enumerate([key, other])))
    run(node, "import", name, str(tmp_path / "in.jsonl"))
    api = Http(node)
    for filters in [{"_id": {"$ne": {"$oid": other}}}, {"n": {"$lt": {"$numberLong": "1"}}}]:
        text = json.dumps(filters)
        assert [one["_id"] for one in api("POST", f"/collections/{name}/query", {"filter": filters})[1]["documents"]] == [{"$oid": key}]
        for output in [run(node, "shell", "-e", f"db.{name}.find({text})"), run(node, "export", name, "-", "--filter", text)]:
            assert [json.loads(line)["_id"] for line in output.splitlines()] == [{"$oid": key}]
