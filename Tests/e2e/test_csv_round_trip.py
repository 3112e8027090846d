"""CSV and TSV: paths, formula escapes, inferred types, and export, import, export of random documents."""
import base64
import math
import struct

import msgpack
import pytest

from rig.node import tool
from rig.transfer import dump, export, fields, insert, load, rows


@pytest.fixture
def file(tmp_path):
    return tmp_path / "table.csv"


# Paths

def test_dotted_columns_are_paths(node, name, file):
    text = ("_id,address.city,tags.1,No. of rooms,address.zip,tags.0,sales.2025,Qty.,1.5,a,a.b,items.0.sku\n"
            "k,Rome,y,3,00100,x,7,1,2,A,B,s\n")
    file.write_text(text)
    said = load(node, name, file).stderr
    assert "nested fields for 'address.city'" in said and "'No. of rooms', 'Qty.', '1.5', 'a.b', which no filter" in said
    expected = [{"_id": "k", "address": {"city": "Rome", "zip": "00100"}, "tags": ["x", "y"], "No. of rooms": "3",
                 "sales": {"2025": "7"}, "Qty.": "1", "1.5": "2", "a": "A", "a.b": "B", "items": [{"sku": "s"}]}]
    assert dump(node, name, "--filter", '{"address.city": "Rome", "tags.1": "y", "sales.2025": "7"}') == expected
    assert load(node, name + "_2", file, "--literal-names").stderr == (
        "warning: stored 4 columns of numbers as strings; --infer-types or "
        "--types 'No. of rooms=int,sales.2025=int,Qty.=int,1.5=int' stores numbers\n")
    header, row = rows(file)
    assert dump(node, name + "_2") == [dict(zip(header, row, strict=True))]
    for collection in (name, name + "_2"):
        assert export(node, collection, "--format", "csv", "--fields", ",".join(header)).stdout == text


def test_empty_cells_of_paths_are_skipped(node, name, file):
    file.write_text("user.id,t.0,t.1,t.2,m.x.y\n1,,b,,\n2,,,,z\n")
    load(node, name, file, "--skip-empty", "--id-field", "user.id")
    assert dump(node, name) == [{"_id": "1", "user": {"id": "1"}, "t": [None, "b"]},
                                {"_id": "2", "user": {"id": "2"}, "m": {"x": {"y": "z"}}}]


def test_an_upsert_sets_only_the_paths_of_the_file(node, name, file):
    insert(node, name, [{"_id": "a", "address": {"city": "Rome", "zip": "00100"}, "tags": ["x", "y"]}])
    file.write_text("_id,address.city,tags.0\na,Milan,z\n")
    load(node, name, file, "--mode", "upsert")
    assert dump(node, name) == [{"_id": "a", "address": {"city": "Milan", "zip": "00100"}, "tags": ["z", "y"]}]
    file.write_text("_id,address.city,No. of rooms\na,Turin,3\n")
    assert "--literal-names" in load(node, name, file, "--mode", "upsert", code=2).stderr


# Formulas

FORMULAS = ["=1+1", "@SUM(A1)", "+SUM(A1)", "+1+SUM(A1:A9)", "-2+3", "-(A1*2)", "+49 30 1", "+4930", "\t=1", "\r=1", "\n=1", " =1",
            "＝1", "＋1", "－1", "＠A", '=1+2";=1+2', "' =1", "' ' -x", "-1e", "--"]
TEXTS = ["-5", "-1.5e-3", "-1,5", "-", "'tis", "'", "'-5", "' -5", "' ", "'=1", "''-x", "'+49", "a=1", "a;=1", "ａ"]


def test_formulas_stay_text_and_come_back(node, name, file):
    texts = FORMULAS + TEXTS
    insert(node, name, [{"_id": f"k{n:02}", "=t": text, "n": -n} for n, text in enumerate(texts)])
    escaped = [["_id", "' =t", "n"]] + [[f"k{n:02}", "' " * (text in FORMULAS) + text, str(-n)] for n, text in enumerate(texts)]
    raw = [["_id", "=t", "n"]] + [[f"k{n:02}", text, str(-n)] for n, text in enumerate(texts)]
    counted = f"formulas: {len(FORMULAS) + 1}"

    assert counted in export(node, name, file, "--fields", "_id,=t,n").stderr
    assert rows(file) == escaped and b',"a;=1",' in file.read_bytes()
    assert load(node, name + "_2", file, "--types", "n=int").stderr == ""
    assert dump(node, name + "_2") == dump(node, name)
    load(node, name + "_3", file, "--raw-cells")
    assert dump(node, name + "_3") == [dict(zip(escaped[0], row, strict=True)) for row in escaped[1:]]

    said = export(node, name, file, "--fields", "_id,=t,n", "--raw-cells").stderr
    assert rows(file) == raw and "warning" in said and counted in said

    for mode, expected in (("csv", escaped), ("csv-raw", raw)):
        ran = tool("shell", "--port", str(node.port), "-e", f".mode {mode}", "-e", f".output {file}",
                   "-e", f'db["{name}"].find({{}}, {{"=t": 1, n: 1}})')
        assert ran.returncode == 0 and counted in ran.stderr and [row[-3:] for row in rows(file)] == expected, ran


def test_the_apostrophes_of_another_program_are_kept(node, name, file):
    cells = ["'=1+1", "'+49 30 1", "'@home", "'-x", "''=1", "'007"]
    file.write_text("'=a,b\n" + "".join(f'{each},"{each}"\n' for each in cells))
    assert load(node, name, file).stderr == ""
    assert fields(node, name) == [{"'=a": each, "b": each} for each in cells]


# Inferred types

def test_mixed_types_are_reported_with_counts_and_lines(node, name, file):
    lines = [f'"two\nlines",{n},{n}.5,true' for n in range(1500)]
    lines[700], lines[1400], lines[900] = '"two\nlines","1,200",,true', '"two\nlines",007,"",true', '"two\nlines",1,2,yes'
    file.write_text("note,amount,price,ok\n" + "\n".join(lines) + "\n")
    for more in (["--dry-run"], []):
        amount, ok = load(node, name, file, "--infer-types", "--batch-size", "100", *more).stderr.splitlines()
        assert amount.startswith("warning: column 'amount' has mixed types: "
                                 '1498 numbers (first "0" on line 2), 2 strings (first "1,200" on line 1402); ')
        assert "--types amount=string" in amount and "--types amount=double" in amount
        assert '1499 booleans (first "true" on line 2), 1 string (first "yes" on line 1802)' in ok and "ok=bool" in ok
    assert load(node, name, file, "--dry-run", "--infer-types", "--types", "amount=string,ok=string").stderr == ""


def test_numbers_that_change_are_reported(node, name, file):
    columns = {
        "code": ("12E3", "auto", "exponent"), "huge": ("123456789012345678901234", "auto", "mixed types"),
        "digits": ("0.12345678901234567891", "auto", "rounded"), "tiny": ("1e-999", "auto", "rounded"),
        "id": ("9007199254740993", "double", "rounded"), "amount": ("9007199254740993.5", "auto", "rounded"),
        "exact": ("9007199254740992", "double", None), "printf": ("0.10000000000000001", "auto", None),
        "numpy": ("1.000000000000000056e-01", "auto", None), "padded": ("0.10000000000000000000", "auto", None),
        "zero": ("0.0", "auto", None), "scientific": ("1e+05", "auto", None), "least": ("5e-324", "auto", None)}
    file.write_text("\n".join([",".join(columns), ",".join("1" for _ in columns), ",".join(c[0] for c in columns.values())]))
    types = ",".join(f"{column}={type}" for column, (_, type, _) in columns.items())
    said = {line.split("'")[1]: line for line in load(node, name, file, "--types", types).stderr.splitlines()}
    assert set(said) == {column for column, (_, _, word) in columns.items() if word}
    for column, line in said.items():
        assert columns[column][2] in line and f'"{columns[column][0]}" on line 3' in line and f"{column}=string" in line


# Export, import, export

PIECES = [*"=+-@'\"\t\r\n ,;|\\.#`", "\r\n", "' ", "＝", "é", "e\u0301", "\u2028", "\ufeff", "\xa0", "😀", "a", "007", "1e5", "1,200", "null",
          "true", "NaN", "--", "sep=", "{}", "$date"]


def random_text(rng):
    return "".join(rng.choices(PIECES, k=rng.randrange(5)))


def random_double(rng):
    value = struct.unpack("d", rng.randbytes(8))[0]
    return rng.choice([value if math.isfinite(value) else 0.0, -0.0, 3.0, 1e20, 5e-324, -1.234, math.inf, -math.inf, math.nan])


def random_json(rng, depth=0):
    """A map or an array of any values."""
    values = [random_json(rng, depth + 1) if depth < 2 and rng.random() < 0.3 else rng.choice(SCALARS)(rng)
              for _ in range(rng.randrange(3))]
    return values if rng.random() < 0.5 else {"k" + random_text(rng): value for value in values}


VALUES = {
    "string": random_text, "double": random_double, "bool": lambda rng: rng.random() < 0.5,
    "int": lambda rng: rng.choice([0, -1, 2**53 + 1, -2**63, 2**64 - 1, rng.randrange(-10**6, 10**6)]),
    "binary": lambda rng: rng.choice([base64.b64decode("+A+1"), rng.randbytes(rng.randrange(6))]),
    "date": lambda rng: msgpack.Timestamp(rng.randrange(-2**33, 2**33), rng.choice([0, 1, 123_000_000]))}
SCALARS = list(VALUES.values())
VALUES["json"] = random_json
PATHS = {"a.b": ["a", "b"], "a.c.d": ["a", "c", "d"], "t.0": ["t", 0], "t.1.x": ["t", 1, "x"], "y.2025": ["y", "2025"],
         **{name: [name] for name in ["No. of rooms", "Qty.", "=sum", "'+x", 'say "hi"', " padded ", "größe", "two\nlines"]}}


def random_document(rng, number, types):
    document = {"_id": f"{rng.choice('k-=')}k{number}", "a": {"b": 0, "c": {}}, "t": [0, {}], "y": {}}
    for column, (*parents, last) in PATHS.items():
        target = document
        for step in parents:
            target = target[step]
        target[last] = None if types[column] != "string" and rng.random() < 0.2 else VALUES[types[column]](rng)
    return document


@pytest.mark.parametrize("format", ["csv", "tsv", "jsonl"])
def test_export_import_export(node, name, tmp_path, rng, format):
    kinds = list(VALUES) + ["string"] * (len(PATHS) - len(VALUES))
    types = dict(zip(PATHS, rng.sample(kinds, len(kinds)), strict=True))
    documents = sorted((random_document(rng, number, types) for number in range(300)), key=lambda each: each["_id"])
    insert(node, name, documents)
    first, second = tmp_path / f"1.{format}", tmp_path / f"2.{format}"
    columns = ["--fields", ",".join(["_id", *(["a", "t", "y", *list(PATHS)[5:]] if format == "jsonl" else PATHS)])]
    export(node, name, first, *columns)
    load(node, name + "_2", first, *([] if format == "jsonl" else ["--types", ",".join(map("=".join, types.items()))]))
    export(node, name + "_2", second, *columns)
    assert second.read_bytes() == first.read_bytes()
    # As text, so that 1 differs from 1.0 and NaN equals itself.
    assert list(map(repr, dump(node, name + "_2"))) == list(map(repr, documents))
    if format != "jsonl":
        load(node, name + "_3", first)
        export(node, name + "_3", second, *columns)
        delimiter = "," if format == "csv" else "\t"
        untyped = [[cell.replace("' -Infinity", "-Infinity") for cell in row] for row in rows(second, delimiter)]
        assert untyped == rows(first, delimiter), "without types every cell is a string with the same text"
