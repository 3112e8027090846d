#!/usr/bin/env bash
# The debug build, which has assertions, bounds checks of unsafe buffers and checks of exclusive
# access. It is incremental by file, so it is the quick way from an edit to a result.
#
# usage: debug.sh node    builds .build/debug/nexadb
#        debug.sh [--target TEST_TARGET | --filter REGEX | --skip REGEX]...
#                         runs tests at their small scale, by default those of the engine,
#                         replication and documents
set -euo pipefail
cd "$(dirname "$0")/../.."

# The C core stays optimized: tests make millions of calls to it. The Swift flags are those of a
# plain `swift build`, so the two share their objects.
build() {
    local allocator
    allocator=$(clang -print-file-name=libjemalloc.so.2 2>/dev/null || true)
    [ -e "$allocator" ] || allocator=
    NEXA_OPTIMIZE_C=1 LD_PRELOAD=$allocator MALLOC_CONF=thp:always "${SWIFT:-swift}" build --product "$1"
}

[ "${1:-}" != node ] || { build nexadb; exit; }
targets=
arguments=()
while [ $# -gt 0 ]; do
    if [ "$1" = --target ]; then targets+=$2,; else arguments+=("$1" "$2"); fi
    shift 2
done
NEXA_TEST_TARGETS=${targets:-NexaStorageTests,NexaReplicationTests,NexaDocumentsTests} build nexadbPackageTests
exec .build/debug/nexadbPackageTests.xctest --testing-library swift-testing --no-parallel "${arguments[@]}"
