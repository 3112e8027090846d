#!/usr/bin/env bash
# Prints the command of the test program for ingest channels (clients/conformance/README.md).
set -euo pipefail
# The path of the process itself: `node` on PATH may be the wrapper of a version manager.
node="$(node --print process.execPath)"
echo "$node $(cd "$(dirname "$0")" && pwd)/test/support/channel-program.js"
