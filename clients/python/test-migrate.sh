#!/usr/bin/env bash
# Tests nexadb-migrate against real nodes and MongoDB 7.0, which micromamba installs unless MONGOD
# names a `mongod`. Needs .build/release/nexadb or NEXADB_BIN. NEXA_SOAK=1 migrates a million
# documents. The last line is pytest's `N passed`.
#
# usage: test-migrate.sh [PYTEST-ARGUMENT...]
set -euo pipefail
cd "$(dirname "$0")"
../../Tests/scripts/setup.sh python-client

# The command's processes inherit this environment.
export PYTHONPATH="$PWD/src" PYTHONDONTWRITEBYTECODE=1 NEXA_TEST_SEED="${NEXA_TEST_SEED:-1}"
exec ../../.venv-clients-python/bin/python -m pytest -p no:cacheprovider -rfEs tests/migrate "$@"
