# Sourced by the scripts of the Go client. Keeps the caches of `go` in .build/clients/go, and sets
# $root, $client and $build.
client="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
root="$(cd "$client/../.." && pwd)"
build="${NEXA_GO_BUILD:-$root/.build/clients/go}"
export GOCACHE="$build/cache" GOPATH="$build/path" GOTOOLCHAIN=local GOWORK=off

give_up() {
    printf '%s\n' "$@" >&2
    echo "0 passed, 1 failed"
    exit 1
}

command -v go >/dev/null || give_up "Go 1.19 or newer is missing (Debian: golang-go)"

# use_module DIRECTORY: changes to a module, and replaces its go.mod by the copy $manifest, so that
# no path of this machine enters the checkout. The libraries come from the module proxy, verified by
# the client's go.sum, or from Debian's packages if NEXA_OFFLINE=1 or the download fails.
use_module() {
    local modules=(github.com/vmihailenco/{msgpack/v5,tagparser/v2}) module
    local reason="NEXA_OFFLINE=1" output=""
    manifest="$build/$(basename "$(dirname "$1")").mod"
    mkdir -p "$build"
    cd "$1"
    cp go.mod "$manifest"
    cp "$client/go.sum" "${manifest%.mod}.sum"
    export GOFLAGS="-modfile=$manifest -mod=mod -modcacherw -buildvcs=false"
    if [ "${NEXA_OFFLINE:-}" != 1 ]; then
        if output=$(timeout 60 go mod download "${modules[@]}" 2>&1); then
            echo "Go libraries: from the module proxy" >&2
            return
        fi
        reason="the download failed"
    fi
    export GOPROXY=off
    for module in "${modules[@]}"; do
        [ -d "/usr/share/gocode/src/$module" ] || give_up ${output:+"$output"} \
            "Go libraries: $reason, and Debian's golang-github-vmihailenco-msgpack.v5-dev is missing"
        go mod edit -replace "$module=/usr/share/gocode/src/$module"
    done
    echo "Go libraries: from Debian's packages ($reason)" >&2
}
