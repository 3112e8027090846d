"""Parses types and fields, and checks values against them."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from .model import Definition, Field, Fields, Type
from .section import Section, unknown

#: The Python classes of each primitive's decoded values.
PRIMITIVES: dict[str, tuple[type, ...]] = {
    "null": (type(None),),
    "bool": (bool,),
    "int": (int,),
    "uint": (int,),
    "float": (float, int),
    "string": (str,),
    "key": (str,),
    "bytes": (bytes,),
    "document": (dict,),
    "filter": (dict,),
    "object": (dict,),
    "any": (),
}


class Parser:
    """Parses types and fields, given the names of the definitions and the shared fields."""

    def __init__(self, names: Collection[str], shared: Section):
        self.names = [*PRIMITIVES, *names]
        self.shared: dict[str, Field] = {}
        self.shared = {field.name: field for field in self.fields(shared, "shared")}

    def type(self, section: Section, text: str) -> Type:
        tokens = [*re.findall(r"\w+|\S", text), "end"]

        def expect(token: str) -> None:
            if tokens.pop(0) != token:
                section.fail(f"malformed type '{text}'")

        def single() -> Type:
            name = tokens.pop(0)
            if name in ("array", "map"):
                expect("<")
                element = union()
                expect(">")
                return Type(name, (element,))
            if name not in self.names:
                section.fail(unknown("type", name, self.names) if tokens else f"malformed type '{text}'")
            return Type(name)

        def union() -> Type:
            choices = [single()]
            while tokens[0] == "|":
                expect("|")
                choices.append(single())
            return choices[0] if len(choices) == 1 else Type("union", tuple(choices))

        result = union()
        expect("end")
        return result

    def fields(self, section: Section, key: str) -> Fields:
        fields = tuple(self._field(section, entry) for entry in section.get(key, list, []))
        section.unique("field", [field.name for field in fields])
        return fields

    def _field(self, section: Section, entry: object) -> Field:
        if isinstance(entry, str):
            name = entry.removesuffix("?")
            if name not in self.shared:
                section.fail(unknown("shared field", name, self.shared))
            return replace(self.shared[name], optional=entry.endswith("?"))
        name, type, help = section.triple(entry, "[name, type, help]")
        if not re.fullmatch(r"[a-z][a-z0-9_]*\??", name):
            section.fail(f"the field name '{name}' is not in snake_case")
        return Field(name.removesuffix("?"), self.type(section, type), help, name.endswith("?"))


def example_value(text: str) -> Any:
    """Decodes an example, which writes bytes as the shell does: `{"$binary": {"base64": "AQ==", "subType": "00"}}`."""
    return json.loads(text, object_hook=lambda map: base64.b64decode(map["$binary"]["base64"]) if "$binary" in map else map)


def mismatch(value: object, expected: Type | Fields, types: Mapping[str, Definition], path: str) -> str | None:
    """Why a decoded value is not of the expected type, or None if it is."""
    wrong = f"{path} must be {expected if isinstance(expected, Type) else 'an object'}, not {value!r}"
    parts: list[tuple[object, Type, str]]
    if not isinstance(expected, Type):
        if not isinstance(value, dict):
            return wrong
        fields = {field.name: field for field in expected}
        if extra := [name for name in value if name not in fields]:
            return f"{path} has an {unknown('field', extra[0], fields)}"
        if missing := [field.name for field in expected if not field.optional and field.name not in value]:
            return f"{path} lacks the field '{missing[0]}'"
        parts = [(part, fields[name].type, f"{path}.{name}") for name, part in value.items()]
    elif definition := types.get(expected.name):
        if definition.values:
            return None if value in definition.values else wrong
        return mismatch(value, definition.alias or definition.fields, types, path)
    elif expected.name == "union":
        return wrong if all(mismatch(value, choice, types, path) for choice in expected.arguments) else None
    elif expected.name == "array" and isinstance(value, list):
        parts = [(part, expected.arguments[0], f"{path}[{index}]") for index, part in enumerate(value)]
    elif expected.name == "map" and isinstance(value, dict):
        parts = [(part, expected.arguments[0], f"{path}.{name}") for name, part in value.items()]
    else:
        is_negative = expected.name == "uint" and isinstance(value, int) and value < 0
        fits = expected.name == "any" or (type(value) in PRIMITIVES.get(expected.name, ()) and not is_negative)
        return None if fits else wrong
    return next(filter(None, (mismatch(part, kind, types, where) for part, kind, where in parts)), None)
