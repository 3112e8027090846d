"""The gateway imports and exports files with the code of `nexadb import` and `nexadb export`."""
import csv
import gzip
import io
import json
from urllib.parse import unquote, urlencode

import pytest

from rig.gateway import Http
from rig.node import Node
from rig.transfer import dump, export, load

NODE_OPTIONS = ("--http-port", "0", "--max-frame", "1MiB")
CSV, LINES, JSON = "text/csv", "application/x-ndjson", "application/json"


def send(api: Http, name: str, body: bytes, media_type: str = CSV, **options: object) -> tuple[int, dict]:
    return api("POST", f"/collections/{name}/import?{urlencode(options)}", body, Content_Type=media_type)


def send_in_parts(api: Http, name: str, content: bytes, media_type: str, size: int, **options: object) -> list[dict]:
    """Returns the responses. A part without a complete batch is followed by a longer one."""
    results, place, length = [], {"head_bytes": 0, "offset": 0}, size
    while place:
        end = place["offset"] + length
        part = {"more": int(end < len(content))} | ({"cursor": place["cursor"]} if "cursor" in place else {})
        status, result = send(api, name, content[:place["head_bytes"]] + content[place["offset"]:end], media_type, **options, **part)
        assert status in (200, 201, 422), result
        results.append(result)
        length = length * 2 if result.get("next", {}).get("offset") == place["offset"] else size
        place = result.get("next")
    return results


def download(api: Http, name: str, file_format: str, body: object = None) -> bytes:
    api.connection.request("POST", f"/collections/{name}/export?format={file_format}", json.dumps(body or {}))
    api.last = api.connection.getresponse()
    content = api.last.read()
    assert (api.last.status, int(api.last.headers["Content-Length"])) == (200, len(content)), content
    return content


def test_a_file_gives_the_documents_that_the_command_gives(node, api, name, tmp_path):
    file = tmp_path / "a.csv"
    file.write_bytes("_id;price;address.city;note;day\r\na;1.234,5;Zürich;' =1+1;31.12.2026\r\nb;2;;\"x\ny\";\r\n".encode("utf-16"))
    status, result = send(api, name, file.read_bytes(), types='{"price": "double", "day": "date"}', skip_empty="true")
    assert (status, result["count"], result.get("next")) == (201, 2, None)
    load(node, name + "_tool", file, "--types", "price=double,day=date", "--skip-empty")
    assert dump(node, name) == dump(node, name + "_tool")
    assert dump(node, name)[0].items() >= {"price": 1234.5, "address": {"city": "Zürich"}, "note": "=1+1"}.items()


@pytest.mark.parametrize("size", [1_000, 100_001, 400_000])
@pytest.mark.parametrize("kind", ["csv", "utf16", "lines", "array"])
def test_parts_give_each_record_once_wherever_they_are_cut(node, api, name, kind, size):
    records = [{"_id": f"k{n:04}", "n": n, "text": 'é😀"\\,]}\r\n' * (n % 40 + (20_000 if n == 700 else 1))} for n in range(2_000)]
    table = io.StringIO()
    csv.writer(table).writerows([records[0].keys(), *(each.values() for each in records)])
    content, media_type = {
        "csv": (table.getvalue().encode(), CSV), "utf16": (table.getvalue().encode("utf-16"), CSV),
        "lines": ("\n".join(map(json.dumps, records)).encode(), LINES), "array": (json.dumps(records, indent=1).encode(), JSON)}[kind]
    results = send_in_parts(api, name, content, media_type, size, **({"detect_types": 1} if media_type == CSV else {}))
    assert len(results) > 1 and sum(each["count"] for each in results) == len(records)
    assert dump(node, name) == records


def test_rejected_records_have_their_lines_in_every_part(api, name):
    rows = [f"k{n},{n},{'x' * 100}" for n in range(9_000)]
    rows[10], rows[8_000], rows[8_500] = "k10,ten,x", "k5,5,x", "short"
    results = send_in_parts(api, name, "\n".join(["_id,n,pad", *rows]).encode(), CSV, 300_000, types='{"n": "int"}')
    assert [(each["line"], each["code"]) for result in results for each in result["errors"]] == [
        (12, "BAD_PAYLOAD"), (8_002, "DUPLICATE"), (8_502, "BAD_PAYLOAD")]
    assert results[0]["code"] == "DOCUMENTS_REJECTED" and sum(each["count"] for each in results) == 8_997


def test_long_names_and_a_document_above_the_limit(api, name):
    status, result = send(api, name, ("a" * 20_000 + "\n" + "1\n" * 200 + "x" * (1 << 20) + "\n2\n").encode())
    assert (status, result["count"], [each["line"] for each in result["errors"]]) == (422, 201, [202])


@pytest.mark.parametrize("cells, expected", [
    ("1 -2 18446744073709551615", "int"), ("1.5 2e-05", "double"), ("1.5 2", "auto"), ('"1,234.5" 2', "double"), ("TRUE false", "bool"),
    ("[1] {}", "json"), ("007 8", "string"), ("12E3 7", "string"), ('"1,234" 2', "string"), ('"5" 6', "string"), ("+49 7", "string"),
    ("18446744073709551616 1", "string"), ("0.12345678901234567891 1.5", "string"), ("2026-01-02 2026-03-04", "string"),
    ("10.0.0.1 192.168.178.100", "string")])
def test_a_column_gets_a_type_only_if_no_cell_loses_by_it(api, name, cells, expected):
    content = "k,v\n" + "".join(f"row,{cell}\n" for cell in cells.split())
    status, result = send(api, name, content.encode(), preview=1, detect_types=1)
    assert (status, result["columns"][1]["type"], result["errors"]) == (200, expected, [])


@pytest.mark.parametrize("first, kind", [("1", "int"), ("1.5", "double")])
def test_a_code_after_the_first_rows_is_a_number_only_by_choice(api, name, first, kind):
    content = ("v\n" + f"{first}\n" * 1_100 + "007\n+49\n0\n-3\n").encode()
    status, result = send(api, name, content, detect_types=1)
    assert (status, result["count"], [each["line"] for each in result["errors"]]) == (422, 1_102, [1_102, 1_103])
    assert "'007' may be a code" in result["detail"]
    assert send(api, name, content, detect_types=1, types=json.dumps({"v": kind}))[1]["count"] == 1_104


def test_the_charset_applies_to_every_part(node, api, name):
    records = [{"_id": f"k{n:04}", "text": "é€" * 50} for n in range(3_000)]
    content = "_id,text\n" + "".join(f"{each['_id']},{each['text']}\n" for each in records)
    assert len(send_in_parts(api, name, content.encode("cp1252"), CSV + '; Charset="Windows-1252"', 100_001)) > 1
    assert dump(node, name) == records


def test_an_import_reports_the_names_that_it_made_up(api, name):
    status, result = send(api, name, b",a\n0,x\n1,y\n")
    assert status == 201 and "'column1'" in result["remarks"][0]


def test_a_preview_inserts_nothing(api, name):
    status, result = send(api, name, b"sku;zip\n" + b"7;01067\n" * 100, preview=1, detect_types=1, id_field="sku")
    assert status == 200 and result["documents"] == [{"sku": 7, "zip": "01067", "_id": 7}] * 5
    assert result["columns"][1]["warning"] == "zip stays text because of '01067' on line 2."
    assert (result["remarks"], result["generates_ids"]) == (["separated by semicolons"], False)
    assert api("POST", f"/collections/{name}/count", {})[1]["count"] == 0


@pytest.mark.parametrize("body, media_type, options, status, cause", [
    (b"a\n1\n", "text/plain", {}, 415, "text/csv"), (gzip.compress(b"a\n1\n", mtime=0), CSV, {}, 400, "gzip"),
    (b"1\n2\n", CSV + "; header=absent", {}, 415, "header row"), (b"a\n1\n", CSV + ";charset=euc-kr", {}, 415, "charset"),
    (b"a\n\xe9\n", CSV, {}, 400, "not valid"), (b"a,a\n1,2\n", CSV, {}, 400, "nexadb import"),
    (b"a\n1\n", CSV, {"types": '{"a": "long"}'}, 400, "'types'"), (b"a\n1\n", CSV, {"types": '{"b": "int"}'}, 400, "no column 'b'"),
    (b"{}", JSON, {"skip_empty": 1}, 400, "only to CSV"), (b"a\n1\n", CSV, {"cursor": "x"}, 400, "'cursor'"),
    (b"a\n1\n", CSV, {"cursor": f"1-{2**63}-1-1"}, 400, "'cursor'"), (b"a\n1\n", CSV, {"cursor": "9-9-1-1"}, 400, "head_bytes"),
    (b"a\n1\n", CSV, {"cursor": "4-4-1-0"}, 400, "'cursor'"),
    (b"a\n1\n", CSV, {"cursor": "2-2-2-2"}, 400, "another file")], ids=lambda value: value if isinstance(value, str) else "")
def test_refusals_name_their_cause(api, name, body, media_type, options, status, cause):
    got, problem = send(api, name, body, media_type, **options)
    assert got == status and cause in problem["detail"]


def test_a_file_that_breaks_off_reports_what_was_inserted(api, name):
    status, problem = send(api, name, b'[{"a": 1}, {"a": 2} ', JSON)
    assert (status, problem["count"]) == (400, 2) and "does not end" in problem["detail"]


def test_json_exports_are_those_of_the_command(node, api, name, tmp_path):
    lines = "".join(json.dumps({"_id": n, "d": {"$numberDecimal": "1.50"}, "pad": "x" * 500}) + "\n" for n in range(3_000))
    assert send(api, name, lines.encode(), LINES)[0] == 201
    for file_format in ("jsonl", "json"):
        export(node, name, tmp_path / f"a.{file_format}")
        assert download(api, name, file_format) == (tmp_path / f"a.{file_format}").read_bytes()
        assert api.last.headers["X-Nexa-Count"] == "3000"


def test_an_exported_table_keeps_types_and_runs_no_formula(node, api, name, tmp_path):
    values = [7, "7", 1.0, True, "=1+1", "", " a ", [1], {"b": None}, {"$binary": "+w=="}, {"$double": "NaN"}, {"$numberDecimal": "19.90"},
              {"$date": "2026-11-22T14:22:46.123456789Z"}, {"$oid": "57e193d7a9cc81b4027498b5"}]
    api("POST", f"/collections/{name}/bulk", [{"_id": n, "v": value} for n, value in enumerate(values)] + [{"_id": "z", "@a.b": 1}])
    content = download(api, name, "csv")
    header, *rows = csv.reader(io.StringIO(content.decode("utf-8-sig"), newline=""))
    assert header[3:] == ["v", "' @a.b"] and rows[4][3] == "' =1+1"
    assert send(api, name + "_http", content, detect_types=1)[0] == 201
    (tmp_path / "a.csv").write_bytes(content)
    load(node, name + "_tool", tmp_path / "a.csv", "--literal-names", "--types", "_id=exported,v=exported,@a.b=exported")
    assert download(api, name + "_http", "jsonl") == download(api, name + "_tool", "jsonl") == download(api, name, "jsonl")


def test_notes_name_fields_without_adding_a_header(api, name):
    field = "é, \r\nX-Evil: 1"
    api("POST", f"/collections/{name}", {field: None, "kept": 1})
    content = download(api, name, "csv", {"pipeline": [{"$unset": ["_id", "_created_at", "_updated_at"]}]})
    assert content.decode() == f'\ufeff"{field}","kept"\n,1\n'
    [note] = api.last.headers.get_all("X-Nexa-Note")
    assert unquote(note).endswith(f": {field}") and "," not in note and "X-Evil" not in api.last.headers


def test_an_export_that_fails_late_is_an_error_status(api, name):
    api("POST", f"/collections/{name}/bulk", [{"_id": n, "n": 2_999 - n} for n in range(3_000)])
    status, problem = api("POST", f"/collections/{name}/export", {"pipeline": [{"$set": {"x": {"$divide": [1, "$n"]}}}]})
    assert status == 400 and "divide by 0" in problem["detail"]
    assert api("POST", f"/collections/{name}/export", {"pipeline": [], "filter": {"n": 1}})[0] == 400
    assert api("POST", f"/collections/{name}/export?format=msgpack", {})[0] == 400


def test_an_export_counts_against_the_temporary_space(tmp_path):
    with Node(tmp_path / "node", "--http-port", "0", "--max-temp-space", "1MiB") as node:
        api = Http(node)
        api("POST", "/collections/c/bulk", [{"pad": "x" * 1_000}] * 2_000)
        status, problem = api("POST", "/collections/c/export", {})
        assert (status, problem["setting"]) == (413, "max-temp-space")
