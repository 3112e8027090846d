"""Extension types for the stored types that Arrow lacks, so that writing a frame restores them."""

from __future__ import annotations

from typing import Any

from .._core.codec import decode, encode
from . import require
from .text_forms import FORMS, parse

pa = require("pyarrow", "arrow")


class StoredType(pa.ExtensionType):  # type: ignore[misc,name-defined]
    """Stored values in a text form. In Spark, decimals and integers can also have a decimal as storage."""

    def __init__(self, name: str, storage: Any = None):
        self.name = name
        pa.ExtensionType.__init__(self, storage or pa.string(), f"nexadb.{name}")

    def __hash__(self) -> int:
        return hash((self.name, self.storage_type))

    def __arrow_ext_serialize__(self) -> bytes:
        return self.name.encode()

    @classmethod
    def __arrow_ext_deserialize__(cls, storage: Any, serialized: bytes) -> StoredType:
        return cls(serialized.decode(), storage)

    def __arrow_ext_scalar_class__(self) -> type:
        return _Scalar

    def to_pandas_dtype(self) -> Any:
        """Without it, `Table.to_pandas` would return plain strings."""
        return require("pandas", "pandas").ArrowDtype(self)

    def stored(self, value: Any) -> Any:
        """The stored value for a value of the storage. Raises ValueError."""
        if type(value) is str:
            return parse(self.name, value)
        return int(value) if self.name == "integer" and value is not None else value


class _Scalar(pa.ExtensionScalar):  # type: ignore[misc,name-defined]
    def as_py(self, **options: Any) -> Any:
        """The value as `find` returns it."""
        scalar: Any = self
        return None if scalar.value is None else decode(encode(scalar.type.stored(scalar.value.as_py())))


for _name in (*FORMS, "integer"):
    pa.register_extension_type(StoredType(_name))
