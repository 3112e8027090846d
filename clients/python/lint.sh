#!/usr/bin/env bash
# Checks the client's style and types, and that its packages install. Part of the `lint` stage.
set -euo pipefail
cd "$(dirname "$0")"
venv="$(cd ../.. && pwd)/.venv-clients-python"
export PATH="$venv/bin:$PATH" PYTHONDONTWRITEBYTECODE=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

ruff check --quiet src tests tools examples
ruff format --quiet --check src tests tools examples
tools/make_sync.py --check
mypy --no-error-summary --cache-dir "$venv/mypy"
basedpyright --warnings

python -m build --no-isolation --outdir "$work" . >/dev/null
if tar -tzf "$work"/*.tar.gz | grep -E '__pycache__|\.venv'; then exit 1; fi
python3 -m venv "$work/clean"
"$work/clean/bin/pip" install --quiet --disable-pip-version-check "$work"/*.whl
cd /
"$work/clean/bin/python" -c "import nexadb; from nexadb._core import codec; assert not codec.IS_FAST, 'optional parts came along'"
