#!/usr/bin/env bash
# Tests the LangChain vector store and the LangGraph checkpointer against real nodes, with the
# standard suites of both projects and our own tests. Needs .build/release/nexadb or NEXADB_BIN.
# The last line is `N passed, M failed`.
#
# usage: test-langchain.sh [PYTEST-ARGUMENT...]
set -uo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
venv="$(cd "$here/../.." && pwd)/.venv-clients-langchain"
cd "$here"

../../Tests/scripts/setup.sh langchain || exit 1

export PYTHONPATH="$here/src" PYTHONDONTWRITEBYTECODE=1 NEXA_TEST_SEED="${NEXA_TEST_SEED:-1}"
# The suites bring plugins that these tests do not use, and LangSmith must send no traces.
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 LANGSMITH_TRACING_V2=false
log=$(mktemp)
trap 'rm -f "$log"' EXIT
"$venv/bin/python" -m pytest -p no:cacheprovider -p asyncio -p timeout -o asyncio_mode=auto \
    -o asyncio_default_fixture_loop_scope=function --timeout 300 tests/langchain "$@" >"$log" 2>&1
status=$?

summary="^(=+ )?([0-9]+ (passed|failed|skipped|deselected|error))"
# pytest's own summary gets a prefix, so that it is not counted a second time.
sed -E "s/$summary/pytest: \\2/" "$log"
count() { local n; n=$(grep -E "$summary" "$log" | tail -1 | grep -Eo "[0-9]+ $1" | grep -Eo "[0-9]+"); echo "${n:-0}"; }
# The standard suites skip what an integration lacks, so a skip is a failure.
failed=$(($(count failed) + $(count error) + $(count skipped) + $(count xfailed)))
[ "$status" -ne 0 ] && [ "$failed" -eq 0 ] && failed=1
echo "$(count passed) passed, $failed failed"
[ "$failed" -eq 0 ]
