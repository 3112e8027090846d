#!/usr/bin/env bash
# Checks the style of all Swift and Python and of the console's JavaScript, tests and scripts too, and that the links and files exist that documentation and comments name.
# Also checks the types of the generator and the console, and that the files generated from the request table are current.
# Warnings of the compilers need no check here: they end each build.
# Ends with `N passed, M failed`.
set -euo pipefail
cd "$(dirname "$0")/../.."

[ -e .git ] || { echo "The linters check the files that git tracks, and this is no git checkout." >&2; exit 1; }
Tests/scripts/setup.sh lint
ruff=.venv-lint/bin/ruff
mypy=.venv-lint/bin/mypy
deno=.venv-lint/bin/deno

passed=0 failed=0
check() {
    local name=$1
    shift
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)); echo "FAIL $name"; fi
}

# Programs in Python whose names do not end in .py.
mapfile -t programs < <(git grep -lE '^#!.*python' -- ':!*.py' ':!clients/python')
check "swift format" "${SWIFT:-swift}" format lint --strict --recursive Package.swift Sources Tests clients/bench/swift clients/swift/examples
check "ruff" "$ruff" check --quiet --output-format concise --config Tests/ruff.toml --exclude clients/python . "${programs[@]}"
check "mypy" env MYPYPATH=Tests/e2e "$mypy" --strict --no-error-summary --cache-dir .venv-lint/mypy-cache Tests/scripts/generate.py Tests/scripts/requestgen \
    Tests/scripts/{ci,ci_plan,layers,results,stage_runner,selection,stage_table,test}.py Tests/Mutations/run.py cluster/grafana/dashboard.py clients/java/tools/blocking.py
# The rig that it imports is test code, which has no annotations.
check "mypy of bench-counts" env MYPYPATH=Tests/e2e "$mypy" --strict --no-error-summary --cache-dir .venv-lint/mypy-cache \
    --follow-imports=silent Tests/bench/counts.py Tests/bench/counts_rig
# Debian's ESLint 6 cannot parse ES2020.
check "deno lint" env DENO_NO_UPDATE_CHECK=1 "$deno" lint --quiet --compact --config Tests/console/deno.json Sources/Server/NexaConsole/Assets
check "tsc" tsc --project Tests/console
check "Python client" clients/python/lint.sh
check "layers" Tests/scripts/layers.py
check "mutations" Tests/Mutations/run.py --check
check "generated files" Tests/scripts/generate.py --check
check "generated dashboard" cluster/grafana/dashboard.py --check
check "links and names of files" Tests/scripts/names.py
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
