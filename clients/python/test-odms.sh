#!/usr/bin/env bash
# Tests nexadb.pymongo with MongoEngine and Beanie, and with the test suites of APScheduler and
# PyMongo, which come from their source distributions. Needs .build/release/nexadb or NEXADB_BIN.
# The last line is `N passed, M failed`.
#
# usage: test-odms.sh [PYTEST-ARGUMENT...]
set -uo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
venv="${NEXA_ODMS_VENV:-$(cd "$here/../.." && pwd)/.venv-clients-odms}"
cd "$here"

[ -n "${NEXA_ODMS_VENV:-}" ] || ../../Tests/scripts/setup.sh odms || exit 1

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Unpacks only the tests of a package, so that they import the installed one.
unpack() {
    local pinned archive
    pinned=$(grep "^$1==" requirements-odms.txt)
    archive="$venv/sdists/${pinned/==/-}.tar.gz"
    if [ ! -f "$archive" ]; then
        "$venv/bin/pip" download --quiet --disable-pip-version-check --no-deps --no-binary "$1" --dest "$venv/sdists" "$pinned" || exit 1
    fi
    mkdir "$work/$1"
    tar -xzf "$archive" -C "$work/$1" --strip-components 1 "${pinned/==/-}/$2" || exit 1
}
unpack apscheduler tests
unpack pymongo test

export PYTHONPATH="$here/src:$here/tests/odms" PYTHONDONTWRITEBYTECODE=1
passed=0 failed=0
summary="^(=+ )?([0-9]+ (passed|failed|skipped|deselected|error))"
count() { local n; n=$(grep -E "$summary" "$work/log" | tail -1 | grep -Eo "[0-9]+ $1" | grep -Eo "[0-9]+"); echo "${n:-0}"; }

# usage: suite DIRECTORY PYTEST-ARGUMENT...
suite() {
    (cd "$1" && "$venv/bin/python" -m pytest -p no:cacheprovider --tb=short "${@:2}") >"$work/log" 2>&1
    local status=$? failures
    # pytest's own summary gets a prefix, so that it is not counted a second time.
    sed -E "s/$summary/pytest: \\2/" "$work/log"
    failures=$(($(count failed) + $(count error)))
    [ "$status" -ne 0 ] && [ "$failures" -eq 0 ] && failures=1
    passed=$((passed + $(count passed))) failed=$((failed + failures))
}

foreign=(-p foreign -q -c /dev/null --rootdir . --timeout 300 --disable-warnings -o asyncio_default_fixture_loop_scope=session)
suite . -p no:asyncio tests/odms "$@"
suite "$work/apscheduler" "${foreign[@]}" tests/test_jobstores.py -k mongo "$@"
suite "$work/pymongo" "${foreign[@]}" --known-failures "$here/tests/odms/pymongo_failures.txt" \
    test/test_{collection,cursor,bulk,crud_v1,crud_unified,gridfs,gridfs_bucket,gridfs_spec,grid_file}.py "$@"
suite "$work/pymongo" "${foreign[@]}" --known-failures "$here/tests/odms/pymongo_failures.txt" \
    test/asynchronous/test_{collection,cursor,bulk,gridfs_bucket}.py "$@"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
