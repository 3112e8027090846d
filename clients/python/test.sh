#!/usr/bin/env bash
# Installs the client as its users do and tests it against real nodes: test.sh [PYTEST-ARGUMENT...]
# Uses .build/release/nexadb, or NEXADB_BIN.
set -euo pipefail
cd "$(dirname "$0")"
./setup.sh
# The same random inputs in every run; `make soak` draws new ones.
export NEXA_TEST_SEED="${NEXA_TEST_SEED:-1}"
# Several workers, because many tests wait for nodes that die and for others that never respond.
[ $# -gt 0 ] || set -- -n 3 --dist loadfile
exec ../../.venv-clients-python/bin/python -m pytest -p no:cacheprovider -rfEs "$@"
