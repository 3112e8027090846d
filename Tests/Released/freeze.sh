#!/usr/bin/env bash
# freeze.sh COMMIT: keeps what the checkout's binary stores as the release of that commit, beside the
# earlier ones. From then on `check.sh` holds every version to that data and to that commit's manual.
# docs/internals/testing.md lists what to do before and after.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
name=${1:?use: freeze.sh COMMIT}
git -C "$root" cat-file -e "$name^{commit}"
binary=${NEXADB_BIN:-$root/.build/release/nexadb} release=$here/$name
[ ! -e "$release" ] || { echo "release $name is there already: $release"; exit 1; }
export PYTHON=${PYTHON:-$root/.venv-e2e/bin/python}

new=$(mktemp -d "$here/.new.XXXXXX")
trap 'rm -rf "$new"' EXIT
chmod 755 "$new"
"$PYTHON" "$here/make_data.py" "$binary" "$new"
mv "$new" "$release"
trap - EXIT
echo "$name" >>"$here/releases.txt"
echo "frozen: $release"
