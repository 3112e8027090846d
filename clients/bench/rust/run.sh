#!/usr/bin/env bash
# Measures reads of the keys k0 to k9999 of the collection `bench`, and prints one line of JSON.
#
#   run.sh ADDRESS SECONDS
#   run.sh build
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
"$here/../../rust/cargo.sh" "$here" build --quiet --release
[ "${1:-}" = build ] || exec "$here/../../../.build/clients/rust/target/release/nexadb-bench" "$@"
