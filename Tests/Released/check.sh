#!/usr/bin/env bash
# check.sh [data|programs]: checks the binary of this checkout (or NEXADB_BIN) against every release
# in releases.txt. Without an argument it runs both parts. Each check ends with `N passed, M failed`.
#
#   data       What a release stored opens whole, and a cluster restarts node by node under load,
#              from NEXA_RELEASED_BIN if that is set. Needs only Python with msgpack.
#   programs   The public surface is kept, and what was written against a release keeps working.
#              Needs Node.js, Go, Java, Rust, PyYAML and the built Swift programs, all of which
#              `make test ONLY=released-programs` provides.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
binary=${NEXADB_BIN:-$root/.build/release/nexadb}
export PYTHON=${PYTHON:-$root/.venv-e2e/bin/python}
mapfile -t releases < <(sed "s,^,$here/," "$here/releases.txt")
status=0

data() {
    for release in "${releases[@]}"; do
        echo "$(basename "$release"): data"
        "$PYTHON" "$here/check_data.py" "$binary" "$release" || status=1
    done
    echo "rolling restart of a cluster"
    "$PYTHON" "$here/check_upgrade.py" "${NEXA_RELEASED_BIN:-$binary}" "$binary" || status=1
}

programs() {
    # A fixed path, so that Cargo and Go find what they compiled in the last run.
    local clients=$root/.build/released/checkout
    . "$root/clients/java/libraries.sh" && export JAVA_LIBRARIES=$libraries &&
        "$here/install_clients.sh" "$root" "$clients" || { echo "0 passed, 1 failed"; exit 1; }
    echo "surface"
    "$PYTHON" "$here/check_surface.py" "$binary" "$root" "$clients" "${releases[@]}" || status=1
    echo "programs"
    "$here/check_programs.sh" "$binary" "$clients" "${releases[@]}" || status=1
}

case "$*" in
    data | programs) "$1" ;;
    "") data; programs ;;
    *) echo "use: check.sh [data|programs]" >&2; exit 2 ;;
esac
exit $status
