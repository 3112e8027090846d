#!/usr/bin/env bash
# check.sh [data | manual [SUITE...] | removals | upgrade]: checks the binary of this
# checkout (or NEXADB_BIN) against the releases in releases.txt. Without an argument it runs the first
# two parts. The last line is the total, `N passed, M failed`.
#
#   data       What any release stored opens whole, and a cluster restarts node by node under load.
#              If NEXA_RELEASED_BIN is set, a cluster also upgrades from that binary. Needs only
#              Python with msgpack.
#   manual     The examples and names of the last release's manual still work. Needs the git history
#              and `Tests/scripts/setup.sh released-manual`.
#   removals   The check of the manual catches a removed name. Needs the same.
#   upgrade    A rolling upgrade from the last release, which is built unless it is cached.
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

data() {
    for release in "${releases[@]}"; do
        step "$release: data" "$PYTHON" "$here/check_data.py" "$binary" "$here/$release"
    done
    step "rolling restart" "$PYTHON" "$here/check_restart.py" "$binary"
    [ -z "${NEXA_RELEASED_BIN:-}" ] || upgrade_from "$NEXA_RELEASED_BIN"
}

# with_clients NAME SCRIPT [ARGUMENT...]: a step that takes the binary and the installed clients.
with_clients() {
    clients=$(mktemp -d) && trap 'rm -rf "$clients"' EXIT &&
        "$here/install_clients.sh" "$root" "$clients" || { fail "installing the clients"; return; }
    step "$1" "$PYTHON" "$here/$2" "$binary" "$clients" "${@:3}"
}

manual() { with_clients "${releases[-1]}: manual" check_manual.py "$@"; }
removals() { with_clients removals check_removals.py; }

upgrade_from() { step "rolling upgrade from $1" "$PYTHON" "$here/check_upgrade.py" "$1" "$binary"; }

upgrade() {
    local old
    old=$("$here/build_release.sh" "${releases[-1]}") || { fail "building ${releases[-1]}"; return; }
    upgrade_from "$old"
}

case "$*" in
    data | manual | "manual "* | removals | upgrade) "$@" ;;
    "") data; manual ;;
    *) echo "use: check.sh [data | manual [SUITE...] | removals | upgrade]" >&2; exit 2 ;;
esac
echo "$passed passed, $failed failed"
[ "$failed" = 0 ] && [ "$passed" -gt 0 ]
