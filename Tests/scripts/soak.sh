#!/usr/bin/env bash
# `make soak`: the suites at full size, the long randomized runs, and the sanitizers. Takes hours.
# A failure does not stop the later parts; the summary at the end names it.
#
# usage: soak.sh [PART...]    SEEDS and PAIRS set the size of `simulation` and `index_keys`
set -uo pipefail
cd "$(dirname "$0")/../.."
export NEXA_SOAK=1

e2e() { .venv-e2e/bin/python -m pytest -q --timeout 4000 -o faulthandler_timeout=3900 "$@"; }
swift_test() {
    Tests/scripts/release.sh build --build-tests &&
        Tests/scripts/release.sh test --skip-build --no-parallel --filter "$1"
}

all=(swift end_to_end clients spark differential work simulation index_keys faults gray failovers requests memory fuzz asan tsan ubsan)
run() {
    case $1 in
    swift) swift_test . ;;
    end_to_end) e2e Tests/e2e --ignore Tests/e2e/test_gray_rounds.py ;;
    clients) (export NEXA_TEST_SEED=${NEXA_TEST_SEED:-$((RANDOM + 2))}; echo "NEXA_TEST_SEED=$NEXA_TEST_SEED"
        for client in python javascript go java rust; do "clients/$client/test.sh" || exit; done) ;;
    spark) clients/python/test-spark.sh ;;
    differential) PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.differential --count 200000 ;;
    work) PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.optimizer.work ;;
    simulation) NEXA_SIMULATION_SEEDS=${SEEDS:-1000000} swift_test keepsItsInvariantsUnderEverySeed ;;
    index_keys) NEXA_PAIRS=${PAIRS:-10000000} swift_test randomPairsStandAsTheirValuesDo ;;
    faults) NEXA_CHAOS_ROUNDS=10 e2e Tests/e2e/test_default_settings.py ;;
    gray) e2e Tests/e2e/test_gray_rounds.py ;;
    failovers) NEXA_CHAOS_ROUNDS=17 NEXA_BUSY_SECONDS=3600 e2e Tests/e2e/test_failover.py ;;
    requests) NEXA_FUZZ_REQUESTS=500000 e2e Tests/e2e/test_node_fuzz.py ;;
    memory) NEXA_STRESS_SECONDS=1800 e2e Tests/e2e/test_memory_stress.py ;;
    fuzz) Tests/Fuzz/run.sh 60 ;;
    asan | tsan | ubsan) Tests/scripts/sanitize.sh "$1" ;;
    esac
}

parts=("$@")
[ $# -gt 0 ] || parts=("${all[@]}")
for part in "${parts[@]}"; do
    [[ " ${all[*]} " == *" $part "* ]] || { echo "soak.sh: unknown part '$part'; parts: ${all[*]}" >&2; exit 64; }
done
Tests/scripts/setup.sh all || exit 1

status=0 summary=()
for part in "${parts[@]}"; do
    echo "--- $part"
    started=$SECONDS outcome=passed
    run "$part" || { outcome=FAILED; status=1; }
    summary+=("$(printf '%-14s %s %6d s' "$part" "$outcome" $((SECONDS - started)))")
done
printf '%s\n' "" Summary "${summary[@]}"
exit $status
