#!/usr/bin/env bash
# Runs rig/launcher.py, which starts the nodes for the tests of the clients.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
python=$here/../../.venv-e2e/bin/python
[ -x "$python" ] || "$here/../scripts/setup.sh" launcher </dev/null >&2
PYTHONPATH=$here exec "$python" -m rig.launcher
