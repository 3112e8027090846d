#!/usr/bin/env bash
# Runs every COUNTth Swift test suite of a release build: shard.sh BUILD_FOLDER FIRST COUNT [FLAG...]
set -euo pipefail
tests=("$1/release/nexadbPackageTests.xctest" --testing-library swift-testing)
suites=$("${tests[@]}" --list-tests | grep -oE '^\w+\.\w+' | LC_ALL=C sort -u | sed -n "$2~$3p" | paste -sd '|')
exec "${tests[@]}" --no-parallel --filter "^($suites)(/|\\(|\$)" "${@:4}"
