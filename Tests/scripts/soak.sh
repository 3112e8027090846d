#!/usr/bin/env bash
# `make soak`: the suites at full size, the long randomized runs, the fuzzers and the sanitizers, in
# parts of at most 30 minutes. A failure does not stop the later parts.
#
# usage: soak.sh [--list] [PART | GROUP]...    the group `gray` has the parts gray-1, gray-2, ...
#
# Each result is appended to results.tsv in NEXA_SOAK_FOLDER, beside the part's log. A part that has
# passed on this commit is skipped, so an interrupted soak resumes. --list prints the latest results.
set -uo pipefail
cd "$(dirname "$0")/../.."
export NEXA_SOAK=1
folder=${NEXA_SOAK_FOLDER:-.build/soak}

fuzzers=$(basename -a Tests/Fuzz/fuzz_*.c Tests/Fuzz/*Fuzz.swift | sed 's/\..*//; s/^/fuzz-/')
families=$(sed -n 's/^FAMILIES = //p' Tests/e2e/rig/differential/__init__.py | grep -oE '\w+' | sed 's/^/differential-/')
upgrades=$(tail -n 1 Tests/Released/releases.txt | sed 's/.*/upgrade-&-build upgrade-&-run/')
# shellcheck disable=SC2206
all=(swift-{1..3} end_to_end-{1..8} features-{1..3} clients-{python,javascript,go,java,rust} spark migrate $families
    histories-{transaction,recovery-{directory,s3}} metamorphic-{1..10} work index_keys faults gray-{1,2} moves-{1..5} failovers
    busy-{1..3} requests-{1..4} memory-{1..3} {asan,tsan}-{build-{node,tests},{1..6},node} $fuzzers simulation-{1..20}
    $upgrades)

e2e() { .venv-e2e/bin/python -m pytest -q --timeout 1750 -o faulthandler_timeout=1700 --basetemp "${TMPDIR:-/tmp}/nexadb-soak-$part" "$@"; }
swift_test() {
    Tests/scripts/release.sh build --build-tests &&
        .build/release/nexadbPackageTests.xctest --testing-library swift-testing --no-parallel "$@"
}

run() {
    local part=$1 suffix=${1#*-}
    case $part in
    swift-*) Tests/scripts/release.sh build --build-tests && Tests/scripts/shard.sh .build "$suffix" 3 ;;
    end_to_end-*) e2e $(printf '%s\n' Tests/e2e/test_*.py | grep -v test_gray_rounds | sed -n "$suffix~8p" | grep -vE '_histories|metamorphic|move_faults') ;;
    metamorphic-*) NEXA_METAMORPHIC_ROUNDS=20 e2e Tests/e2e/test_metamorphic.py ;;
    histories-transaction) e2e Tests/e2e/test_transaction_histories.py ;;
    histories-recovery-*) e2e Tests/e2e/test_recovery_histories.py -k "${suffix#*-}" ;;
    features-*) NEXA_FEATURES_SECONDS=1200 e2e Tests/e2e/test_all_features.py ;;
    clients-*) export NEXA_TEST_SEED=${NEXA_TEST_SEED:-$((RANDOM + 2))}
        echo "NEXA_TEST_SEED=$NEXA_TEST_SEED" && "clients/$suffix/test.sh" ;;
    spark) clients/python/test-spark.sh ;;
    migrate) clients/python/test-migrate.sh ;;
    differential-*) PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.differential "$suffix" --count 15400 ;;
    work) PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.optimizer.work ;;
    index_keys) NEXA_PAIRS=${PAIRS:-10000000} swift_test --filter randomPairsStandAsTheirValuesDo ;;
    faults) NEXA_CHAOS_ROUNDS=10 e2e Tests/e2e/test_default_settings.py ;;
    gray-*) NEXA_GRAY_ROUNDS=${NEXA_GRAY_ROUNDS:-50} e2e Tests/e2e/test_gray_rounds.py ;;
    # One round at a time: on saturated cores the mover does not catch up with the workload.
    moves-*) e2e Tests/e2e/test_move_faults.py -k "$(seq -s '] or ' $((suffix - 1)) 5 9)]" ;;
    failovers) NEXA_CHAOS_ROUNDS=17 e2e Tests/e2e/test_failover.py ;;
    upgrade-*-build) Tests/Released/build_release.sh "${suffix%-*}" ;;
    upgrade-*-run) Tests/Released/check.sh upgrade ;;
    busy-*) NEXA_BUSY_SECONDS=1200 e2e Tests/e2e/test_failover.py -k a_busy_machine ;;
    requests-*) NEXA_FUZZ_REQUESTS=125000 e2e Tests/e2e/test_node_fuzz.py ;;
    memory-*) NEXA_STRESS_SECONDS=600 e2e Tests/e2e/test_memory_stress.py ;;
    ?san-*) Tests/scripts/sanitize.sh "${part%%-*}" "$suffix" 6 ;;
    fuzz-*) Tests/Fuzz/run.sh 600 "$suffix" ;;
    simulation-*) local count=$(((${SEEDS:-1000000} + 19) / 20))
        NEXA_SIMULATION_SEEDS=$count NEXA_TEST_SEED=$((1 + (suffix - 1) * count)) swift_test --filter keepsItsInvariantsUnderEverySeed ;;
    esac
}

latest() { grep -s "^$1	" "$folder/results.tsv" | tail -1 | grep . || printf '%s\t-\t-\tnot run\n' "$1"; }

case ${1:-} in
--run) run "$2"; exit ;;
--list) is_listing=yes; shift ;;
esac
parts=()
[ $# -gt 0 ] || parts=("${all[@]}")
for name; do
    count=${#parts[@]}
    # The ASan build has UBSan too.
    for part in "${all[@]}"; do [[ $part- != "${name/ubsan/asan}"-* ]] || parts+=("$part"); done
    [ ${#parts[@]} -gt "$count" ] || { echo "soak.sh: unknown part '$name'; parts: ${all[*]}" >&2; exit 64; }
done

status=0
if [ -z "${is_listing:-}" ]; then
    Tests/scripts/setup.sh all && mkdir -p "$folder" || exit 1
    trap 'kill $! 2>/dev/null; exit 130' INT TERM
    for part in "${parts[@]}"; do
        commit=$(git describe --always --dirty=-changed --exclude='*')
        [[ $commit == *-changed || $(latest "$part") != *"	$commit	"*passed ]] || continue
        echo "--- $part ($folder/$part.log)"
        started=$SECONDS outcome=passed
        # timeout signals the part's whole process group. The trap runs only while the shell waits.
        timeout --kill-after=10 1800 Tests/scripts/soak.sh --run "$part" </dev/null >"$folder/$part.log" 2>&1 &
        wait $! || { outcome="FAILED ($?)"; status=1; tail -20 "$folder/$part.log"; }
        printf '%s\t%s\t%d s\t%s\n' "$part" "$commit" $((SECONDS - started)) "$outcome" >>"$folder/results.tsv"
    done
fi
for part in "${parts[@]}"; do latest "$part"; done | expand -t 30,48,56
exit $status
