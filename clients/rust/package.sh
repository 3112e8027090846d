#!/usr/bin/env bash
# Makes nexadb-VERSION.crate, the archive that `cargo publish` uploads, in the given folder.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
out=${1:?usage: package.sh FOLDER}
made="$here/../../.build/clients/rust/target/package"
rm -rf "$made"
# A lock file could name Debian's versions. Tests/packages builds the result, so cargo need not.
"$here/cargo.sh" "$here" package --quiet --allow-dirty --no-verify --no-metadata --exclude-lockfile
mkdir -p "$out"
rm -f "$out"/nexadb-*.crate
cp "$made"/nexadb-*.crate "$out"
