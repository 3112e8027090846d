#!/usr/bin/env bash
# Tests the Spark data source against real nodes and a real Spark with two executor processes.
# Needs Java 17 or later, and .build/release/nexadb or NEXADB_BIN. NEXA_SOAK=1 copies five million
# documents and runs further jobs. The last line is `N passed, M failed`.
#
# usage: test-spark.sh [PYTEST-ARGUMENT...]
set -uo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
venv="$(cd "$here/../.." && pwd)/.venv-clients-spark"
cd "$here"

../../Tests/scripts/setup.sh spark || exit 1

# Spark's Python workers inherit this environment.
export PYTHONPATH="$here/src:$here/tests/spark" PYTHONDONTWRITEBYTECODE=1 NEXA_TEST_SEED="${NEXA_TEST_SEED:-1}"
log=$(mktemp)
trap 'rm -f "$log"' EXIT
"$venv/bin/python" -m pytest -p no:cacheprovider tests/spark "$@" >"$log" 2>&1
status=$?

summary="^(=+ )?([0-9]+ (passed|failed|skipped|deselected|error))"
# pytest's own summary gets a prefix, so that it is not counted a second time.
sed -E "s/$summary/pytest: \\2/" "$log"
count() { local n; n=$(grep -E "$summary" "$log" | tail -1 | grep -Eo "[0-9]+ $1" | grep -Eo "[0-9]+"); echo "${n:-0}"; }
failed=$(($(count failed) + $(count error)))
[ "$status" -ne 0 ] && [ "$failed" -eq 0 ] && failed=1
echo "$(count passed) passed, $failed failed"
[ "$failed" -eq 0 ]
