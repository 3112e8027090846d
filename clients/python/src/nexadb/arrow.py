"""Arrow types for the stored values that Arrow has no exact type for. Needs the extra `arrow`.

Importing this module registers them with pyarrow, so that it restores them from Parquet files.
"""

from ._frames.stored_type import StoredType

DECIMAL = StoredType("decimal")
EXT = StoredType("ext")
OBJECT_ID = StoredType("objectid")
REGEX = StoredType("regex")
TIMESTAMP = StoredType("timestamp")
UUID = StoredType("uuid")

__all__ = ["DECIMAL", "EXT", "OBJECT_ID", "REGEX", "TIMESTAMP", "UUID"]
