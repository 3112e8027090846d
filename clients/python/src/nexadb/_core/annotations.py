"""Reads the annotations and options of dataclasses and pydantic models, without importing pydantic."""

from __future__ import annotations

import dataclasses
import functools
import types
import typing
from typing import Any, NamedTuple, TypeVar, cast

#: The node shows these as ISO 8601 strings in UTC.
SERVER_TIMES = ("_created_at", "_updated_at")
#: The fields that the node sets in a document that lacks them.
SERVER_FIELDS = frozenset({"_id", *SERVER_TIMES})
_QUALIFIERS = ("Annotated", "Final", "Required", "NotRequired", "ReadOnly")


def is_model(kind: Any) -> bool:
    return isinstance(kind, type) and hasattr(kind, "model_validate") and hasattr(kind, "model_fields")


def is_root_model(kind: Any) -> bool:
    return bool(getattr(kind, "__pydantic_root_model__", False))


@functools.lru_cache(maxsize=1024)
def is_record(kind: Any) -> bool:
    """Whether a class is a dataclass or a model."""
    return dataclasses.is_dataclass(kind) or is_model(kind)


def bare(annotation: Any) -> Any:
    """The type behind `Annotated`, `Final`, a `NewType` or a type alias."""
    while True:
        if getattr(typing.get_origin(annotation), "__name__", None) in _QUALIFIERS:
            annotation = typing.get_args(annotation)[0]
        elif hasattr(annotation, "__supertype__"):
            annotation = annotation.__supertype__
        elif type(annotation).__name__ == "TypeAliasType":
            annotation = annotation.__value__
        else:
            return annotation


def members(annotation: Any) -> list[Any]:
    """The members of a union, or else the type itself."""
    annotation = bare(annotation)
    if typing.get_origin(annotation) not in (typing.Union, types.UnionType):
        return [annotation]
    return [member for each in typing.get_args(annotation) for member in members(each)]


def resolved(kind: Any, name: str, annotation: Any) -> Any:
    """Resolves one annotation by itself: another may name a class that only the type checker imports."""
    owner: type[Any] = next((each for each in kind.__mro__ if name in getattr(each, "__annotations__", ())), kind)
    alone = type("_Field", (), {"__annotations__": {"value": annotation}, "__module__": owner.__module__})
    classes = {name: each for name, each in vars(owner).items() if isinstance(each, type)}
    try:
        return typing.get_type_hints(alone, localns={**classes, owner.__name__: owner})["value"]
    except (NameError, AttributeError, TypeError):
        return Any


def _substituted(annotation: Any, bindings: dict[Any, Any]) -> Any:
    if isinstance(annotation, TypeVar):
        return bindings.get(annotation, Any)
    parameters = getattr(annotation, "__parameters__", ()) if typing.get_origin(annotation) else ()
    return annotation[tuple(bindings.get(each, Any) for each in parameters)] if parameters else annotation


def _bindings(annotation: Any) -> dict[Any, dict[Any, Any]]:
    """The values of the type variables of a generic class and of each of its bases."""
    kind = typing.get_origin(annotation) or annotation
    own = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(annotation), strict=False))
    found = {kind: own}
    bases: tuple[Any, ...] = getattr(kind, "__orig_bases__" if "__orig_bases__" in vars(kind) else "__bases__")
    for base in bases:
        if dataclasses.is_dataclass(typing.get_origin(base) or base):
            found = _bindings(_substituted(base, own)) | found
    return found


class Field(NamedTuple):
    name: str
    annotation: Any
    is_required: bool
    defaults_to_none: bool
    #: The names that the constructor or validator accepts, in its order of preference.
    accepted: tuple[str, ...]
    #: The path of an `AliasPath`, if no name is accepted.
    path: tuple[str | int, ...] = ()
    serialization_alias: str | None = None
    is_excluded: bool = False
    is_argument: bool = True
    #: A `pydantic.Json`, which is validated from text and dumped as its value.
    is_json: bool = False

    @property
    def names(self) -> tuple[str, ...]:
        """Every name under which the field may be stored."""
        return tuple(dict.fromkeys((*self.accepted, self.name, self.serialization_alias or self.name)))


@functools.lru_cache(maxsize=1024)
def declared_fields(annotation: Any) -> dict[str, Field]:
    """The fields of a dataclass or model. Resolved on first use, so that classes may refer to each other."""
    kind = typing.get_origin(annotation) or annotation
    if is_model(kind):
        if not getattr(kind, "__pydantic_complete__", True):
            kind.model_rebuild(raise_errors=False)
        return {name: _model_field(name, each, kind.model_config) for name, each in kind.model_fields.items()}
    bindings = _bindings(annotation)
    fields: dict[str, Field] = {}
    for each in dataclasses.fields(kind):
        if (info := getattr(kind, "__pydantic_fields__", {}).get(each.name)) is not None:
            field = _model_field(each.name, info, getattr(kind, "__pydantic_config__", {}))
            fields[each.name] = field._replace(is_argument=each.init, is_excluded=False)
            continue
        owner = next(base for base in kind.__mro__ if each.name in getattr(base, "__annotations__", ()))
        hint = _substituted(resolved(kind, each.name, each.type), bindings.get(owner, {}))
        is_required = each.init and each.default is dataclasses.MISSING is each.default_factory
        fields[each.name] = Field(each.name, hint, is_required, each.default is None, (each.name,), is_argument=each.init)
    return fields


def _model_field(name: str, info: Any, config: dict[str, Any]) -> Field:
    alias = info.validation_alias if config.get("validate_by_alias", True) else None
    paths = [tuple(getattr(each, "path", (each,))) for each in getattr(alias, "choices", [alias] if alias else [])]
    accepted = [cast("str", path[0]) for path in paths if len(path) == 1]
    if not paths or config.get("populate_by_name") or config.get("validate_by_name"):
        accepted.append(name)
    path = () if accepted else paths[0]
    is_required, is_excluded = info.is_required(), info.exclude is True
    field = Field(name, info.annotation, is_required, info.default is None, tuple(accepted), path, info.serialization_alias, is_excluded)
    return field._replace(is_json=any(type(each).__name__ == "Json" for each in info.metadata))


@functools.lru_cache(maxsize=1024)
def needs_init_variable(kind: Any) -> bool:
    """Whether the constructor of a dataclass has an `InitVar` without a default, which no document holds."""
    marker: Any = vars(dataclasses)["_FIELD_INITVAR"]
    return any(each._field_type is marker and each.default is dataclasses.MISSING for each in kind.__dataclass_fields__.values())
