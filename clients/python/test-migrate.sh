#!/usr/bin/env bash
# Tests nexadb-migrate against real nodes and MongoDB 7.0, which micromamba installs unless MONGOD
# names a `mongod`. Needs .build/release/nexadb or NEXADB_BIN. NEXA_SOAK=1 migrates a million
# documents. The last line is pytest's `N passed`.
#
# usage: test-migrate.sh [PYTEST-ARGUMENT...]
set -euo pipefail
cd "$(dirname "$0")"
../../Tests/scripts/setup.sh python-client

venv="$(cd ../.. && pwd)/.venv-clients-python"
# The command inherits this environment. Without cached bytecode each of its starts takes a second.
unset PYTHONDONTWRITEBYTECODE
export PYTHONPATH="$PWD/src" PYTHONPYCACHEPREFIX="$venv/pycache" NEXA_TEST_SEED="${NEXA_TEST_SEED:-1}"
[ $# -gt 0 ] || set -- -n 2 --dist loadfile
exec "$venv/bin/python" -m pytest -p no:cacheprovider -rfEs tests/migrate "$@"
