"""`nexadb import` of files as people save them: each gives the documents of its clean twin, or a message that names the cause."""
import gzip
import json
import re
import subprocess

import msgpack
import pytest

from rig.node import BINARY, environment, tool
from rig.transfer import Running, dump, fields, indexes, load, position

PEOPLE = "name,city,age\nAnn,Köln,41\nBob,Łódź,7\nИван,東京,30\n"
AGE_AS_TEXT = "warning: stored 1 column of numbers as strings; --infer-types or --types age=int stores numbers\n"
PEOPLE_DOCUMENTS = [{"name": "Ann", "city": "Köln", "age": "41"}, {"name": "Bob", "city": "Łódź", "age": "7"},
                    {"name": "Иван", "city": "東京", "age": "30"}]


def check(file, *arguments, code):
    """What a dry run says on standard error."""
    ran = tool("import", "--dry-run", "people", str(file), *arguments)
    assert ran.returncode == code, ran
    return ran.stderr


# Encodings


@pytest.mark.parametrize("encoding, mark, says", [
    ("utf-8", b"", ""), ("utf-8", b"\xef\xbb\xbf", ""), ("utf-16-le", b"\xff\xfe", "as UTF-16LE"), ("utf-16-be", b"\xfe\xff", "as UTF-16BE"),
    ("utf-32-le", b"\xff\xfe\0\0", "as UTF-32LE")],
    ids=["utf-8", "utf-8 with mark", "utf-16le", "utf-16be", "utf-32"])
@pytest.mark.parametrize("ending", ["csv", "jsonl", "json"])
def test_unicode_text_is_read_in_each_of_its_encodings(node, name, tmp_path, encoding, mark, says, ending):
    text = {"csv": PEOPLE, "jsonl": "".join(json.dumps(d, ensure_ascii=False) + "\n" for d in PEOPLE_DOCUMENTS),
            "json": json.dumps(PEOPLE_DOCUMENTS, ensure_ascii=False)}[ending]
    file = tmp_path / f"My people.{ending}"
    file.write_bytes(mark + text.encode(encoding))
    ran = load(node, name, file)
    assert ran.stderr == (f"reading {file} {says}\n" if says else "") + AGE_AS_TEXT * (ending == "csv"), ran
    assert fields(node, name) == PEOPLE_DOCUMENTS


@pytest.mark.parametrize("encoding, city", [("cp1252", "Köln"), ("cp1250", "Gdańsk"), ("cp1254", "Kadıköy"), ("shift_jis", "東京"),
                                            ("utf-16le", "Rome"), ("utf-16be", "Rome"), ("utf-32le", "Rome")])
@pytest.mark.parametrize("ending, text", [("csv", "city\nOslo\n%s\n"), ("jsonl", '{"city": "Oslo"}\n{"city": "%s"}\n')], ids=["csv", "jsonl"])
def test_any_other_encoding_must_be_named(node, name, tmp_path, encoding, city, ending, text):
    file = tmp_path / f"in.{ending}"
    file.write_bytes((text % city).encode(encoding))
    assert "--encoding" in load(node, name, file, "--batch-size", 1, code=2).stderr
    piped = subprocess.run([BINARY, "import", "--port", str(node.port), name, "-", "--format", ending, "--batch-size", "1"],
                           input=file.read_bytes(), capture_output=True, timeout=60, env=environment())
    assert piped.returncode == 2 and b"--encoding" in piped.stderr and dump(node, name) == [], piped
    load(node, name, file, "--encoding", encoding)
    assert fields(node, name) == [{"city": "Oslo"}, {"city": city}]


@pytest.mark.parametrize("ending, pack", [("csv", bytes), ("csv.gz", gzip.compress)], ids=["plain", "gzip"])
def test_nothing_is_stored_if_the_last_line_is_invalid(node, name, tmp_path, ending, pack):
    """The characters before it cross the ends of several reads."""
    file, good = tmp_path / f"in.{ending}", ("city\n" + ("東😀é" * 1_000 + "\r\n") * 150).encode()
    file.write_bytes(pack(good + b"K\xf6ln"))
    said = load(node, name, file, "--batch-size", 10, code=2).stderr
    assert "line 152 has the byte 0xF6" in said and "--encoding" in said and dump(node, name) == [], said
    assert "150 documents written, 1 rejected" in load(node, name, file, "--on-error", "continue", code=1).stdout
    file.write_bytes(pack(good))
    assert "150 documents" in load(node, name + "_2", file).stdout


def test_text_must_fit_the_encoding_that_is_named(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_bytes(b"city\nOslo\n\x81\n")
    assert "line 3 has a byte that is not valid in CP1252" in load(node, name, file, "--encoding", "cp1252", code=2).stderr
    file.write_bytes("city\nKöln\n".encode("utf-8-sig"))
    assert "byte order mark of UTF-8" in load(node, name, file, "--encoding", "cp1252", code=2).stderr
    assert dump(node, name) == []


@pytest.mark.parametrize("label", ["shift_jis", "sjis", "ms_kanji"])
def test_shift_jis_keeps_backslashes_and_tildes(node, name, tmp_path, label):
    """The second byte of 表 is that of a backslash."""
    file, document = tmp_path / "in.jsonl", {"path": "C:\\表\\~a", "text": "①\n\"b\""}
    file.write_bytes(json.dumps(document, ensure_ascii=False).encode("cp932"))
    load(node, name, file, "--encoding", label)
    assert fields(node, name) == [document]
    assert "backslash" in check(file, "--encoding", "shift_jisx0213", code=2)


@pytest.mark.parametrize("actual, named", [("utf-16-be", "utf-16le"), ("utf-16-be", "utf-16"), ("utf-16-le", "utf-16be"), ("utf-8", "utf-16"),
                                           ("utf-32-be", "utf-32le"), ("utf-32-le", "utf-16le"), ("utf-16-le", "cp1252")])
@pytest.mark.parametrize("options", [(), ("--fields", "a")], ids=["header", "fields"])
def test_the_wrong_byte_order_or_width_is_refused(tmp_path, actual, named, options):
    file = tmp_path / "in.csv"
    file.write_bytes("name,city\nAnn,Paris\n".encode(actual))
    assert "--encoding" in check(file, "--encoding", named, *options, code=2)


@pytest.mark.parametrize("text, cause", [('a,"b\n1,2\n3,4\n', "a quote is not closed"), ("a,b\u20281,2\u20283,4", "0x2028"),
                                         ("a,b\x851,2\x853,4\x85", "0x85")], ids=["open quote", "line separator", "next line"])
def test_a_header_that_takes_in_the_rows_is_refused(tmp_path, text, cause):
    file = tmp_path / "in.csv"
    file.write_bytes(text.encode())
    assert cause in check(file, code=2)


@pytest.mark.parametrize("text", ["a,b", "a,b\n", "a\n", 'a,"b\nc"\n'])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16be"])
def test_a_header_alone_is_an_empty_table(tmp_path, text, encoding):
    file = tmp_path / "in.csv"
    file.write_bytes(text.encode(encoding))
    check(file, "--encoding", encoding, code=0)


def test_places_in_a_file_of_another_encoding_are_those_of_its_bytes(node, name, tmp_path):
    lines = ["name,age", "Ann,41", "Zoë 😀", "Bob,7", "東京"]
    file, rejects = tmp_path / "in.csv", tmp_path / "bad.csv"
    data = "\r\n".join(lines).encode("utf-16-le")
    file.write_bytes(b"\xff\xfe" + data)
    ran = load(node, name, file, "--rejects", rejects, code=1)
    places = [2 + data.index(line.encode("utf-16-le")) for line in (lines[2], lines[4])]
    assert [f"record {n}, on line {n}, at byte {place}: " in ran.stderr for n, place in zip((3, 5), places, strict=True)] == [True, True], ran
    assert rejects.read_text() == "name,age\nZoë 😀\n東京\n"
    assert [(r["record"], r["line"], r["offset"]) for r in map(json.loads, open(f"{rejects}.reasons"))] == [
        (3, 3, places[0]), (5, 5, places[1])]


@pytest.mark.parametrize("encoding, flags", [("utf-16", ()), ("shift_jis", ("--encoding", "shift_jis"))])
@pytest.mark.parametrize("is_pipe", [False, True], ids=["file", "pipe"])
def test_an_import_of_another_encoding_goes_on_after_a_kill(make_node, throttled, name, tmp_path, rng, encoding, flags, is_pipe):
    node = make_node().start()
    file, state = tmp_path / "in.csv", tmp_path / "state"
    count = 60_000
    file.write_bytes(("n,city\n" + "".join(f"{n},{'東京' * (n % 4)}\n" for n in range(count))).encode(encoding))
    options = [name, "-" if is_pipe else file, "--format", "csv", "--state", state, "--batch-size", "20", *flags]
    with open(file, "rb") as data:
        cat = subprocess.Popen(["cat"], stdin=data, stdout=subprocess.PIPE) if is_pipe else None
        running = Running(throttled(node), *options, **({"stdin": cat.stdout} if cat else {}))
        assert running.reaches(state, rng.randrange(file.stat().st_size // 4)) and running.kill_after(0), "too fast to be killed"
        if cat:
            cat.kill()
            cat.communicate()
    assert 0 < position(state) < file.stat().st_size
    with open(file, "rb") as data:
        cat = subprocess.Popen(["cat"], stdin=data, stdout=subprocess.PIPE) if is_pipe else None
        code, out, err = Running(node, *options, **({"stdin": cat.stdout} if cat else {})).wait()
        if cat:
            cat.communicate()
    assert code == 0 and json.loads(out)["documents_this_run"] < count, (out, err)
    found = {int(document["n"]): document["city"] for document in dump(node, name)}
    assert found == {n: "東京" * (n % 4) for n in range(count)}


# What is no text


@pytest.mark.parametrize("content, why", [
    (b"PK\x03\x04\x14\0", "Excel"), (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "old Excel"), (b"\x1f\x8b\x08\0", "truncated"), (b"BZh9", "bzcat"), (b"%PDF-1.7\n", "PDF"),
    (b"SQLite format 3\0", "SQLite"), (b"<!DOCTYPE html>\n<html>", "failed download")],
    ids=["xlsx", "xls", "gzip", "bzip2", "pdf", "sqlite", "web page"])
def test_a_file_that_is_no_text_is_named(tmp_path, content, why):
    for ending in ("csv", "json", "jsonl"):
        (tmp_path / f"in.{ending}").write_bytes(content)
        assert why in check(tmp_path / f"in.{ending}", code=2)


def test_a_directory_and_an_unknown_encoding_are_refused(tmp_path):
    (tmp_path / "all.csv").mkdir()
    assert "is a directory" in check(tmp_path / "all.csv", code=2)
    (tmp_path / "in.csv").write_text("a\n1\n")
    assert "iconv -f klingon" in check(tmp_path / "in.csv", "--encoding", "klingon", code=64)


# Tables

TABLE = [{"name": "Ann", "city": "Rome", "age": "41"}, {"name": "Bob, Jr.", "city": "Köln", "age": "7"}]


@pytest.mark.parametrize("content, says", [
    (b'name;city;age\r\nAnn;Rome;41\r\n"Bob, Jr.";K\xc3\xb6ln;7\r\n', "separated by semicolons"),
    (b"name\tcity\tage\nAnn\tRome\t41\nBob, Jr.\tK\xc3\xb6ln\t7\n", "separated by tabs"),
    (b"name|city|age\nAnn|Rome|41\nBob, Jr.|K\xc3\xb6ln|7\n", "separated by vertical bars"),
    (b"sep=;\r\nname;city;age\r\nAnn;Rome;41\r\nBob, Jr.;K\xc3\xb6ln;7\r\n", "separated by semicolons"),
    (b'name,city,age\rAnn,Rome,41\r"Bob, Jr.",K\xc3\xb6ln,7\r', "with a carriage return as the end of a line"),
    (b'name,city,age\rAnn,Rome,41\r\n"Bob, Jr.",K\xc3\xb6ln,7\n', "with a carriage return as the end of a line"),
    (b'name,city,age\nAnn,Rome,41\r"Bob, Jr.",K\xc3\xb6ln,7\n', "with a carriage return as the end of a line"),
    (b'name, city, age\nAnn, Rome, 41\n"Bob, Jr.", "K\xc3\xb6ln", 7\n', ""),
    (b'name ,city ,age \nAnn,Rome,41\n"Bob, Jr." ,K\xc3\xb6ln,7\n', ""),
    (b'name,city,age,\nAnn,Rome,41,\n"Bob, Jr.",K\xc3\xb6ln,7,\n', ""),
    (b'name,city,age,,\nAnn,Rome,41,,\n,,,,\n   \n"Bob, Jr.",K\xc3\xb6ln,7,,\n,,,,\n,,,,\n', ""),
    (b',name,,city,age\n,Ann,,Rome,41\n,"Bob, Jr.",,K\xc3\xb6ln,7\n', ""),
    (b'\n,,\nname,city,age\nAnn,Rome,41\n"Bob, Jr.",K\xc3\xb6ln,7\n\n\n', ""),
    (b'```csv\nname,city,age\nAnn,Rome,41\n"Bob, Jr.",K\xc3\xb6ln,7\n```\n', ""),
    (b'name,city,age\n--------,----,---\nAnn,Rome,41\n"Bob, Jr.",K\xc3\xb6ln,7\n', "")],
    ids=["semicolons", "tabs", "bars", "sep line", "carriage returns", "mixed after CR", "mixed after LF",
         "spaces behind separators", "spaces behind names", "last separator",
         "empty rows and columns", "columns between", "blank lines above", "fence", "rule"])
def test_a_table_gives_the_documents_of_its_clean_twin(node, name, tmp_path, content, says):
    file = tmp_path / "My people.csv"
    file.write_bytes(content)
    ran = load(node, name, file)
    assert ran.stderr == (f"reading {file} {says}\n" if says else "") + AGE_AS_TEXT, ran
    assert fields(node, name) == TABLE


@pytest.mark.parametrize("content, expected", [
    (b'id,note\r1,"a\nb"\r2,c\r', [{"id": "1", "note": "a\nb"}, {"id": "2", "note": "c"}]),
    (b'id, n, note\n1, 2,"a, b"\n2, 3, "c\nd"\n', [{"id": "1", "n": "2", "note": "a, b"}, {"id": "2", "n": "3", "note": "c\nd"}]),
    (b"```\nnote\na\n\nb\n```\n", [{"note": "a"}, {"note": ""}, {"note": "b"}]), (b"note\n```\n", [{"note": "```"}]),
    (b"id,note\n1,a\rb\n", [{"id": "1", "note": "a\rb"}]), (b"note\r\r\na\r\r\nb\r\r\n", [{"note": "a"}, {"note": "b"}]),
    (b'"","column1"\n"a",2\n', [{"column1_": "a", "column1": "2"}]), (b",,n\na,b,1\n", [{"column1": "a", "column2": "b", "n": "1"}]),
    (b"a,,c,\nw,x,y,z\n", [{"a": "w", "column2": "x", "c": "y", "column4": "z"}])],
    ids=["carriage returns around a line feed", "spaces, and quotes with and without", "fence around one column", "no fence",
         "carriage return as data", "line end translated twice", "row names of R", "two indexes of pandas", "unnamed columns"])
def test_forms_that_meet_are_told_apart(node, name, tmp_path, content, expected):
    (tmp_path / "in.csv").write_bytes(content)
    load(node, name, tmp_path / "in.csv")
    assert fields(node, name) == expected


def test_the_unicode_text_of_excel_is_a_table(node, name, tmp_path):
    file = tmp_path / "Book1.txt"
    file.write_bytes(b"\xff\xfe" + "name\tcity\tage\r\nAnn\tRome\t41\r\n\"Bob, Jr.\"\tKöln\t7\r\n".encode("utf-16-le"))
    assert load(node, name, file).stderr == f"reading {file} as UTF-16LE, separated by tabs\n" + AGE_AS_TEXT
    assert fields(node, name) == TABLE
    file.write_text("Dear all,\n\nthis is a letter.\n")
    assert "--format" in check(file, code=2)


def test_a_header_that_is_none_names_the_line_and_the_flag(node, name, tmp_path):
    file = tmp_path / "in.csv"
    table = 'name,city,age\nAnn,Rome,41\n"Bob, Jr.",Köln,7\n'
    for above, line, why in (("Report,,\n,,\n", 3, "'name, city, age'"), ("# Exported: 2026-12-23\n# By: me\n", 3, "is a comment"),
                             ("Person,,Details\n", 2, "'name, city, age'")):
        file.write_text(above + table)
        said = check(file, code=2)
        assert "line 1" in said and f"--header-row {line}" in said and why in said, said
    load(node, name, file, "--header-row", "2")
    assert fields(node, name) == TABLE
    file.write_text("# Exported: 2026-12-23\ncity\nRome\n")
    assert "is a comment; if line 2 names the columns, pass --header-row 2" in check(file, code=2)
    file.write_text(",city,age\nAnn,Rome,41\n")
    assert "1 unnamed column as 'column1'" in check(file, code=0)
    load(node, name + "_2", file, "--header-row", "1", "--fields", "name,city,age")
    assert fields(node, name + "_2") == TABLE[:1]
    file.write_text("name,city,name\nAnn,Rome,41\n")
    assert "--header-row 1 --fields 'name,city,column3'" in check(file, code=2)
    assert "no row begins on line 9" in check(file, "--header-row", "9", code=2)


def test_a_repeated_name_among_rows_of_text_is_no_title(tmp_path):
    (tmp_path / "in.csv").write_text("name,name,x\na,b,c\n")
    said = check(tmp_path / "in.csv", code=2)
    assert "--header-row 1 --fields 'name,column2,x'" in said and "--header-row 2" not in said


def test_a_late_value_in_an_unnamed_column_names_the_options(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text("a,\n" + ("x" * 1_000 + ",\n") * 70 + "y,late\n")
    assert "column 2 has a value here, and no name; --header-row 1 --fields 'a,column2' names it" in check(file, code=1)
    load(node, name, file, "--header-row", "1", "--fields", "a,column2")
    assert fields(node, name)[-1] == {"a": "y", "column2": "late"}


@pytest.mark.parametrize("header", [b"a" + b"," * 100_000, b"," * 300_000], ids=["named", "blank"])
def test_an_absurd_header_is_refused(tmp_path, header):
    (tmp_path / "in.csv").write_bytes(header + b"\n")
    assert "more than 100000 columns" in check(tmp_path / "in.csv", code=2)


def test_lines_with_mixed_ends_are_counted_once(tmp_path):
    (tmp_path / "in.csv").write_bytes(b"a,b\rx,y\r\nx,y\nx,y\rshort\n")
    assert "record 5, on line 5, at byte 17" in check(tmp_path / "in.csv", "--batch-size", "2", code=1)


def test_rows_that_are_no_data_are_refused_until_somebody_decides(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text("item,price,n\n,EUR,pcs\npen,1.5,10\nink,2.5,20\n\nTotal,4.0,30\n")
    said = load(node, name, file, code=1).stderr
    assert "on line 2" in said and "--skip-rows 2 " in said and dump(node, name) == [], said
    said = load(node, name, file, "--on-error", "continue", code=1).stderr
    assert "--skip-rows 2 " in said and "on line 6" in said and "--skip-rows 6 " in said, said
    file.with_name("gap.csv").write_text("item,n\n,-\npen,1\nink,2\n")
    assert "--skip-rows 2 " in check(file.with_name("gap.csv"), code=1)
    data = [{"item": "pen", "price": "1.5", "n": "10"}, {"item": "ink", "price": "2.5", "n": "20"}]
    assert fields(node, name) == data
    load(node, name + "_2", file, "--skip-rows", "2,6")
    assert fields(node, name + "_2") == data
    for left_out, line in (("2", 6), ("6", 2)):
        said = load(node, name + "_6", file, "--skip-rows", left_out, code=1).stderr
        assert f"on line {line}" in said and "looks like a row of" in said, said
    load(node, name + "_3", file, "--skip-rows", "none")
    assert len(fields(node, name + "_3")) == 4
    file.write_text("n,m\n" + "".join(f"{n},x\n" for n in range(6)) + "Total,15\n")
    load(node, name + "_5", file, "--batch-size", "4", "--connections", "1", code=1)
    assert "line 2 was read before" in load(node, name + "_5", file, "--batch-size", "4", "--skip-rows", "2", code=2).stderr
    load(node, name + "_5", file, "--batch-size", "4", "--skip-rows", "8")
    assert sorted(document["n"] for document in fields(node, name + "_5")) == ["0", "1", "2", "3", "4", "5"]
    file.write_text("temperature\nn/a\n5\n7\n")
    load(node, name + "_4", file)
    assert fields(node, name + "_4") == [{"temperature": "n/a"}, {"temperature": "5"}, {"temperature": "7"}]


# Values


def test_numbers_are_read_as_the_file_writes_them(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text("item;price;n\npen;1,5;10\ncar;12.345,60;1.200\n")
    for flags in (("--types", "price=double,n=int"), ("--infer-types",), ("--infer-types", "--decimal", ",")):
        collection = f"{name}_{len(flags)}_{flags[0][2]}"
        load(node, collection, file, *flags)
        assert fields(node, collection) == [{"item": "pen", "price": 1.5, "n": 10}, {"item": "car", "price": 12345.6, "n": 1200}]
    load(node, name, file)
    assert fields(node, name)[0] == {"item": "pen", "price": "1,5", "n": "10"}, "text stays as it is"
    file.write_text('item,price\npen,"1,234"\n')
    said = load(node, name + "_a", file, "--types", "price=double", code=1).stderr
    assert "on line 2" in said and "'1,234'" in said and "--decimal ," in said, said
    load(node, name + "_b", file, "--types", "price=double", "--decimal", ".")
    assert fields(node, name + "_b") == [{"item": "pen", "price": 1234.0}]


def test_options_find_columns_in_another_letter_case(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text("SKU,Größe\nmug,7\n")
    assert load(node, name, file, "--id-field", "sku", "--types", "größe=int", "--types", "Sku=string", "--index", "größe,-sku").stderr == ""
    assert dump(node, name) == [{"_id": "mug", "SKU": "mug", "Größe": 7}]
    assert [each["keys"] for each in indexes(node, name).values()] == [[["Größe", 1], ["SKU", -1]]]
    load(node, name + "_2", file, "--fields", "sku,größe")
    assert fields(node, name + "_2") == [{"sku": "mug", "größe": "7"}]
    file.write_text("ID,id\n1,2\n")
    assert "'ID' or 'id'" in check(file, "--id-field", "Id", code=2)
    load(node, name + "_3", file, "--types", "id=int")
    assert fields(node, name + "_3") == [{"ID": "1", "id": 2}]


@pytest.mark.parametrize("options", ["--decimal ,", "--infer-types --date-order dmy", "--progress --quiet", "--no-state --force-resume",
                                     "--types a=int --types a=bool", "--format jsonl --types a=int", "--keep-subtypes"])
def test_an_option_without_effect_is_an_error(tmp_path, options):
    (tmp_path / "in.csv").write_text("a\n1\n")
    assert re.findall(r"--[a-z-]+", options)[-1] in check(tmp_path / "in.csv", *options.split(), code=64).splitlines()[0]


def test_addresses_are_no_numbers(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text("host,ip\na,192.168.178.100\nb,10.0.0.1\n")
    load(node, name, file, "--infer-types")
    assert fields(node, name) == [{"host": "a", "ip": "192.168.178.100"}, {"host": "b", "ip": "10.0.0.1"}]


def test_dates_are_read_as_the_file_writes_them(node, name, tmp_path):
    day = msgpack.Timestamp(1798675200)
    file = tmp_path / "in.csv"
    for n, text in enumerate(["2026-12-31", "31.12.2026", "31/12/2026", "12/31/2026", "2026/12/31"]):
        file.write_text(f"day\n{text}\n")
        load(node, f"{name}_{n}", file, "--types", "day=date")
        assert fields(node, f"{name}_{n}") == [{"day": day}]
    file.write_text("day\n01/02/2026\n")
    said = load(node, name, file, "--types", "day=date", code=1).stderr
    assert "on line 2" in said and "'01/02/2026'" in said and "--date-order dmy" in said, said
    load(node, name, file, "--types", "day=date", "--date-order", "dmy")
    assert fields(node, name) == [{"day": msgpack.Timestamp(1769904000)}]


def test_a_stray_byte_is_named_with_its_line(tmp_path):
    file = tmp_path / "in.csv"
    file.write_bytes("name,city\nÄnn,Köln\n".encode() + b"Bob,M\xfcnchen\n")
    said = check(file, code=1)
    assert "on line 3" in said and "0xFC" in said and "--encoding" in said, said


def test_the_line_of_a_record_counts_line_breaks_in_quotes(tmp_path):
    file = tmp_path / "in.csv"
    file.write_text('name,note\nAnn,"a\nb\nc"\nBob\n')
    assert "record 3, on line 5, at byte 22: there is one field instead of 2" in check(file, code=1)


def test_other_content_than_the_name_says_and_nothing_at_all(node, name, tmp_path):
    file = tmp_path / "in.csv"
    file.write_text('{"a": 1}\n{"a": 2}\n')
    assert "--format jsonl" in check(file, code=2)
    file.write_text("")
    assert "no header row" in check(file, code=2)
    file.write_text("name,city\n")
    assert "0 documents" in load(node, name, file).stdout


def test_an_import_that_another_version_began_is_not_resumed(node, name, tmp_path):
    file, state = tmp_path / "in.csv", tmp_path / "in.csv.import-state"
    file.write_text("n,m\n" + "".join(f"{n},x\n" for n in range(4)) + "4\n5,x\n")
    load(node, name, file, "--batch-size", "2", "--connections", "1", code=1)
    state.write_text(json.dumps({**json.loads(state.read_text()), "version": 1}))
    said = load(node, name, file, "--batch-size", "2", "--on-error", "continue", code=2).stderr
    assert "the version of nexadb that began it" in said and "--restart" in said
    assert sorted(d["n"] for d in dump(node, name)) == ["0", "1", "2", "3"]
