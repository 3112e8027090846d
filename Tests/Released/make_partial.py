#!/usr/bin/env python3
"""Writes the store with partial indexes on `long`: make_partial.py BINARY_OF_1.1.0 ARCHIVE"""
import sys
import tempfile
from pathlib import Path

from make_data import archive

import wire
from node import Node, rig_wire

LONG = {"number": {"$type": "long"}}
NUMBERS = {"seats": {"a": 7, "b": 7, "c": 2**40}, "rooms": {"a": 7, "c": 2**40}}


def main(binary: str, out: Path) -> None:
    with tempfile.TemporaryDirectory() as work:
        data = Path(work) / "data"
        with Node(binary, data) as running, running.wire() as link:
            for collection, numbers in NUMBERS.items():
                link.ok(rig_wire.CREATE_INDEX, collection=collection, keys="number", unique=True, filters=LONG)
                for key, number in numbers.items():
                    link.ok(rig_wire.CREATE, collection=collection, data={"_id": key, "number": number})
            link.ok(rig_wire.CREATE_INDEX, collection="visits", keys="at", expire_after=60, filters=LONG)
            link.ok(rig_wire.CREATE, collection="visits", data={"_id": "old", "number": 7, "at": wire.msgpack.Timestamp(0)})
            running.stop()
        archive(out.name, data, out.parent)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]).resolve())
