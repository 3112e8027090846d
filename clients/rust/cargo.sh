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

# An older cargo fails with an error about an option or the manifest, which hides the cause.
for tool in cargo rustc; do
    version="$("$tool" --version 2>/dev/null | cut -d ' ' -f 2)" || true
    if [ "$(printf '%s\n' 1.87 "$version" | sort -V | head -n 1)" != 1.87 ]; then
        echo "Rust 1.87 or newer is needed, but $tool is ${version:-missing}." \
            "On Debian 12, install rustc-web, cargo-web, rust-web-clippy and rustfmt-web." >&2
        exit 1
    fi
done
crate="$(cd "$1" && pwd)"
shift
link "$root/clients/rust"
link "$crate"
export CARGO_TARGET_DIR="$build/target"
# One cheap debug profile for all crates, so that they share the compiled libraries.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_{DEBUG=0,DEBUG_ASSERTIONS=false,OVERFLOW_CHECKS=true}
export CARGO_PROFILE_DEV_{,BUILD_OVERRIDE_}CODEGEN_UNITS=1
exec cargo --offline \
    --config 'source.crates-io.replace-with="debian"' \
    --config 'source.debian.directory="/usr/share/cargo/registry"' "$@"
