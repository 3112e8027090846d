"""`nexadb import` and `export` report a changed target, and input that they would lose or misread."""
import json
import lzma
import os
import shlex
import subprocess

import pytest

from rig import wire
from rig.import_files import DATE, cell, row, text, time, workbook
from rig.node import BINARY, environment, tool
from rig.plain import PlainClient
from rig.transfer import META, documents, dump, export, fields, load, summary

OLD = [{"_id": "old"}]


def written(file, content):
    file.write_text(content)
    return file


def drop(node, name):
    with PlainClient(node.port) as client:
        client.call(wire.DROP_COLLECTION, {"collection": name})


@pytest.fixture
def filled(node, name):
    with PlainClient(node.port) as client:
        client.create(name, OLD[0])
    return name


# Resuming


def interrupted(node, name, tmp_path, *more):
    """An import that stopped after 20 of 21 documents: the options that resume it, and its state file."""
    file = written(tmp_path / "in.csv", "_id,n\n" + "".join(f"k{n},{n}\n" for n in range(20)) + "oops\nlast,20\n")
    options = [name, file, "--batch-size", 10, "--connections", 1, *more]
    said = load(node, *options, code=1).stderr
    assert "same command" not in said and "resumes here" in said
    return [*options, "--on-error", "continue"], tmp_path / "in.csv.import-state"


def test_another_node_is_refused_even_with_the_same_ids(node, make_node, name, tmp_path):
    options, _ = interrupted(node, name, tmp_path, "--mode", "upsert")
    other = make_node().start()
    with PlainClient(other.port) as client:
        client.batch(name, documents=[{"_id": f"k{n}"} for n in range(20)])
    said = load(other, *options, code=2).stderr
    assert "another node" in said and "--restart" in said
    assert summary(node, *options, code=1)["written"] == len(dump(node, name)) == 21


def test_a_collection_that_lost_documents_is_refused(node, name, tmp_path):
    options, _ = interrupted(node, name, tmp_path)
    drop(node, name)
    assert "has written 20 documents, but the collection has 0; --restart" in load(node, *options, code=2).stderr
    with PlainClient(node.port) as client:
        client.batch(name, documents=[{} for _ in range(30)])
    assert "'k0'" in load(node, *options, code=2).stderr
    assert summary(node, *options, "--force-resume", code=1)["state"] == "complete" and len(dump(node, name)) == 31


def test_a_dropped_collection_is_filled_again_if_the_checkpoint_has_passed_nothing(node, name, tmp_path):
    """As after a kill before the first position was saved."""
    file, state = written(tmp_path / "in.csv", "_id\na\nb\na\n"), tmp_path / "in.csv.import-state"
    options = [name, file, "--batch-size", 2, "--connections", 1]
    load(node, *options, code=1)
    first = {"position": {"batch": 0, "offset": 4, "record": 2, "line": 2}, "counts": {"written": 0, "rejected": 0}, "channels": [[None]]}
    state.write_text(json.dumps(json.loads(state.read_text()) | first | {"target": {}}))
    drop(node, name)
    result = summary(node, *options, "--on-error", "continue", code=1)
    assert (result["written"], result["rejected"]) == (2, 1) and dump(node, name) == [{"_id": "a"}, {"_id": "b"}]


def test_other_options_cannot_read_batches_again_that_have_skipped_records(node, name, tmp_path):
    options, state = interrupted(node, name, tmp_path)
    first = {"position": {"batch": 0, "offset": 6, "record": 2, "line": 2}, "counts": {"written": 0, "rejected": 0}}
    state.write_text(json.dumps(json.loads(state.read_text()) | first | {"skips_rejects": True}))
    assert "only with its own options" in load(node, *options, "--skip-rows", 22, code=2).stderr
    assert summary(node, *options, code=1)["written"] == len(dump(node, name)) == 21


def test_a_row_that_a_committed_batch_has_left_out_is_not_counted_as_written(node, name, tmp_path):
    options, state = interrupted(node, name, tmp_path, "--skip-rows", 5)
    first = {"position": {"batch": 0, "offset": 6, "record": 2, "line": 2}, "counts": {"written": 0, "rejected": 0}}
    state.write_text(json.dumps(json.loads(state.read_text()) | first))
    without = [each for each in options if each not in ("--skip-rows", 5)]
    assert "only with its own options" in load(node, *without, code=2).stderr
    assert summary(node, *options, code=1)["written"] == len(dump(node, name)) == 20


def test_a_state_without_a_target_resumes(node, name, tmp_path):
    options, state = interrupted(node, name, tmp_path)
    saved = json.loads(state.read_text())
    del saved["target"]
    state.write_text(json.dumps(saved))
    assert summary(node, *options, code=1)["written"] == len(dump(node, name)) == 21


def test_an_import_resumes_at_another_leader(cluster, name, tmp_path):
    two = cluster(2)
    options, _ = interrupted(two[0], name, tmp_path, "--write-concern", 2)
    two.switchover()
    assert summary(two[1], *options, code=1)["written"] == len(dump(two[1], name)) == 21


# Replacing a collection

ROWS = "".join(f"k{n},x\n" for n in range(3, 1001))


@pytest.mark.parametrize("rows, options, code, cause", [
    ('k2,"5 inch\n' + ROWS, ["--on-error", "continue"], 1, "a quote is not closed; lines 3 to 1001 were read"),
    ('k2,"5 inch\nk,x\nl,"a b"\n' + ROWS, ["--on-error", "continue"], 1, "lines 3 to 5 were read"),
    (ROWS + ",x\n", [], 1, "its _id has 0 bytes"),
    (ROWS + "k" * 1025 + ",x\n", ["--mode", "upsert"], 1, "its _id has 1025 bytes"),
    (ROWS + "k7,x\n", ["--batch-size", 50], 1, "on line 1001, at byte 6894: an earlier record has the _id 'k7'"),
], ids=["open quote", "later quote", "empty id", "long id", "repeated id"])
def test_the_collection_is_kept(node, filled, tmp_path, rows, options, code, cause):
    file = written(tmp_path / "in.csv", "_id,v\nk1,x\n" + rows)
    assert cause in load(node, filled, file, "--dry-run", *options, code=1).stderr
    assert "was not replaced" in load(node, filled, file, "--drop-collection", *options, code=code).stderr
    assert dump(node, filled) == OLD


def test_repeated_ids_pass_where_they_are_allowed(node, filled, tmp_path):
    file = written(tmp_path / "in.csv", "_id,v\na,1\na,2\n")
    load(node, filled, file, "--drop-collection", "--on-error", "continue", code=1)
    assert dump(node, filled) == OLD
    load(node, filled, file, "--drop-collection", "--mode", "replace")
    assert dump(node, filled) == [{"_id": "a", "v": "2"}]


@pytest.mark.parametrize("mode", ["upsert", "replace"])
@pytest.mark.parametrize("ending, content", [("csv", "id,v\na,1\n"), ("jsonl", '{"id": "a", "v": "1"}\n')], ids=["csv", "jsonl"])
def test_a_record_without_a_key_is_neither_an_update_nor_a_replacement(node, name, tmp_path, mode, ending, content):
    options = [name, written(tmp_path / f"in.{ending}", content), "--mode", mode]
    for more in ([], ["--dry-run"], ["--on-error", "continue"]):
        assert "--id-field id" in load(node, *options, *more, code=1).stderr
    assert dump(node, name) == []
    for _ in range(2):
        load(node, *options, "--id-field", "id")
    assert dump(node, name) == [{"_id": "a", "id": "a", "v": "1"}]


def test_a_dry_run_saves_its_rejects(node, name, tmp_path):
    file, rejects = written(tmp_path / "in.csv", "_id,n\na,1\nb,x\na,2\n"), tmp_path / "bad.csv"
    options = [name, file, "--types", "n=int", "--dry-run", "--rejects", rejects]
    assert summary(node, *options, code=1)["rejected"] == 2
    assert rejects.read_text() == "_id,n\nb,x\na,2\n" and dump(node, name) == []
    assert [json.loads(each)["line"] for each in (tmp_path / "bad.csv.reasons").read_text().splitlines()] == [3, 4]
    assert "holds other data" in load(node, *options, code=2).stderr


# Values and names


def test_corrected_rejects_of_a_sheet_get_the_types_of_its_cells(node, name, tmp_path):
    same = [text("123"), cell(1.234), cell(1, "b"), text("'=1"), "<c/>", cell(46387, style=DATE)]
    rows = row(*map(text, ["n", "s", "f", "b", "q", "e", "it's due"])) + row(cell(1), *same) + row(cell("#N/A", "e"), *same)
    rejects = tmp_path / "rejects.csv"
    said = load(node, name, workbook(tmp_path / "in.xlsx", {"a": rows}), "--rejects", rejects, code=1).stderr
    rejects.write_text(rejects.read_text().replace("#N/A", "1"))
    load(node, name, rejects, *shlex.split(said.split("import it with: ")[1].splitlines()[0]))
    first, second = fields(node, name)
    assert repr(first) == repr(second) and first["it's due"] == time(2026, 12, 31)


@pytest.mark.parametrize("mode", ["insert", "upsert", "replace"])
def test_times_are_stored_or_the_record_is_rejected(node, name, tmp_path, mode):
    inexact = ["yesterday", 5, "2020-01-01T00:00:00.0000001Z"]
    records = [{"_id": "a", "_created_at": "2019-03-01T09:00:00+01:00", "_updated_at": {"$date": "2020-01-01T00:00:00.5Z"}},
               *({field: each} for field in META for each in inexact)]
    file = written(tmp_path / "in.jsonl", "\n".join(map(json.dumps, records)))
    assert summary(node, name, file, "--mode", mode, "--on-error", "continue", code=1)["rejected"] == 6
    assert list(documents(node, name)) == [
        {"_id": "a", "_created_at": "2019-03-01T08:00:00.000000Z", "_updated_at": "2020-01-01T00:00:00.500000Z"}]


@pytest.mark.parametrize("mode", ["upsert", "replace"])
@pytest.mark.parametrize("ending", ["jsonl", "msgpack", "csv"])
def test_an_export_is_imported_with_its_times(node, name, tmp_path, ending, mode):
    """Into a new collection, and over a later version of the document."""
    file, changed = tmp_path / f"out.{ending}", written(tmp_path / "in.jsonl", '{"_id": "a", "n": "2"}')
    load(node, name, written(tmp_path / "in.csv", "_id,n\na,1\n"))
    original = list(documents(node, name))
    export(node, name, file)
    load(node, name, changed, "--mode", "upsert")
    assert next(documents(node, name))["_updated_at"] > original[0]["_updated_at"]
    load(node, name, file, "--mode", mode)
    load(node, f"{name}_copy", file)
    assert list(documents(node, name)) == list(documents(node, f"{name}_copy")) == original


def test_dates_with_times_as_spreadsheets_write_them(node, name, tmp_path):
    good = {"31.12.2026 14:30": (14, 30), "12/31/2026 14:30": (14, 30), "12/31/2026 2:30 PM": (14, 30), "2026/12/31 14:30": (14, 30),
            "2026-12-31 9:30": (9, 30), "12/31/2026 12:05:07 am": (0, 5, 7), "12/31/2026 12:05\u202fPM": (12, 5)}
    bad = ["12/31/2026 14:30 PM", "31.12.2026 24:30", "31.12.2026 14", "31.12.2026 noon", "31.02.2026 9:30"]
    file = written(tmp_path / "in.csv", "\n".join(["d", *good, "01/02/2026 9:30", *bad]))
    said = load(node, name, file, "--types", "d=date", "--on-error", "continue", code=1).stderr
    assert [d["d"] for d in dump(node, name)] == [time(2026, 12, 31, *each) for each in good.values()] + [time(2026, 1, 2, 9, 30)]
    assert said.count("is no date; accepted are") == len(bad)


def test_a_dot_inside_brackets_and_an_index_without_a_column(node, name, tmp_path):
    file = written(tmp_path / "in.csv", "Name,Price (incl.VAT),size (cm).w,items.0.sku\na,1,2,3\n")
    said = load(node, name, file, "--index", "Nmae", "--index", "Name,-_created_at", "--index", "items.sku").stderr
    assert said.count("no column has") == 1 and "'Nmae'; did you mean 'Name'" in said
    assert fields(node, name) == [{"Name": "a", "Price (incl.VAT)": "1", "size (cm)": {"w": "2"}, "items": [{"sku": "3"}]}]


# Files


def test_an_inherited_pipe_is_read_like_standard_input(node, name):
    reader, writer = os.pipe()
    os.write(writer, b"n\n1\n")
    os.close(writer)
    ran = subprocess.run([str(BINARY), "import", "--port", str(node.port), name, f"/dev/fd/{reader}", "--format", "csv"],
                         pass_fds=[reader], capture_output=True, timeout=60, env=environment())
    os.close(reader)
    assert ran.returncode == 0 and fields(node, name) == [{"n": "1"}], ran


def test_what_no_format_can_read_is_named(node, name, tmp_path):
    (tmp_path / "in.csv.xz").write_bytes(lzma.compress(b"n\n1\n"))
    assert "xzcat" in load(node, name, tmp_path / "in.csv.xz", code=64).stderr
    assert "is a directory" in load(node, name, tmp_path, code=64).stderr
    assert "pass --format" in load(node, name, written(tmp_path / "in.dat", "n\n1\n"), code=64).stderr


def test_export_says_what_it_writes_to_an_unknown_ending(node, filled, tmp_path):
    for file, warns in (("a.cvs", True), ("a.xls.gz", True), ("a.jsonl.gz", False), ("a", False)):
        ran = tool("export", "--port", str(node.port), filled, str(tmp_path / file))
        assert ran.returncode == 0 and ("is JSON Lines" in ran.stderr) == warns, ran
