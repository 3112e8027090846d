#!/usr/bin/env bash
# Runs the console's tests in Chromium: run.sh [arguments of pytest]
set -euo pipefail
cd "$(dirname "$0")/../.."
Tests/scripts/setup.sh console
exec .venv-e2e/bin/python -m pytest -q -rfEs Tests/console "$@"
