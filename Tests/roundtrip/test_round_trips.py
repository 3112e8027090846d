"""Every type, as a value and as an id, through every interface."""
import itertools
import json

import files
import native
import pytest
from cells import STEPS, apply_exceptions, exceptions
from samples import spell
from texts import MANUAL_JSON, MANUAL_SHELL, feed, manual_texts, split
from tools import Http, JsonLines, Shell

from rig.node import ROOT

LISTED = exceptions((ROOT / "docs/using/types.md").read_text())


def problems(language, cells):
    """Applies the manual's table. Also returns a line for each wrong cell and needless entry."""
    judged, unneeded = apply_exceptions(cells, {(kind, step) for each, kind, step in LISTED if each == language})
    examples = {(cell.interface, cell.sample.kind, cell.step): cell for cell in reversed(judged) if cell.verdict == "wrong"}
    wrong = [f"{', '.join(place)}: {spell(cell.sample.value, True)}: {' '.join(cell.detail.split())[:600]}"
             for place, cell in sorted(examples.items())]
    return judged, wrong + [f"the manual lists {language}, {kind}, {step}, which is exact" for kind, step in sorted(unneeded)]


@pytest.fixture
def verify(matrix):
    """`verify({language: cells})` adds the cells to the matrix, and fails with their problems."""
    def check(languages):
        results = [problems(language, cells) for language, cells in languages.items()]
        matrix.extend(cell for judged, _ in results for cell in judged)
        if lines := [line for _, lines in results for line in lines]:
            pytest.fail("\n".join(lines), pytrace=False)

    return check


@pytest.mark.parametrize("language", native.COMMANDS)
def test_client(store, verify, language):
    native.drive(native.COMMANDS[language], store)
    verify({language: native.judge(store, language)})


def test_frames(make_store, verify):
    stores = {language: make_store(language) for language in ("pandas", "Parquet")}
    native.drive(native.FRAMES, *stores.values())
    verify({language: native.judge(store, language) for language, store in stores.items()})


def test_json(store, console, verify):
    readers = {"HTTP": Http(store), "shell": Shell(store), "console": console, "JSON lines": JsonLines(store)}
    outputs = {name: reader.print() for name, reader in readers.items()}
    outputs |= {f"{name} on a terminal": reader.print_on_terminal() for name, reader in readers.items() if isinstance(reader, Shell)}
    outputs["console export"] = console.call("exportText", "NDJSON")
    printed = {name: split(store.samples, output) for name, output in outputs.items()}
    cells = []
    for name, reader in readers.items():
        sources = [MANUAL_JSON] if isinstance(reader, Http | JsonLines) else [MANUAL_JSON, MANUAL_SHELL]
        cells += feed(store, name, reader, manual_texts(store.samples, *sources) | printed)
    cells += [cell for name in ("JSON lines", "console export") for cell in console.import_texts(name, printed[name])]
    cells += console.reimport("console, JSON array", "JSON", store.samples)
    cells += files.exported(store, "JSON array", "json")
    verify({"JSON": cells + files.geojson(store, "GeoJSON")})


def test_csv(store, console, verify):
    cells = list(files.tables(store))
    for _, samples in itertools.groupby(store.samples, lambda each: each.kind):
        cells += console.reimport("console, CSV", "CSV", list(samples))
    verify({"CSV": cells})


def test_binary_files(store, verify):
    verify({"MessagePack": files.exported(store, "MessagePack", "msgpack"),
            "BSON": files.foreign(store, "BSON", files.bson, "--no-index-restore"),
            "Excel": files.foreign(store, "Excel", files.xlsx)})


def test_the_table_names_only_what_the_matrix_checks(store):
    languages = [*native.COMMANDS, "pandas", "Parquet", "JSON", "CSV", "MessagePack", "BSON", "Excel"]
    assert LISTED - set(itertools.product(languages, {each.kind for each in store.samples}, STEPS)) == set()


class Rounding(Http):
    """Sends every number as a double."""

    def post(self, path, body, **headers):
        return super().post(path, json.dumps(json.loads(body, parse_int=float)), **headers)


def test_planted_faults_are_found(make_store):
    store = make_store("planted", "integer")
    judged, _ = problems("", feed(store, "rounding", Rounding(store), manual_texts(store.samples, MANUAL_JSON)))
    assert {(cell.sample.kind, cell.step) for cell in judged if cell.verdict == "wrong"} == {
        ("integer", "write"), ("64-bit integer", "write"), ("64-bit integer", "condition"), ("integer id", "write"), ("integer id", "condition")}
    exact = [cell for cell in judged if cell.verdict == "exact"]
    assert apply_exceptions(exact, {("integer", "condition")})[1] == {("integer", "condition")}
