#!/usr/bin/env bash
# Builds the client's packages and installs the wheel into .venv-clients-python.
set -euo pipefail
cd "$(dirname "$0")"
venv="$(cd ../.. && pwd)/.venv-clients-python"

../../Tests/scripts/setup.sh python-client
rm -rf "$venv/dist"
PATH="$venv/bin:$PATH" python -m build --no-isolation --outdir "$venv/dist" . >/dev/null
"$venv/bin/pip" install --quiet --disable-pip-version-check --no-deps --force-reinstall "$venv"/dist/*.whl
