#!/usr/bin/env bash
# Both promises to whoever uses a release: what it stored opens whole, and what was written against it keeps working. Checks the binary of this
# checkout (NEXADB_BIN names another) against every release in releases.txt, oldest first. Each check ends with `N passed, M failed`.
# NEXA_RELEASED_BIN names a released binary from which the rolling upgrade starts; without it the cluster is restarted on one version.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
binary=${NEXADB_BIN:-$root/.build/release/nexadb}
export PYTHON=${PYTHON:-$root/.venv-e2e/bin/python}
export JAVA_LIBRARIES=/usr/share/java/msgpack-core.jar:/usr/share/java/lz4-java.jar
# A fixed path, so that Cargo and Go find what they compiled in the last run.
clients=$root/.build/released/checkout
"$here/install_clients.sh" "$root" "$clients" || exit 1

status=0
mapfile -t releases < <(sed "s,^,$here/," "$here/releases.txt")
"$PYTHON" "$here/check_surface.py" "$binary" "$root" "$clients" "${releases[@]}" || status=1
for release in "${releases[@]}"; do
    echo "$(basename "$release"): data"
    "$PYTHON" "$here/check_data.py" "$binary" "$release" || status=1
done
echo "programs"
"$here/check_programs.sh" "$binary" "$clients" "${releases[@]}" || status=1
echo "rolling restart of a cluster"
"$PYTHON" "$here/check_upgrade.py" "${NEXA_RELEASED_BIN:-$binary}" "$binary" || status=1
exit $status
