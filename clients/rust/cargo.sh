#!/usr/bin/env bash
# Runs cargo with libraries from crates.io, or with Debian's copies (librust-*-dev) if
# NEXA_OFFLINE=1 or the download fails.
#
#   cargo.sh CRATE_FOLDER COMMAND [ARGUMENT...]
#
# Cargo writes Cargo.lock beside the manifest, and a library's checkout has none. So it runs in a
# folder of links to the crate's files, under .build/clients/rust. Each origin has its own, because
# their versions and checksums differ.
set -euo pipefail
root="$(cd "$(dirname "$0")/../.." && pwd)"
build="$root/.build/clients/rust"

link() {
    local folder="$build/$origin/${1#"$root"/}" name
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
export CARGO_TARGET_DIR="$build/target"
# One cheap debug profile for all crates, so that they share the compiled libraries.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_{DEBUG=0,DEBUG_ASSERTIONS=false,OVERFLOW_CHECKS=true}
export CARGO_PROFILE_DEV_{,BUILD_OVERRIDE_}CODEGEN_UNITS=1

reason="NEXA_OFFLINE=1" errors=""
if [ "${NEXA_OFFLINE:-}" != 1 ]; then
    origin=registry
    link "$root/clients/rust"
    link "$crate"
    # With a lock file and its crates in the cache, this needs no network.
    if errors=$(CARGO_NET_RETRY=0 CARGO_RESOLVER_INCOMPATIBLE_RUST_VERSIONS=fallback \
        timeout 60 cargo fetch --quiet --target "$(rustc --print host-tuple)" 2>&1); then
        echo "Rust libraries: from the registry" >&2
        exec cargo "$@"
    fi
    reason="the download failed"
fi

debian=/usr/share/cargo/registry missing=""
for name in bytes chrono futures-core getrandom log openssl rmp-serde \
    serde_{derive,json,path_to_error} time tokio{,-macros,-openssl} uuid; do
    compgen -G "$debian/$name-[0-9]*" >/dev/null || missing+=" librust-${name//_/-}-dev"
done
if [ -n "$missing" ]; then
    printf '%s\n' ${errors:+"$errors"} \
        "Rust libraries: $reason, and these Debian packages are missing:$missing" >&2
    exit 1
fi
echo "Rust libraries: from Debian's packages ($reason)" >&2
origin=debian
link "$root/clients/rust"
link "$crate"
exec cargo --offline --config 'source.crates-io.replace-with="debian"' \
    --config "source.debian.directory=\"$debian\"" "$@"
