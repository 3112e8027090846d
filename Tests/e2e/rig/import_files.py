"""BSON documents and Excel workbooks, written from their specifications."""

import struct
import zipfile
from datetime import UTC, datetime

import msgpack


def time(*parts):
    moment = datetime(*parts, tzinfo=UTC)
    return msgpack.Timestamp(int(moment.replace(microsecond=0).timestamp()), moment.microsecond * 1000)


def bson(**elements):
    """A document of elements (type, bytes)."""
    body = b"".join(bytes([kind]) + key.encode() + b"\0" + value for key, (kind, value) in elements.items())
    return struct.pack("<i", len(body) + 5) + body + b"\0"


def int32(number):
    return 0x10, struct.pack("<i", number)


RELATIONS = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
# The styles 1 to 5.
DATE, DATETIME, CLOCK, ELAPSED, DAYS = range(1, 6)
STYLES = r"""<styleSheet><numFmts><numFmt numFmtId="164" formatCode="[$-407]dd\.mm\.yyyy hh:mm"/>
<numFmt numFmtId="165" formatCode="[Red]0.0\d &quot;days&quot;"/></numFmts><cellStyleXfs><xf numFmtId="14"/></cellStyleXfs>
<cellXfs><xf/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="20"/><xf numFmtId="46"/><xf numFmtId="165"/></cellXfs>
</styleSheet>"""


def workbook(file, sheets, strings=(), properties="", compression=zipfile.ZIP_DEFLATED):
    """`sheets`: the XML of the rows by the sheet's name. One whose name begins with a dot is hidden."""
    def relations(*targets):
        return "<Relationships>" + "".join(
            f'<Relationship Id="r{n}" Type="{RELATIONS}/{kind}" Target="{path}"/>' for n, (kind, path) in enumerate(targets)
        ) + "</Relationships>"

    tabs = "".join(f'<sheet name="{title}" state="{"hidden" if title[0] == "." else "visible"}" r:id="r{n}"/>'
                   for n, title in enumerate(sheets))
    with zipfile.ZipFile(file, "w", compression) as archive:
        archive.writestr("_rels/.rels", relations(("officeDocument", "xl/workbook.xml")))
        archive.writestr("xl/workbook.xml", f'<workbook xmlns:r="{RELATIONS}"><workbookPr {properties}/><sheets>{tabs}</sheets></workbook>')
        archive.writestr("xl/_rels/workbook.xml.rels", relations(
            *(("worksheet", f"/xl/s{n}.xml") for n in range(len(sheets))), ("styles", "styles.xml"), ("sharedStrings", "../t.xml")))
        archive.writestr("xl/styles.xml", STYLES)
        archive.writestr("t.xml", "<sst>" + "".join(f"<si>{each}</si>" for each in strings) + "</sst>")
        for n, rows in enumerate(sheets.values()):
            archive.writestr(f"xl/s{n}.xml", f'<x:worksheet xmlns:x="x"><x:cols/><x:sheetData>{rows}</x:sheetData></x:worksheet>')
    return file


def text(content):
    return f'<c t="inlineStr"><is><t>{content}</t></is></c>'


def cell(value, kind="n", style=0, formula=""):
    return f'<c t="{kind}" s="{style}">{formula and f"<f>{formula}</f>"}<v>{value}</v></c>'


def row(*cells, number=None):
    return (f'<row r="{number}">' if number else "<row>") + "".join(cells) + "</row>"
