#!/usr/bin/env bash
# Runs cargo offline, with Debian's copies of the libraries (librust-*-dev) in place of crates.io.
#
#   cargo.sh CRATE_FOLDER COMMAND [ARGUMENT...]
#
# Cargo writes Cargo.lock beside the manifest, and Debian's versions and checksums do not belong in
# the checkout. So it runs in a folder of links to the crate's files, under .build/clients/rust.
set -euo pipefail
root="$(cd "$(dirname "$0")/../.." && pwd)"
build="$root/.build/clients/rust"

link() {
    local folder="$build/tree/${1#"$root"/}" name
    mkdir -p "$folder"
    for name in Cargo.toml LICENSE README.md rustfmt.toml src tests; do
        [ ! -e "$1/$name" ] || ln -sfn "$1/$name" "$folder/$name"
    done
    cd "$folder"
}

command -v cargo >/dev/null || { echo "cargo.sh: Rust 1.85 or newer is needed: run Tests/scripts/setup.sh" >&2; exit 1; }
crate="$(cd "$1" && pwd)"
shift
link "$root/clients/rust"
link "$crate"
export CARGO_TARGET_DIR="$build/target"
exec cargo --offline \
    --config 'source.crates-io.replace-with="debian"' \
    --config 'source.debian.directory="/usr/share/cargo/registry"' "$@"
