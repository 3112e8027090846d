"""Arrow types for the stored values that Arrow has no exact type for. Needs the extra `arrow`.

Importing this module registers them with pyarrow, so that it restores them from Parquet files.
"""

from ._frames.stored_type import StoredType

DECIMAL = StoredType("decimal")
EXT = StoredType("ext")
MIXED = StoredType("mixed")
OBJECT_ID = StoredType("objectid")
REGEX = StoredType("regex")
TIMESTAMP = StoredType("timestamp")
UUID = StoredType("uuid")

__all__ = ["DECIMAL", "EXT", "MIXED", "OBJECT_ID", "REGEX", "TIMESTAMP", "UUID"]
