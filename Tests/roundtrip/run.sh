#!/usr/bin/env bash
# Runs the round-trip matrix: run.sh [arguments of pytest]
# It builds nothing: `make test ONLY=round-trips` first builds the clients' tests with its drivers.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec .venv-e2e/bin/python -m pytest -q -rfEs Tests/roundtrip "$@"
