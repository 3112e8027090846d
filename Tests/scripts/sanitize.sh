#!/usr/bin/env bash
# Builds under a sanitizer into .build-KIND and runs tests. Any report fails the run.
#
# usage: sanitize.sh asan|tsan|ubsan [build-node | build-tests | node | SHARD COUNT]
#
#   asan    AddressSanitizer, and for the C core also UndefinedBehaviorSanitizer, which traps
#   tsan    ThreadSanitizer
#   ubsan   only UndefinedBehaviorSanitizer
#
# `node` runs the core end-to-end cases against the sanitized node. The default is the Swift tests.
# The build is optimized: the optimizer shortens lifetimes, so some faults exist only there.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=$PWD/.build-${1:-}

skipped=()
undefined=(-Xcc -fsanitize=undefined -Xcc -fsanitize-trap=undefined)
case ${1:-} in
asan) flags=(--sanitize=address "${undefined[@]}") ;;
ubsan) flags=("${undefined[@]}") ;;
tsan) mkdir -p "$out" && clang -O2 -fPIC -c Tests/Sanitizers/runtime.c -o "$out/runtime.o"
    # Thousands of simulated runs on one thread, which cannot race.
    skipped=(--skip SimulationTests/noticesPlantedBug)
    flags=(--sanitize=thread -Xlinker "$out/runtime.o")
    for symbol in $(nm -u "$out/runtime.o" | sed -n 's/.*__real_//p'); do flags+=(-Xlinker "--wrap=$symbol"); done ;;
*) echo "usage: sanitize.sh asan|tsan|ubsan [build-node | build-tests | node | SHARD COUNT]" >&2; exit 64 ;;
esac
# The whole build takes longer than a part of the soak may, so the node can be built first.
if [[ ${2:-} == *node ]]; then flags+=(--product nexadb); else flags+=(--build-tests); fi
NEXA_DYNAMIC_RUNTIME=1 Tests/scripts/release.sh build --scratch-path "$out" "${flags[@]}"

# Reports are judged by their files, because tests kill their nodes and discard the output.
reports=$(mktemp -d)
trap 'rm -r "$reports"' EXIT
# Leak detection is off: the Swift runtime frees nothing at exit, and it cannot run under strace.
# Tests preload libraries that inject faults, ahead of the sanitizer's.
export ASAN_OPTIONS="detect_leaks=0 verify_asan_link_order=0 handle_sigill=1 log_path=$reports/asan ${ASAN_OPTIONS:-}"
# The deadlock detector aborts if a thread holds more than 64 locks, as a batch does with latches.
export TSAN_OPTIONS="exitcode=0 detect_deadlocks=0 suppressions=$PWD/Tests/Sanitizers/tsan.supp log_path=$reports/tsan ${TSAN_OPTIONS:-}"
export NEXADB_BIN=$out/release/nexadb NEXA_TEST_SCALE=${NEXA_TEST_SCALE:-small} NEXA_SOAK=0

status=0
case ${2:-} in
build-*) ;;
node) mapfile -t omitted < <(sed -n 's/^test_/--deselect=&/p' Tests/Sanitizers/omitted.txt)
    NEXA_E2E_WORKERS=$(nproc) NEXA_TURN_MILLISECONDS=10000 NEXA_RESPONSE_SECONDS=150 \
        Tests/e2e/run.sh --core "${omitted[@]}" ;;
*) Tests/scripts/shard.sh "$out" "${2:-1}" "${3:-1}" "${skipped[@]}" ;;
esac || status=$?
if [ -n "$(ls "$reports")" ]; then cat "$reports"/* | "${SWIFT:-swift}" demangle --simplified; exit 1; fi
exit $status
