#!/usr/bin/env bash
# Builds the test program for ingest channels (clients/conformance/README.md), and prints its path.
set -euo pipefail
. "$(dirname "$0")/env.sh"
use_module "$client"
go build -o "$build/channel-program" ./internal/channelprogram
echo "$build/channel-program"
