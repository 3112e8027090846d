#!/usr/bin/env bash
# freeze.sh NAME: keeps what the checkout's binary stores and offers as release NAME, beside the
# earlier ones; `check.sh` holds every later version to it. First extend make_data.py, features/ and
# surface/ by what is new since the last release. Then write programs that use it into
# NAME/programs; those of earlier releases run against this one's clients, too. Add NAME to
# `releasedPrograms` in Package.swift, which builds NAME/programs/swift.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
name=${1:?use: freeze.sh NAME}
binary=${NEXADB_BIN:-$root/.build/release/nexadb} release=$here/$name
[ ! -e "$release" ] || { echo "release $name is there already: $release"; exit 1; }
export PYTHON=${PYTHON:-$root/.venv-e2e/bin/python}
. "$root/clients/java/libraries.sh"
export JAVA_LIBRARIES=$libraries
clients=$root/.build/released/checkout
"$here/install_clients.sh" "$root" "$clients"

new=$(mktemp -d "$here/.new.XXXXXX")
trap 'rm -rf "$new"' EXIT
chmod 755 "$new"
"$PYTHON" "$here/make_data.py" "$binary" "$new"
mkdir "$new/clients"
"$PYTHON" -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$new/clients" "$root/clients/python"
npm pack --silent --pack-destination "$new/clients" "$root/clients/javascript" >/dev/null
for language in go java rust; do "$root/clients/$language/package.sh" "$new/clients"; done
rm "$new"/clients/*-{sources,javadoc}.jar
mkdir "$new/programs"
# Last, so that a failure above leaves surface.tsv unchanged.
"$PYTHON" "$here/check_surface.py" freeze "$binary" "$root" "$clients" "$name"
mv "$new" "$release"
trap - EXIT
echo "$name" >>"$here/releases.txt"
echo "frozen: $release"
