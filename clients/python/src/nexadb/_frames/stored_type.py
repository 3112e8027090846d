"""How a frame says which stored types its columns stand for, so that writing it restores them.

A type that Arrow lacks is an extension type. Arrow's own decimals and UUIDs, which a write converts
by default, are kept if the frame has the mark `KEEP_TYPES`.
"""

from __future__ import annotations

from typing import Any

from .._core.codec import decode, encode
from . import require
from .text_forms import FORMS, parse

pa = require("pyarrow", "arrow")

#: A key of a schema's metadata, or of the `attrs` of a pandas DataFrame.
KEEP_TYPES = "nexadb.keep_types"
#: Another such key: every `id` that equals `_id` was stored, so a copy stores it too.
STORED_ID = "nexadb.stored_id"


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


def is_marked(schema: Any, mark: str = KEEP_TYPES) -> bool:
    """Whether an Arrow schema has the mark, also by way of `DataFrame.to_parquet`."""
    metadata: dict[bytes, bytes] = schema.metadata or {}
    return mark.encode() in metadata or mark.encode() in metadata.get(b"PANDAS_ATTRS", b"")


for _name in (*FORMS, "integer"):
    pa.register_extension_type(StoredType(_name))
