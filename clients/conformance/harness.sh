#!/usr/bin/env bash
# Tests the client whose driver has started this script: see "The harness" in README.md.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..
python=$root/.venv-e2e/bin/python
[ -x "$python" ] || "$root/Tests/scripts/setup.sh" launcher </dev/null >&2
PYTHONPATH=$here:$root/Tests/e2e:$root/Tests/scripts exec "$python" -B -m harness "$@"
