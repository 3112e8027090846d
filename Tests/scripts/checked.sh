#!/usr/bin/env bash
# The checked build, in .build/debug. It has the costly invariants (`assert`, `NEXA_ASSERT`), bounds
# checks of unsafe buffers and checks of exclusive access. It is incremental by file, so it is the
# quick way from an edit to a result.
#
# usage: checked.sh [arguments of `swift build`]
set -euo pipefail
cd "$(dirname "$0")/../.."

allocator=$(clang -print-file-name=libjemalloc.so.2 2>/dev/null || true)
[ ! -e "$allocator" ] || export LD_PRELOAD=$allocator MALLOC_CONF=thp:always
path=$("${SWIFT:-swift}" build --show-bin-path)
# The flags only shorten the build; see release.sh.
NEXA_CHECKED=$path exec "${SWIFT:-swift}" build --disable-index-store -Xswiftc -continue-building-after-errors \
    -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify -Xswiftc -Xfrontend -Xswiftc -sil-verify-none \
    -debug-info-format none -Xswiftc -gline-tables-only -Xcc -gline-tables-only "$@"
