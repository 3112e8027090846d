#!/usr/bin/env bash
# Builds the test program for ingest channels (clients/conformance/README.md), and prints its path.
# NEXA_SWIFT_CHANNEL_PROGRAM names one that is already built.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ -n "${NEXA_SWIFT_CHANNEL_PROGRAM:-}" ] || NEXA_BENCHMARKS=1 Tests/scripts/release.sh build --product client-bench >&2
echo "${NEXA_SWIFT_CHANNEL_PROGRAM:-$PWD/.build/release/client-bench}"
