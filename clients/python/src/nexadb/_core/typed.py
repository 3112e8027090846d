"""`Shape`: converts between the documents of a collection and the user's dataclass or pydantic model.

An instance is written only after its stored form has been read back and compared with it, so no
option, serializer or annotation can change a value unnoticed.
"""

from __future__ import annotations

import functools
import typing
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from ..errors import ConfigurationError, ConversionWarning, NexaError, invalid
from .annotations import SERVER_FIELDS, declared_fields, is_model, is_record, is_root_model, members
from .codec import decode, encode
from .conditions import check_options
from .generated_keys import needs_key, new_key, upsert_key, with_declared_key
from .notices import warn_once
from .typed_check import differences
from .typed_operands import operand
from .typed_records import record_of
from .typed_writing import SCALARS, stored, stored_record

if TYPE_CHECKING:
    from .requests import UpdateByFilterOptions

T = TypeVar("T")


class Shape(Generic[T]):
    def __init__(self, shape: type[T] | None, *, is_verbatim: bool = False):
        self._shape: Any = shape
        self._is_verbatim = is_verbatim
        kind: Any = typing.get_origin(shape) or shape
        #: None if documents are written as they are given.
        self._kind: Any = kind if is_record(kind) else None
        self._make: Any = _reader(shape) if self._kind else getattr(kind, "model_validate", None)
        if self._make is None and kind is not None and dict not in getattr(kind, "__mro__", ()):
            raise ConfigurationError(f"{getattr(kind, '__name__', kind)} is neither a TypedDict nor a dataclass nor a pydantic model")
        self._needs_key = shape is not None and needs_key(shape, is_verbatim=is_verbatim)

    def untyped(self) -> Shape[Any]:
        """The shape of the same client's collections without a type."""
        return Shape(None, is_verbatim=self._is_verbatim)

    def of(self, document: dict[str, Any]) -> T:
        return cast(T, document if self._make is None else self._make(document))

    def inserted(self, document: object) -> object:
        """The document for an insert, with a generated key if its class declares the type of one."""
        if self._kind is None and not self._needs_key:
            return document
        form, kind = self.replacement(document), cast("Any", type(document))
        if not isinstance(form, Mapping) or "_id" in form:
            return cast("object", form)
        fields = cast("Mapping[str, Any]", form)
        key = new_key(kind if is_record(kind) and kind is not self._kind else self._shape, is_verbatim=self._is_verbatim)
        return fields if key is None else {"_id": key, **fields}

    def all_inserted(self, documents: Iterable[object]) -> Iterable[object]:
        return documents if self._kind is None and not self._needs_key else map(self.inserted, documents)

    def replacement(self, document: object) -> object:
        """The document for a put or replacement."""
        if self._kind is None:
            return with_declared_key(document)
        return self._fields(document) if is_record(cast("Any", type(document))) else self._operand(document, "data")

    def upserting(self, options: UpdateByFilterOptions, filters: bytes, change: bytes) -> UpdateByFilterOptions:
        """The options of a change by filter, with a key of the declared type in case it inserts a document."""
        if self._needs_key and options.get("upsert"):
            options["default_key"] = upsert_key(self._shape, filters, change, is_verbatim=self._is_verbatim)
        return options

    def key(self, key: Any) -> Any:
        """A key in the form that it has within a document, such as the text of a naive `datetime`."""
        if self._kind is None or type(key) in SCALARS:
            return key
        is_wrapped = isinstance(key, Mapping) and list(cast("Mapping[object, object]", key)) == ["_id"]
        value = cast("Any", key["_id"] if is_wrapped else key)
        kind = cast("Any", type(value))
        if is_record(kind) and not is_wrapped:
            return cast("Any", key)
        form = self.id_value(value)
        return {"_id": form} if is_wrapped else form

    def all_keys(self, keys: Iterable[Any]) -> Iterable[Any]:
        return keys if self._kind is None or isinstance(keys, (str, bytes)) else map(self.key, keys)

    def id_value(self, value: Any) -> Any:
        """An `_id` that needs no `{"_id": ...}` around it, such as `start_after`."""
        if self._kind is None:
            return value
        return stored(self._operand(value, "key", ("_id",)))

    def filters(self, filters: Any) -> Any:
        """A filter whose values have the form that they have within a document."""
        return self._conditions("filters", filters) if self._kind and filters is not None else filters

    def pipeline(self, stages: Iterable[Any]) -> Any:
        return self._conditions("pipeline", list(stages)) if self._kind else list(stages)

    def updates(self, updates: Any) -> Any:
        """An update whose values have the form that they have within a document."""
        if self._kind is None:
            return updates
        return self._fields(updates) if is_record(cast("Any", type(updates))) else self._operand(updates, "updates")

    def _conditions(self, name: str, given: Any) -> Any:
        form = self._operand(given, name)
        # An instance in place of a clause is an error, which its stored form would hide.
        check_options({name: given})
        return form

    def _operand(self, value: Any, argument: str, path: tuple[str, ...] = ()) -> Any:
        try:
            return operand(value, self._shape, path)
        except (TypeError, ValueError, RecursionError) as error:
            raise invalid(f"a value in '{argument}' cannot be stored: {error}", argument) from error

    def _fields(self, document: Any) -> dict[str, Any]:
        kind = cast("Any", type(document))
        try:
            value = stored_record(document, is_document=True)
        except NexaError:
            raise
        except (TypeError, ValueError, RecursionError) as error:
            raise invalid(f"this {kind.__name__} cannot be stored: {error}", "data") from error
        fields = cast("dict[str, Any]", value) if isinstance(value, dict) else {"root": value}
        if isinstance(document, self._kind) and not (_is_transparent(kind) and _is_flat(document, fields)):
            _check(document, fields, self._make if kind is self._kind else _reader(kind))
        if isinstance(extra := getattr(document, "__pydantic_extra__", None) or getattr(document, "root", None), _OwnFields):
            fields = {name: each for name, each in extra.server.items() if name == "_id"} | fields
        # A new document may have no key and times yet.
        return {name: each for name, each in fields.items() if each is not None or name not in SERVER_FIELDS}


@functools.lru_cache(maxsize=1024)
def _is_transparent(kind: Any) -> bool:
    """Whether a class returns scalars as they were given, so that an instance of scalars needs no check."""
    is_generated = not (is_model(kind) or hasattr(kind, "__post_init__") or hasattr(kind, "__pydantic_fields__"))
    return is_generated and kind.__dataclass_params__.init and not getattr(kind, "__parameters__", ()) and not record_of(kind).converters


def _is_flat(document: Any, fields: dict[str, Any]) -> bool:
    return all(type(getattr(document, name, ())) in SCALARS for name in fields)


def _check(document: Any, fields: dict[str, Any], read: Any) -> None:
    name = type(document).__name__
    returned = decode(encode(fields))
    try:
        copy = read(returned)
    except (TypeError, ValueError) as error:
        raise invalid(f"this {name} cannot be stored, because it could not be read back: {_reason(error)}", "data") from error
    for path, cause, keeps_data in differences(document, copy):
        if not keeps_data:
            raise invalid(f"the value of '{path}' in this {name} cannot be stored: {cause}", path)
        field = path.partition(".")[0]
        warn_once(ConversionWarning, f"in the field '{field}' of {name}, {cause}")


def _reason(error: Any) -> str:
    """pydantic's own text contains the values, which may be secret."""
    if not hasattr(error, "errors"):
        return str(error)
    return "; ".join(f"{'.'.join(map(str, each['loc']))}: {each['msg']}" for each in error.errors()[:5])


class _OwnFields(dict[str, Any]):
    """The extra fields of a model, or its root. The server's fields can be looked up, but are no items.

    So the model equals the one that was written, and `model_extra["_id"]` still returns its key.
    """

    server: Mapping[str, Any] = {}

    def __missing__(self, name: str) -> Any:
        return self.server[name]

    def __contains__(self, name: object) -> bool:
        return super().__contains__(name) or name in self.server

    def __bool__(self) -> bool:
        """pydantic looks for an attribute only in extra fields that are true."""
        return True

    def get(self, name: str, default: Any = None, /) -> Any:
        return self[name] if name in self else default  # noqa: SIM401


def _reader(shape: Any) -> Any:
    build = record_of(shape).build
    return functools.partial(_read_model, shape, build) if is_model(shape) else build


@functools.lru_cache(maxsize=1024)
def _hidden_fields(kind: Any) -> frozenset[str]:
    """The server's fields that a model must not get: it would refuse them, or take them for data."""
    fields = declared_fields(kind)
    if is_root_model(kind):
        roots = [each for each in members(fields["root"].annotation) if is_record(each)]
        return frozenset[str].intersection(*map(_hidden_fields, roots)) if roots else SERVER_FIELDS
    if getattr(kind, "model_config", {}).get("extra") not in ("allow", "forbid"):
        return frozenset()
    return SERVER_FIELDS - {name for each in fields.values() for name in each.accepted}


def _read_model(kind: Any, build: Callable[[Any], Any], document: dict[str, Any]) -> Any:
    if not (hidden := _hidden_fields(kind)):
        return build(document)
    server = {name: document[name] for name in hidden if name in document}
    fields = {name: each for name, each in document.items() if name not in server}
    is_wrapped = is_root_model(kind) and fields.keys() == {"root"} and not _is_map_root(kind)
    model = build(fields["root"] if is_wrapped else fields)
    attribute = "root" if is_root_model(kind) else "__pydantic_extra__"
    if server and type(own := getattr(model, attribute)) is dict:
        own = _OwnFields(cast("dict[str, Any]", own))
        own.server = server
        object.__setattr__(model, attribute, own)
    return model


def _is_map_root(kind: Any) -> bool:
    kinds = [typing.get_origin(each) or each for each in members(declared_fields(kind)["root"].annotation)]
    return all(not is_root_model(each) if is_record(each) else isinstance(each, type) and issubclass(each, Mapping) for each in kinds)
