"""The entry point, which explains a missing extra instead of failing in an import."""

from __future__ import annotations

import sys


def main() -> int:
    try:
        from ._command import run
    except ImportError as error:
        print(f"nexadb-migrate: {error}\nIt needs PyMongo 4.20: pip install 'nexadb[migrate]'", file=sys.stderr)
        return 1
    return run(sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
