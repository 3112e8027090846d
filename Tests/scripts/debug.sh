#!/usr/bin/env bash
# Runs the tests of the engine, replication and documents in a debug build, which has assertions,
# bounds checks of unsafe buffers and checks of exclusive access. The build is incremental by file,
# so this is also the quick way from an edit to a test result. Long tests run at their small scale.
#
# usage: debug.sh [build] [--target TEST_TARGET | --filter REGEX]...    `build` runs no test
set -euo pipefail
cd "$(dirname "$0")/../.."
only_builds=
[ "${1:-}" != build ] || { only_builds=yes; shift; }
# Unoptimised, these suites spend minutes on generating vectors. They run when they are selected, and
# in the soak.
[ $# -gt 0 ] || set -- --skip '\.(Code|VectorCache|VectorIndexModel|VectorIndexSearch)Tests/'
targets=
arguments=()
while [ $# -gt 0 ]; do
    if [ "$1" = --target ]; then targets+=$2,; else arguments+=("$1" "$2"); fi
    shift 2
done
export NEXA_TEST_TARGETS=${targets:-NexaStorageTests,NexaReplicationTests,NexaDocumentsTests}

allocator=$(clang -print-file-name=libjemalloc.so.2 2>/dev/null || true)
[ -e "$allocator" ] || allocator=
# The C core stays optimised: these tests make millions of calls to it. Line tables suffice
# for backtraces; full debug information slows the build down.
LD_PRELOAD=$allocator MALLOC_CONF=thp:always "${SWIFT:-swift}" build --product nexadbPackageTests -Xcc -O2 \
    -debug-info-format none -Xswiftc -gline-tables-only
[ -z "$only_builds" ] || exit 0
exec .build/debug/nexadbPackageTests.xctest --testing-library swift-testing --no-parallel "${arguments[@]}"
