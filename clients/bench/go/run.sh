#!/usr/bin/env bash
# run.sh ADDRESS SECONDS: measures the Go client's reads of k0 to k9999 in the collection `bench`,
# and prints one line of JSON. `run.sh build` only builds.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
. "$here/../../go/env.sh"
use_module "$here"
go build -o "$build/bench" .
[ "${1:-}" = build ] || exec "$build/bench" "$@"
