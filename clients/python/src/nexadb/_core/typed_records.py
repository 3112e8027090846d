"""Builds dataclasses and pydantic models from stored maps."""

from __future__ import annotations

import dataclasses
import functools
import json
import typing
from datetime import datetime
from typing import Any, cast

from .annotations import SERVER_TIMES, Field, bare, declared_fields, is_model, is_root_model, members, needs_init_variable
from .codec import UNDECLARED_FIELDS
from .typed_reading import Converter, Converters, server_time
from .typed_writing import SCALARS, stored, stored_record

#: A stored map may lack these fields because they were None.
_OMITTED_IF_NONE = ("_id", "id")


class Record:
    """The converter of a dataclass or model. Within a model it only prepares the input of pydantic."""

    def __init__(self, annotation: Any, is_validated: bool):
        self.kind: Any = typing.get_origin(annotation) or annotation
        self._annotation, self._is_validated = annotation, is_validated
        self._is_model, self._is_root = is_model(self.kind), is_root_model(self.kind)
        self._is_resolving = False

    def is_readable_as_stored(self) -> bool:
        """Whether pydantic needs no preparation of its input. False for a class that contains itself."""
        if self._is_resolving:
            return False
        self._is_resolving = True
        try:
            return not (self.converters or self._aliased or self._computed)
        finally:
            self._is_resolving = False

    # Computed on first use, so that classes may refer to each other.

    @functools.cached_property
    def _fields(self) -> dict[str, Field]:
        return declared_fields(self._annotation)

    @functools.cached_property
    def converters(self) -> dict[str, Converter]:
        converters = Converters(record_of, self._is_validated or self._is_model)
        found = {name: _json_text if each.is_json else converters.of(each.annotation) for name, each in self._fields.items()}
        times = [each for each in self._fields.values() if not set(each.accepted).isdisjoint(SERVER_TIMES)]
        found |= {each.name: server_time(found[each.name]) for each in times if datetime in members(each.annotation)}
        return {name: convert for name, convert in found.items() if convert}

    @functools.cached_property
    def _aliased(self) -> list[tuple[Field, list[str]]]:
        """The fields with several names, each with those that no other field reads."""
        taken = {name for each in self._fields.values() for name in (*each.accepted, *each.path[:1])}
        aliased = [each for each in self._fields.values() if each.names != each.accepted[:1]]
        return [(each, [name for name in each.names if name in each.accepted or name not in taken]) for each in aliased]

    @functools.cached_property
    def _computed(self) -> set[str]:
        """Computed fields are stored for queries, and would be extra fields as input."""
        if getattr(self.kind, "model_config", {}).get("extra") not in ("allow", "forbid"):
            return set()
        return {name for key, each in self.kind.model_computed_fields.items() for name in (key, each.alias or key)}

    @functools.cached_property
    def _known(self) -> set[str]:
        return {name for each in self._fields.values() for name in each.names} | set(getattr(self.kind, "model_computed_fields", ()))

    @functools.cached_property
    def _tags(self) -> list[tuple[Field, list[Any]]]:
        literals = [(each, bare(each.annotation)) for each in self._fields.values()]
        return [(each, stored(typing.get_args(hint))) for each, hint in literals if typing.get_origin(hint) is typing.Literal]

    def misfit(self, value: Any) -> tuple[int, int]:
        """For the choice within a union: the number of missing fields and wrong tags, and of undeclared fields."""
        if type(value) is not dict or self._is_root:
            return 0, 1
        fields = cast("dict[str, Any]", value)
        wrong = sum(fields[name] not in tags for each, tags in self._tags for name in each.names if name in fields)
        return wrong + self._missing(fields), 2 * len(fields.keys() - self._known)

    def _missing(self, fields: dict[str, Any]) -> int:
        required = (each for each in self._fields.values() if each.is_required and each.name not in _OMITTED_IF_NONE)
        return sum(fields.keys().isdisjoint((*each.names, *each.path[:1])) for each in required)

    def __call__(self, value: Any) -> Any:
        """A nested value. A dataclass keeps the fields that its class lacks, so that writing it back loses none."""
        if type(value) is not dict and not self._is_root:
            return value
        if self._is_validated:
            return self._prepared(value)
        if self._is_model:
            try:
                return self.build(value)
            except ValueError:
                return cast("Any", value)
        fields = cast("dict[str, Any]", value)
        if self._missing(fields):
            return fields
        unset = {name: None for name in _OMITTED_IF_NONE if name in self._fields and self._fields[name].is_required and name not in fields}
        instance = self.build(fields | unset if unset else fields)
        if undeclared := fields.keys() - self._known:
            if not hasattr(instance, "__dict__"):
                return fields
            vars(instance)[UNDECLARED_FIELDS] = {name: each for name, each in fields.items() if name in undeclared}
        return instance

    def build(self, value: Any) -> Any:
        """The instance. Raises the error of its constructor or validators."""
        return self._validated(value) if self._is_model else self._constructed(value)

    def _prepared(self, value: Any) -> Any:
        """The stored fields, converted, under the names that the class accepts."""
        converters = self.converters
        if self._is_root:
            return converters["root"](value) if converters else value
        fields: dict[Any, Any] = {name: each for name, each in value.items() if name not in self._computed} if self._computed else dict(value)
        for name, convert in converters.items():
            if name in fields and self._fields[name].names == (name,):
                fields[name] = convert(fields[name])
        for field, names in self._aliased:
            if found := [value[name] for name in names if name in value]:
                for name in names:
                    if name not in field.accepted or name == field.name:
                        fields.pop(name, None)
                path = [name for name in field.accepted if name in value][:1] or field.accepted[:1] or field.path
                _place(fields, path, converters[field.name](found[0]) if field.name in converters else found[0])
        return fields

    def _validated(self, value: Any) -> Any:
        prepared = self._prepared(value) if self.converters or self._aliased or self._computed else value
        try:
            return self.kind.model_validate(prepared)
        except ValueError as error:
            # Strict mode refuses the stored form of a set, a tuple or an enum. The lax result stands
            # if it has that stored form, so that "7" still is no strict integer.
            try:
                model = self.kind.model_validate(prepared, strict=False)
            except ValueError:
                raise error from None
            if _is_coerced(value, stored_record(model)):
                raise
            return model

    def _constructed(self, value: dict[str, Any]) -> Any:
        fields, converters = self._fields, self.converters
        if self._aliased:
            value = value | {each.name: value[name] for each, names in self._aliased for name in reversed(names) if name in value}
        values = {name: converters[name](value[name]) if name in converters else value[name] for name in fields if name in value}
        if self._is_simple:
            return self.kind(**values)
        if needs_init_variable(self.kind):
            # As in `pickle`, the instance is restored without its constructor.
            instance = object.__new__(self.kind)
            values = {each.name: _default(self.kind, each) for each in dataclasses.fields(self.kind) if each.name not in values} | values
        else:
            arguments: dict[Any, Any] = {}
            for name in [name for name in values if fields[name].is_argument]:
                _place(arguments, fields[name].accepted[:1] or fields[name].path, values.pop(name))
            instance = self.kind(**arguments)
        for name, each in values.items():
            object.__setattr__(instance, name, each)
        return instance

    @functools.cached_property
    def _is_simple(self) -> bool:
        """Whether the fields of a dataclass are the arguments of its constructor."""
        return not (self._aliased or needs_init_variable(self.kind)) and all(each.is_argument for each in self._fields.values())


@functools.lru_cache(maxsize=1024)
def record_of(annotation: Any, is_validated: bool = False) -> Record:
    return Record(annotation, is_validated)


def _json_text(value: Any) -> Any:
    return value if isinstance(value, (str, bytes)) else json.dumps(value, default=str)


def _place(fields: dict[Any, Any], path: Any, value: Any) -> None:
    """pydantic looks up an index of an `AliasPath` in a dict as it does in a list."""
    for step in path[:-1]:
        inner = fields.get(step)
        fields[step] = dict(cast("dict[Any, Any]", inner)) if isinstance(inner, dict) else {}
        fields = fields[step]
    fields[path[-1]] = value


def _default(kind: Any, field: dataclasses.Field[Any]) -> Any:
    if field.default_factory is not dataclasses.MISSING:
        return field.default_factory()
    if field.default is dataclasses.MISSING:
        raise TypeError(f"the document lacks the field {field.name!r} of {kind.__name__}")
    return field.default


def _is_coerced(given: Any, written: Any) -> bool:
    """Whether a scalar would be written back with another type."""
    if isinstance(given, dict) and isinstance(written, dict):
        return any(_is_coerced(each, written[name]) for name, each in cast("dict[str, Any]", given).items() if name in written)
    if isinstance(given, list) and isinstance(written, list):
        return any(map(_is_coerced, cast("list[Any]", given), cast("list[Any]", written)))
    kinds = {type(cast("object", given)), type(cast("object", written))}
    return len(kinds) == 2 and kinds <= SCALARS and kinds != {int, float}
