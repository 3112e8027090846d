#!/usr/bin/env bash
# Runs the console's tests in Chromium: run.sh [arguments of pytest]
set -euo pipefail
cd "$(dirname "$0")/../.."
Tests/scripts/setup.sh browser python_client
exec .venv-e2e/bin/python -m pytest -q -rfEs Tests/console "$@"
