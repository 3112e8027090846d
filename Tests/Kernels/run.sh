#!/usr/bin/env bash
# Builds compare.c for this machine and for 64-bit ARM, and runs the second in QEMU on a processor without dot products and on one with them.
# Each compares its kernels, and all have to print the same digest. NEXA_TEST_SEED repeats a run. Ends with `N passed, M failed`.
set -euo pipefail
cd "$(dirname "$0")/../.."
seed=${NEXA_TEST_SEED:-$SRANDOM} rounds=3000 out=.build/kernels
mkdir -p $out
echo "seed $seed"

# The compiler and the options of the node's build.
clang=$(dirname "$(readlink -f "$(command -v swiftc)")")/clang
build() { "$clang" -O2 -D_GNU_SOURCE -ICSupport/include -static CSupport/src/nexa_codes*.c Tests/Kernels/compare.c -lm "$@"; }
build -o $out/native
build -o $out/arm --target=aarch64-linux-gnu -fuse-ld=lld

native=$($out/native "$seed" $rounds)
echo "this machine: $native"
passed=1 failed=0
check() {
    local processor=$1 kernels=$2 found
    found=$(qemu-aarch64 -cpu "$processor" $out/arm "$seed" $rounds) || found="its kernels differ"
    echo "$processor: $found"
    if [ "$found" = "$kernels ${native##* }" ]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
}
check cortex-a72 "portable NEON"
check neoverse-n1 "portable NEON DOTPROD"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
