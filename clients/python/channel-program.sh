#!/usr/bin/env bash
# Prints the command of the test program for ingest channels (clients/conformance/README.md).
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
root="$(cd "$here/../.." && pwd)"
# The client's own environment has the extra `fast`. The end-to-end stage may have only the other.
python="$root/.venv-clients-python/bin/python"
[ -x "$python" ] || python="$root/.venv-e2e/bin/python"
echo "$(command -v env) PYTHONPATH=$here/src $python $here/tests/channel_program.py"
