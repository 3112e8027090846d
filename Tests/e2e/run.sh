#!/usr/bin/env bash
# Runs the end-to-end suite: run.sh [--core | --shared | --exclusive] [arguments of pytest]
#
# A flag selects one part: the cases of core.txt, the others, or those that are marked `exclusive`
# and run one at a time. Most tests wait for timeouts, elections or the disk, so test files run on
# more workers than there are cores. NEXA_E2E_FILES limits the last two parts to these files.
set -uo pipefail
cd "$(dirname "$0")/../.."

parts=(--core --shared --exclusive)
case ${1:-} in --core | --shared | --exclusive) parts=("$1") && shift ;; esac
[ "${parts[*]}" = --core ] || Tests/scripts/setup.sh e2e || exit 1
cores=$(nproc)
pytest=(.venv-e2e/bin/python -m pytest -q -rfEs "$@")
workers=(-n "${NEXA_E2E_WORKERS:-$((cores < 8 ? cores + 1 : 8))}" --dist loadfile --no-loadscope-reorder)
# Only their files are collected: the others import packages that `make test` does not install.
mapfile -t core_files < <(grep -o '^test_\w*\.py' Tests/e2e/core.txt | awk '!seen[$0]++ { print "Tests/e2e/" $0 }')
read -ra files <<<"${NEXA_E2E_FILES:-Tests/e2e}"
status=0
for part in "${parts[@]}"; do
    case $part in
    --core) "${pytest[@]}" "${workers[@]}" -m core "${core_files[@]}" ;;
    --shared) "${pytest[@]}" "${workers[@]}" -m "not core and not exclusive" "${files[@]}" ;;
    --exclusive) "${pytest[@]}" -m "not core and exclusive" "${files[@]}" ;;
    esac
    # With 5, pytest reports that the files have no test of this part.
    case $?:${NEXA_E2E_FILES:+some} in 0:*) ;; 5:some) echo "0 passed, 0 failed, 1 skipped" ;; *) status=1 ;; esac
done
exit $status
