"""The file formats. Exports are imported over placeholders; other programs' files are made here."""
import io
import json
import struct
import zipfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any
from xml.sax.saxutils import escape

from cells import WRITE, WRITE_BACK, Cell
from samples import Sample, spell, type_of
from store import Store
from texts import check_writes
from tools import load, run

#: The argument of `--types` for each type that has its own.
COLUMN_TYPES = {"boolean": "bool", "integer": "int", "double": "double", "float32": "double", "string": "string", "binary": "binary",
                "timestamp": "date", "decimal": "decimal", "uuid": "uuid", "objectId": "objectId", "regex": "regex"}


def exported(store: Store, interface: str, file_format: str, export_options: Sequence[str] = (),
             import_options: Sequence[str] = (), samples: Sequence[Sample] = ()) -> list[Cell]:
    def transfer(collection: str, some: Sequence[Sample]) -> str:
        names = json.dumps({"name": {"$in": [each.name for each in some]}})
        export = run(store, "export", "originals", "-", "--format", file_format, "--quiet", "--filter", names, *export_options)
        if export.returncode:
            return export.stderr
        return export.stderr + load(store, collection, file_format, export.stdout, "--mode", "replace", *import_options)

    return check_writes(store, interface, WRITE_BACK, samples or store.samples, transfer)


def tables(store: Store) -> Iterator[Cell]:
    """A column has one type, which only `--types` can state, so each type has a file. TSV differs only in what it quotes."""
    groups: dict[str, list[Sample]] = defaultdict(list)
    for each in store.samples:
        column = COLUMN_TYPES.get(type_of(each.value), "json")
        groups[f"_id={column},value={column}" if each.field == "_id" else f"{each.field}={column}"].append(each)
    for types, samples in groups.items():
        fields = ["--fields", ",".join(samples[0].document)]
        options = [] if types.endswith("=string") else ["--types", types]
        yield from exported(store, "CSV", "csv", fields, options, samples)
        if types in ("value=string", "value=json"):
            yield from exported(store, "TSV", "tsv", fields, options, samples)


def geojson(store: Store, interface: str) -> list[Cell]:
    def transfer(collection: str, some: Sequence[Sample]) -> str:
        features = [{**each.document, "type": "Feature"} for each in some]
        return load(store, collection, "geojson", spell({"type": "FeatureCollection", "features": features}).encode())

    return check_writes(store, interface, WRITE, store.samples, transfer, ignored="type")


def bson_element(value: Any) -> tuple[int, bytes]:
    """The type byte and the body, after bsonspec.org. Raises an error for what BSON cannot hold."""
    match type_of(value):
        case "null":
            return 0x0A, b""
        case "boolean":
            return 0x08, bytes([value])
        case "integer":
            return (0x10, value.to_bytes(4, "little", signed=True)) if abs(value) < 2**31 else (0x12, value.to_bytes(8, "little", signed=True))
        case "double":
            return 0x01, struct.pack("<d", value)
        case "string":
            return 0x02, struct.pack("<i", len(value.encode()) + 1) + value.encode() + b"\0"
        case "binary":
            return 0x05, struct.pack("<iB", len(value), 0) + value
        case "uuid":
            return 0x05, struct.pack("<iB", 16, 4) + value.data
        case "objectId":
            return 0x07, value.data
        case "timestamp" if value.nanoseconds % 10**6 == 0:
            return 0x09, (value.to_unix_nano() // 10**6).to_bytes(8, "little", signed=True)
        case "decimal":
            return 0x13, value.data[4:]
        case "regex":
            return 0x0B, value.data + b"\0"
        case "array":
            return 0x04, bson_element({str(index): each for index, each in enumerate(value)})[1]
        case "object":
            body = b"".join(bytes([tag]) + name.encode() + b"\0" + data for name, each in value.items() for tag, data in [bson_element(each)])
            return 0x03, struct.pack("<i", len(body) + 5) + body + b"\0"
    raise OverflowError(type_of(value))


def xlsx_cell(value: Any) -> str:
    """Raises an error for what a cell cannot hold. Numbers are doubles; style 1 is a date."""
    match type_of(value):
        case "null":
            return "<c/>"
        case "boolean":
            return f'<c t="b"><v>{value:d}</v></c>'
        case "integer" if abs(value) < 2**53:
            return f"<c><v>{value}</v></c>"
        case "double" if value % 1 > 0:
            return f"<c><v>{value!r}</v></c>"
        case "timestamp" if -2**31 < value.seconds < 2**32 and value.nanoseconds % 10**6 == 0:
            return f'<c s="1"><v>{value.to_unix() / 86_400 + 25_569!r}</v></c>'
        case "string" if value:
            text = "".join(each if each >= " " and each != "_" else f"_x{ord(each):04X}_" for each in escape(value))
            return f'<c t="inlineStr"><is><t xml:space="preserve">{text}</t></is></c>'
    raise OverflowError(type_of(value))


def bson(samples: Sequence[Sample]) -> bytes:
    return b"".join(bson_element(each.document)[1] for each in samples)


def xlsx(samples: Sequence[Sample]) -> bytes:
    rows = [samples[0].document.keys(), *(each.document.values() for each in samples)]
    base = "http://schemas.openxmlformats.org"
    main, links = f'xmlns="{base}/spreadsheetml/2006/main"', f"{base}/officeDocument/2006/relationships"

    def relationships(**targets: str) -> str:
        entries = "".join(f'<Relationship Id="{name}" Type="{links}/{name}" Target="{target}"/>' for name, target in targets.items())
        return f'<Relationships xmlns="{base}/package/2006/relationships">{entries}</Relationships>'

    data = "".join(f"<row>{''.join(map(xlsx_cell, row))}</row>" for row in rows)
    parts = {
        "_rels/.rels": relationships(officeDocument="xl/workbook.xml"),
        "xl/_rels/workbook.xml.rels": relationships(worksheet="sheet.xml", styles="styles.xml"),
        "xl/workbook.xml": f'<workbook {main} xmlns:r="{links}"><sheets><sheet name="a" sheetId="1" r:id="worksheet"/></sheets></workbook>',
        "xl/styles.xml": f'<styleSheet {main}><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs></styleSheet>',
        "xl/sheet.xml": f"<worksheet {main}><sheetData>{data}</sheetData></worksheet>",
    }
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for name, text in parts.items():
            archive.writestr(name, text)
    return content.getvalue()


def foreign(store: Store, interface: str, make: Callable[[Sequence[Sample]], bytes], *options: str) -> list[Cell]:
    """Imports the samples that the format of `make` can hold, in a file for each set of fields."""
    def fits(sample: Sample) -> bool:
        try:
            return bool(make([sample]))
        except OverflowError:
            return False

    groups = [[each for each in store.samples if fits(each) and name in each.document] for name in ("value", "id")]
    return [cell for samples in groups for cell in check_writes(
        store, interface, WRITE, samples, lambda collection, some: load(store, collection, make.__name__, make(some), *options))]
