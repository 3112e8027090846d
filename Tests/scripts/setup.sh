#!/usr/bin/env bash
# Installs what the build needs and this machine lacks, and what something else needs besides: "test" (the tests), "cluster" (a cluster on this
# machine), "package" (packages of all kinds), "debian" (Debian packages, checked), "package-test" (machines on which packages are installed),
# "arm" (C programs for 64-bit ARM, and an emulator for them), "browser" (the console's tests), "lint" (its type check),
# "clients" (toolchains and libraries for Go, Java and Rust).
# Does nothing when all is there.
set -euo pipefail
want=${1:-build}

swift=${SWIFT:-swift}
needed=6.3
version=$("$swift" --version 2>&1 | sed -n 's/.*Swift version \([0-9][0-9.]*\).*/\1/p' || true)
if ! printf '%s\n' "$needed" "$version" | sort --version-sort --check=quiet; then
    if ! command -v "$swift" >/dev/null; then
        problem="\`$swift\` is not on PATH"
    elif [ -z "$version" ]; then
        problem="\`$swift --version\` does not report a Swift version"
    else
        problem="$(command -v "$swift") is Swift $version"
    fi
    cat >&2 <<END
NexaDB needs Swift $needed or newer, but $problem.
Install it with swiftly, the Swift project's toolchain manager, then run make again:

  curl -O https://download.swift.org/swiftly/linux/swiftly-$(uname -m).tar.gz
  tar -xzf swiftly-$(uname -m).tar.gz && ./swiftly init --skip-install
  . ~/.local/share/swiftly/env.sh && swiftly install --use $needed

Tarballs and container images: https://www.swift.org/install/linux/
END
    exit 1
fi

packages=()
unless_installed() {
    local name
    for name; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null)" = installed ] || packages+=("$name")
    done
}
command -v pkg-config >/dev/null || packages+=(pkg-config)
pkg-config --exists liblz4 2>/dev/null || packages+=(liblz4-dev)
pkg-config --exists libxxhash 2>/dev/null || packages+=(libxxhash-dev)
pkg-config --exists libargon2 2>/dev/null || packages+=(libargon2-dev)
pkg-config --atleast-version=2.2 liburing 2>/dev/null || packages+=(liburing-dev)
pkg-config --exists re2 2>/dev/null || packages+=(libre2-dev)
pkg-config --atleast-version=3 openssl 2>/dev/null || packages+=(libssl-dev)
pkg-config --exists zlib 2>/dev/null || packages+=(zlib1g-dev)
pkg-config --exists libzstd 2>/dev/null || packages+=(libzstd-dev)
pkg-config --exists minizip 2>/dev/null || packages+=(libminizip-dev)
pkg-config --exists expat 2>/dev/null || packages+=(libexpat1-dev)
pkg-config --exists libbson-1.0 2>/dev/null || packages+=(libbson-dev)
pkg-config --exists libutf8proc 2>/dev/null || packages+=(libutf8proc-dev)
[ -e /usr/include/libstemmer.h ] || packages+=(libstemmer-dev)
[ -e /usr/include/bid_functions.h ] || packages+=(libintelrdfpmath-dev)
# Loaded at run time by `nexadb shell` at a terminal, for arrow keys and history.
PATH=$PATH:/sbin ldconfig -p | grep -q libedit.so.2 || packages+=(libedit2)
# Loaded at run time for S3 repositories.
PATH=$PATH:/sbin ldconfig -p | grep libcurl.so.4 >/dev/null || packages+=(libcurl4)
# For the compilers only: see release.sh.
PATH=$PATH:/sbin ldconfig -p | grep libjemalloc.so.2 >/dev/null || packages+=(libjemalloc2)
if [ "$want" = test ] || [ "$want" = package ]; then
    python3 -c 'import venv, ensurepip' 2>/dev/null || packages+=(python3-venv)
fi
if [ "$want" = test ]; then
    command -v strace >/dev/null || packages+=(strace)
    command -v zstd >/dev/null || packages+=(zstd)
    command -v openssl >/dev/null || packages+=(openssl)
    [ -e /usr/share/zoneinfo/Europe/Berlin ] || packages+=(tzdata)
fi
if [ "$want" = cluster ]; then
    command -v haproxy >/dev/null || [ -x /usr/sbin/haproxy ] || packages+=(haproxy)
fi
if [ "$want" = package ] || [ "$want" = debian ] || [ "$want" = test ]; then
    command -v dh >/dev/null || packages+=(debhelper)
    dpkg-query -W build-essential >/dev/null 2>&1 || packages+=(build-essential)
fi
if [ "$want" = package ]; then
    command -v mmdebstrap >/dev/null || packages+=(mmdebstrap)
    command -v buildah >/dev/null || packages+=(buildah)
    command -v npm >/dev/null || packages+=(npm)
fi
if [ "$want" = debian ] || [ "$want" = package-test ] || [ "$want" = test ]; then
    command -v lintian >/dev/null || packages+=(lintian)
fi
if [ "$want" = package-test ]; then
    command -v systemd-nspawn >/dev/null || packages+=(systemd-container)
fi
if [ "$want" = package-test ] || [ "$want" = lint ] || [ "$want" = test ]; then
    command -v tsc >/dev/null || packages+=(node-typescript)
fi
if [ "$want" = browser ] || [ "$want" = test ]; then
    command -v chromium >/dev/null || packages+=(chromium)
fi
if [ "$want" = arm ]; then
    command -v qemu-aarch64 >/dev/null || packages+=(qemu-user)
    command -v aarch64-linux-gnu-gcc >/dev/null || packages+=(gcc-aarch64-linux-gnu)
    [ -e /usr/aarch64-linux-gnu/lib/libc.a ] || packages+=(libc6-dev-arm64-cross)
fi
# The clients for Go, Java and Rust build offline, from Debian's copies of their libraries.
if [ "$want" = clients ] || [ "$want" = package ] || [ "$want" = test ]; then
    command -v go >/dev/null || packages+=(golang-go)
    command -v javac >/dev/null || packages+=(openjdk-17-jdk-headless)
    command -v cargo >/dev/null || packages+=(cargo-web rustc-web rust-web-clippy rustfmt-web)
    unless_installed golang-github-vmihailenco-msgpack.v5-dev checkstyle junit4 lib{lz4,msgpack}-java \
        librust-{bytes,futures-core,getrandom,log,openssl,rmp-serde,serde-derive,serde-json}-dev \
        librust-{serde-path-to-error,tokio,tokio-macros,tokio-openssl}-dev
fi
if [ "$want" = package ]; then
    command -v mvn >/dev/null || packages+=(maven)
    unless_installed libmaven-{install,resources}-plugin-java
fi
if [ "$want" = test ] && [ -n "${NEXA_SOAK:-}" ]; then unless_installed go-staticcheck; fi
[ ${#packages[@]} -eq 0 ] && exit 0

sudo=""
[ "$(id -u)" -eq 0 ] || sudo=sudo
echo "installing: ${packages[*]}"
$sudo apt-get update -qq
DEBIAN_FRONTEND=noninteractive $sudo apt-get install -y -qq "${packages[@]}" >/dev/null
