#!/usr/bin/env bash
# Checks the style of all Swift and Python and of the console's JavaScript, tests and scripts too, and that the links and files exist that documentation and comments name.
# Also checks the types of the generator and the console, and that the files generated from the request table are current.
# Warnings of the compilers need no check here: they end each build.
# The Python client, which has settings of its own, is checked with its types by clients/python/test.sh. Ends with `N passed, M failed`.
set -euo pipefail
cd "$(dirname "$0")/../.."

version=0.17.6
mypy_version=2.4.1
deno_version=2.9.8
ruff=.venv-lint/bin/ruff
mypy=.venv-lint/bin/mypy
deno=.venv-lint/bin/deno
if [ "$("$ruff" --version 2>/dev/null)" != "ruff $version" ] || [[ "$("$mypy" --version 2>/dev/null)" != "mypy $mypy_version "* ]] ||
    [[ "$("$deno" --version 2>/dev/null)" != "deno $deno_version "* ]]; then
    rm -rf .venv-lint
    python3 -m venv .venv-lint
    .venv-lint/bin/pip install --no-compile --quiet --disable-pip-version-check "ruff==$version" "mypy==$mypy_version" "deno==$deno_version"
fi
command -v tsc >/dev/null || Tests/scripts/setup.sh lint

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
check "mypy" "$mypy" --strict --no-error-summary --cache-dir .venv-lint/mypy-cache Tests/scripts/generate.py Tests/scripts/requestgen \
    Tests/scripts/layers.py cluster/grafana/dashboard.py clients/java/tools/blocking.py
# Debian's ESLint 6 cannot parse ES2020.
check "deno lint" env DENO_NO_UPDATE_CHECK=1 "$deno" lint --quiet --compact --config Tests/console/deno.json Sources/NexaConsole/Assets
check "tsc" tsc --project Tests/console
check "layers" Tests/scripts/layers.py
check "generated files" Tests/scripts/generate.py --check
check "generated dashboard" cluster/grafana/dashboard.py --check
check "links and names of files" Tests/scripts/names.py
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
