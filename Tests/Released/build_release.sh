#!/usr/bin/env bash
# build_release.sh COMMIT: builds the node of a release with that release's own `make build`, and
# prints the binary's path. Binaries are cached in NEXA_RELEASES_FOLDER (default .build-releases).
# An interrupted build resumes; a complete one keeps only the binary.
set -euo pipefail
cd "$(dirname "$0")/../.."
release=${1:?use: build_release.sh COMMIT}
commit=$(git rev-parse --quiet --verify --short=12 "$release^{commit}") ||
    { echo "this clone has no commit $release; if it is shallow: git fetch --unshallow" >&2; exit 1; }
folder=$(realpath -m "${NEXA_RELEASES_FOLDER:-.build-releases}/$commit")
mkdir -p "$folder"
exec 9<"$folder" && flock 9

if [ ! -x "$folder/nexadb" ]; then
    if [ ! -d "$folder/source" ]; then
        mkdir -p "$folder/partial"
        git archive "$commit" | tar --extract --directory "$folder/partial"
        mv "$folder/partial" "$folder/source"
    fi
    # This checkout's build options do not apply. Without NEXA_COMMIT, `nexadb --version` would
    # report the commit of the enclosing checkout.
    unset MAKEFLAGS "${!NEXA_@}"
    NEXA_COMMIT=$commit make --directory "$folder/source" build >&2
    mv "$folder/source/.build/release/nexadb" "$folder/nexadb"
    rm -rf "$folder/source"
fi
echo "$folder/nexadb"
