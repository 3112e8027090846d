#!/usr/bin/env bash
# Runs single tests of the JavaScript client: javascript.sh [--test-name-pattern=REGEX] FILE...
# Files are relative to clients/javascript. Ends with `N passed, M failed`.
set -euo pipefail
cd "$(dirname "$0")/../../clients/javascript"
../../Tests/scripts/setup.sh javascript

# node takes options only before the first file.
options=() files=()
for argument; do
    if [[ $argument == --* ]]; then options+=("$argument"); else files+=("$argument"); fi
done
node --test --test-reporter=spec "${options[@]}" "${files[@]}" |
    awk '/^ℹ pass /{passed=$3} /^ℹ fail /{failed=$3} !/^ℹ|test name does not match/{print} END{print passed+0 " passed, " failed+0 " failed"}'
