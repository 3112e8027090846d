#!/usr/bin/env bash
# Builds the test program for ingest channels (clients/conformance/README.md), and prints its path.
# It shares the unoptimized build of test.sh. For timings, pass --release or set NEXA_SOAK=1.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
target="$(cd "$here/../.." && pwd)/.build/clients/rust/target"
case "$*" in "" | --release) ;; *) echo "usage: channel-program.sh [--release]" >&2; exit 2 ;; esac
if [ "$*" = --release ] || [ "${NEXA_SOAK:-}" = 1 ]; then
    "$here/cargo.sh" "$here" build --quiet --example channel_program --release --no-default-features >&2
    echo "$target/release/examples/channel_program"
else
    RUSTC_WORKSPACE_WRAPPER="$(command -v clippy-driver || true)" CLIPPY_ARGS=-Dwarnings \
        "$here/cargo.sh" "$here" build --quiet --example channel_program >&2
    echo "$target/debug/examples/channel_program"
fi
