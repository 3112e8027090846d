#!/usr/bin/env bash
# Installs what the named groups need and this machine lacks: setup.sh [GROUP...], by default `build`.
# The groups are the functions group_* below.
#
# Debian packages come from one run of apt, in the foreground, where sudo can ask for a password.
# Without apt or root, the script lists them and fails if a required one is among them. Servers are
# unpacked into .build/servers instead, because installing their packages starts system services.
# Python packages go into virtual environments. A second run does nothing.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin:/sbin:$PWD/.build/servers/bin${SWIFT:+:$(dirname "$SWIFT")}

required=() optional=() servers=() environments=()
# need PACKAGE CHECK...: nothing works unless CHECK succeeds.
need() { "${@:2}" &>/dev/null || [[ " ${required[*]} " == *" $1 "* ]] || required+=("$1"); }
# want PACKAGE CHECK...: unless CHECK succeeds, some tests are skipped or a feature is missing.
want() { "${@:2}" &>/dev/null || [[ " ${optional[*]} " == *" $1 "* ]] || optional+=("$1"); }
# server PACKAGE CHECK...: as `want`, for a package that has a system service.
server() { "${@:2}" &>/dev/null || [[ " ${servers[*]} " == *" $1 "* ]] || servers+=("$1"); }
want_packages() { for name; do want "$name" is_installed "$name"; done; }
# environment DIRECTORY REQUIREMENTS
environment() {
    need python3 command -v python3
    need python3-venv python3 -c 'import importlib.util as u; assert u.find_spec("ensurepip")'
    environments+=("$1" "$2")
}

is_installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1")" = installed ]; }
has_library() { [[ $(ldconfig -p) == *"$1 "* ]]; }
has_header() { clang -x c++ -M - <<<"#include <$1>"; }
has_pgbench() { compgen -G '/usr/lib/postgresql/*/bin/pgbench' || command -v .build/servers/bin/pgbench; }

group_build() {
    check_swift
    need git command -v git
    want ca-certificates test -e /etc/ssl/certs/ca-certificates.crt -o -e /etc/pki/tls
    need g++ has_header cstddef
    need pkg-config command -v pkg-config
    need liblz4-dev pkg-config --exists liblz4
    need libxxhash-dev pkg-config --exists libxxhash
    need libargon2-dev pkg-config --exists libargon2
    need liburing-dev pkg-config --atleast-version=2.2 liburing
    need libre2-dev pkg-config --exists re2
    need libssl-dev pkg-config --atleast-version=3 openssl
    need zlib1g-dev pkg-config --exists zlib
    need libzstd-dev pkg-config --exists libzstd
    need libminizip-dev pkg-config --exists minizip
    need libexpat1-dev pkg-config --exists expat
    need libbson-dev pkg-config --exists libbson-1.0
    need libutf8proc-dev pkg-config --exists libutf8proc
    need libstemmer-dev has_header libstemmer.h
    need libintelrdfpmath-dev has_header bid_conf.h
    need libabsl-dev has_header absl/time/time.h
    # Loaded at run time: by the shell at a terminal, and for S3 repositories.
    need libedit-dev has_header histedit.h
    need libcurl4-openssl-dev has_header curl/curl.h
    # For the compilers only: see release.sh.
    want libjemalloc2 has_library libjemalloc.so.2
}

# `make test`.
group_test() {
    group_build
    need openssl command -v openssl
    need tzdata test -e /usr/share/zoneinfo/Europe/Berlin
    want strace command -v strace
    environment .venv-e2e Tests/e2e/requirements-core.txt
    group_python_client
}

group_launcher() { environment .venv-e2e Tests/e2e/requirements-core.txt; }

group_python_client() { environment .venv-clients-python clients/python/requirements-test.txt; }

# `make test-all`.
group_all() { for group in test lint browser released_manual spark odms langchain debian; do "group_$group"; done; }

group_e2e() {
    environment .venv-e2e Tests/e2e/requirements-core.txt
    environment .venv-e2e Tests/e2e/requirements.txt
    want strace command -v strace
    want iproute2 command -v ip
    want spin command -v spin
    want gcc command -v gcc
    want zstd command -v zstd
    want curl command -v curl
    want nodejs command -v node
    want systemd command -v systemd-analyze
    [ -z "${NEXA_SOAK:-}" ] || want linux-perf command -v perf
    server etcd-server command -v etcd
    server prometheus command -v promtool
    for group in cluster redis postgresql; do "group_$group"; done
}

group_cluster() { server haproxy command -v haproxy; }
group_redis() { server redis-server command -v redis-server; }
group_postgresql() { server postgresql has_pgbench; }

group_counts() {
    need valgrind command -v valgrind
    environment .venv-e2e Tests/e2e/requirements-core.txt
}

group_lint() {
    want node-typescript command -v tsc
    environment .venv-lint Tests/scripts/requirements-lint.txt
    group_python_client
    environment .venv-clients-python clients/python/requirements-lint.txt
}

group_browser() {
    group_e2e
    want chromium command -v chromium
}

# The tests of the Connect page run its Python code.
group_console() { for group in browser python_client; do "group_$group"; done; }

group_javascript() {
    want nodejs command -v node
    want npm command -v npm
    want node-typescript command -v tsc
    # For its copy of the package bson.
    want_packages node-mongodb
    environment .venv-clients-javascript clients/javascript/test/requirements.txt
    group_launcher
}

group_spark() {
    want openjdk-17-jdk-headless command -v javac
    environment .venv-clients-spark clients/python/requirements-spark.txt
}

group_odms() { environment .venv-clients-odms clients/python/requirements-odms.txt; }

group_langchain() { environment .venv-clients-langchain clients/python/requirements-langchain.txt; }

# The libraries serve where the clients' own registries cannot be reached.
group_clients() {
    group_javascript
    want golang-go command -v go
    want openjdk-17-jdk-headless command -v javac
    want maven command -v mvn
    command -v cargo >/dev/null || want_packages cargo-web rustc-web rust-web-clippy rustfmt-web
    want_packages golang-github-vmihailenco-msgpack.v5-dev checkstyle junit4 \
        lib{lz4,msgpack,hamcrest,jackson2-{core,databind,annotations}}-java \
        librust-{bytes,futures-core,getrandom,log,openssl,rmp-serde,serde-derive,serde-json}-dev \
        librust-{serde-path-to-error,tokio,tokio-macros,tokio-openssl}-dev
    # Libraries whose values the clients accept, for their tests.
    want_packages golang-{mongodb-mongo-driver,github-google-uuid}-dev libmongodb-java librust-{chrono,time,uuid}-dev
    [ -z "${NEXA_SOAK:-}" ] || want_packages go-staticcheck
}

group_released_manual() {
    for group in test clients; do "group_$group"; done
    want curl command -v curl
    environment .venv-e2e Tests/Released/requirements-manual.txt
}

group_round_trips() { for group in python_client clients browser; do "group_$group"; done; }

# The Debian package, and its checks.
group_debian() {
    want debhelper command -v dh
    want_packages build-essential
    want lintian command -v lintian
    environment .venv-e2e Tests/e2e/requirements-core.txt
    environment .venv-e2e Tests/packages/requirements.txt
}

group_package() {
    group_debian
    group_clients
    need mmdebstrap command -v mmdebstrap
    need buildah command -v buildah
    want_packages junit5 libmaven-{compiler,install,jar,resources}-plugin-java
}

# The machines on which packages are installed.
group_package_test() {
    group_package
    group_e2e
    need systemd-container command -v systemd-nspawn
    for name in podman runc iptables; do need "$name" command -v "$name"; done
    need containernetworking-plugins test -x /usr/lib/cni/bridge
}

# The image, and the container runtime of Tests/kubernetes.
group_kubernetes() {
    group_debian
    group_e2e
    for name in mmdebstrap buildah runc iptables conntrack; do need "$name" command -v "$name"; done
    need containernetworking-plugins test -x /usr/lib/cni/bridge
    server containerd command -v containerd
}

# C programs for 64-bit ARM, and an emulator for them.
group_arm() {
    need qemu-user command -v qemu-aarch64
    need gcc-aarch64-linux-gnu command -v aarch64-linux-gnu-gcc
    need libc6-dev-arm64-cross test -e /usr/aarch64-linux-gnu/lib/libc.a
}

check_swift() {
    local swift=${SWIFT:-swift} needed=6.3 version problem
    version=$("$swift" --version 2>&1 | sed -n 's/.*Swift version \([0-9][0-9.]*\).*/\1/p' || true)
    if printf '%s\n' "$needed" "$version" | sort --version-sort --check=quiet; then
        return
    elif ! command -v "$swift" >/dev/null; then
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
}

. Tests/scripts/install.sh
groups=("${@:-build}")
collect() {
    required=() optional=() servers=() environments=()
    for each in "${groups[@]//-/_}"; do
        declare -F "group_$each" >/dev/null || { echo "setup.sh: no group is named '$each'" >&2; exit 64; }
        "group_$each"
    done
}

# Concurrent runs take turns.
exec 9<Tests/scripts/setup.sh && flock 9
check_checkout
collect
if [ -n "${required[*]}${optional[*]}${servers[*]}" ]; then
    install_packages
    collect
    [ -z "${optional[*]}${servers[*]}" ] || echo "Optional and not installed: $(echo "${optional[@]}" "${servers[@]}")" >&2
    [ -z "${required[*]}" ] || { report_missing >&2; exit 1; }
fi
install_environments "${environments[@]}"
[[ ${environments[*]} != *Tests/e2e/requirements.txt* ]] || fetch_messagepack_vectors
