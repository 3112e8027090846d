#!/usr/bin/env bash
# Runs the end-to-end suite: run.sh [--shared | --exclusive] [arguments of pytest]
#
# Most tests wait for timeouts, elections or the disk, so test files run on more workers than there
# are cores. Tests marked `exclusive` run afterwards, one at a time. A flag selects one part.
set -uo pipefail
cd "$(dirname "$0")/../.."
Tests/e2e/setup.sh >/dev/null || exit 1

part=
case ${1:-} in --shared | --exclusive) part=$1 && shift ;; esac
cores=$(nproc)
workers=${NEXA_E2E_WORKERS:-$((cores < 8 ? cores + 1 : 8))}
pytest=(.venv-e2e/bin/python -m pytest -q -rfEs Tests/e2e "$@")
status=0
[ "$part" = --exclusive ] || "${pytest[@]}" -m "not exclusive" -n "$workers" --dist loadfile --no-loadscope-reorder || status=$?
[ "$part" = --shared ] || "${pytest[@]}" -m exclusive || status=$?
exit $status
