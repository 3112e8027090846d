#!/usr/bin/env bash
# check.sh [surface | data | programs | upgrade [RELEASE...]]: checks the binary of this checkout
# (or NEXADB_BIN) against every release in releases.txt. Without an argument it runs the first three
# parts. The last line is the total, `N passed, M failed`.
#
#   surface    The node, the chart and the clients' sources keep their facts in surface.tsv. Takes
#              seconds, and needs only Python with msgpack and PyYAML.
#   data       What a release stored opens whole, and a cluster restarts node by node under load.
#              If NEXA_RELEASED_BIN is set, a cluster also upgrades from that binary. Needs only
#              Python with msgpack.
#   programs   The installed Python, JavaScript and Java clients keep their facts, `surface` catches
#              removals, and what was written against a release keeps working. Needs Node.js, Go,
#              Java, Rust, PyYAML and the built Swift programs, all of which
#              `make test ONLY=released-programs` provides.
#   upgrade    A rolling upgrade from each release, which is built unless it is cached.
set -uo pipefail
shopt -s lastpipe
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
binary=${NEXADB_BIN:-$root/.build/release/nexadb}
export PYTHON=${PYTHON:-$root/.venv-e2e/bin/python}
mapfile -t releases <"$here/releases.txt"
passed=0 failed=0

fail() { echo "FAIL $1"; failed=$((failed + 1)); }

# step NAME COMMAND...: adds the command's counts to the total. They are printed indented, so that
# the test runner does not count them twice.
step() {
    local line before=$failed
    echo "$1"
    "${@:2}" | while IFS= read -r line; do
        if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed ]]; then
            passed=$((passed + BASH_REMATCH[1])) failed=$((failed + BASH_REMATCH[2]))
            line="  ($line)"
        fi
        printf '%s\n' "$line"
    done || [ "$failed" -gt "$before" ] || fail "$1: ended with an error"
}

surface() { step surface "$PYTHON" "$here/check_surface.py" node "$binary" "$root"; }

data() {
    for release in "${releases[@]}"; do
        step "$release: data" "$PYTHON" "$here/check_data.py" "$binary" "$here/$release"
    done
    step "rolling restart" "$PYTHON" "$here/check_restart.py" "$binary"
    [ -z "${NEXA_RELEASED_BIN:-}" ] || upgrade_from "$NEXA_RELEASED_BIN"
}

programs() {
    step removals "$PYTHON" "$here/check_removals.py" "$binary" "$root"
    # A fixed path, so that Cargo and Go find what they compiled in the last run.
    local clients=$root/.build/released/checkout
    . "$root/clients/java/libraries.sh" && export JAVA_LIBRARIES=$libraries &&
        "$here/install_clients.sh" "$root" "$clients" || { fail "installing the clients"; return; }
    step "surface of the installed clients" "$PYTHON" "$here/check_surface.py" installed "$clients"
    step programs "$here/check_programs.sh" "$binary" "$clients" "${releases[@]/#/"$here"/}"
}

upgrade_from() { step "rolling upgrade from $1" "$PYTHON" "$here/check_upgrade.py" "$1" "$binary"; }

upgrade() {
    local old
    for release in "${@:-${releases[@]}}"; do
        old=$("$here/build_release.sh" "$release") || { fail "building $release"; continue; }
        upgrade_from "$old"
    done
}

case "$*" in
    surface | data | programs | upgrade | "upgrade "*) "$@" ;;
    "") surface; data; programs ;;
    *) echo "use: check.sh [surface | data | programs | upgrade [RELEASE...]]" >&2; exit 2 ;;
esac
echo "$passed passed, $failed failed"
[ "$failed" = 0 ] && [ "$passed" -gt 0 ]
