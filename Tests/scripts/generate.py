#!/usr/bin/env python3
"""Generates code and documentation from the request table (Sources/Protocol/NexaWire/Table/README.md)."""

import argparse
import json
import sys
from pathlib import Path

from requestgen import outputs
from requestgen.load import load
from requestgen.model import TableError


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="write nothing, and fail if a file is stale")
    mode.add_argument("--openapi", action="store_true", help="write nothing, and print the OpenAPI document")
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2], help="the root of the repository")
    options = parser.parse_args()
    try:
        if options.openapi:
            print(json.dumps(outputs.openapi_document(options.root, load(options.root / outputs.TABLE))))
            return 0
        stale = outputs.stale(options.root)
    except TableError as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    for path, text in stale.items():
        if options.check:
            print(f"{path} is stale: run `make generate`", file=sys.stderr)
        else:
            (options.root / path).parent.mkdir(parents=True, exist_ok=True)
            (options.root / path).write_text(text, encoding="utf-8")
            print(f"wrote {path}")
    return 1 if stale and options.check else 0


if __name__ == "__main__":
    sys.exit(main())
