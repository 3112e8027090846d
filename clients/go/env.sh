# Sourced by the scripts of the Go client. Makes `go` build offline from Debian's copies of the
# libraries, with its caches in .build/clients/go. Sets $root, $client and $build.
client="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
root="$(cd "$client/../.." && pwd)"
build="${NEXA_GO_BUILD:-$root/.build/clients/go}"
libraries=/usr/share/gocode/src/github.com/vmihailenco

if ! command -v go >/dev/null || [ ! -d "$libraries/msgpack/v5" ]; then
    echo "the Go client needs: apt-get install golang-go golang-github-vmihailenco-msgpack.v5-dev" >&2
    echo "0 passed, 1 failed"
    exit 1
fi
export GOCACHE="$build/cache" GOPATH="$build/path" GOPROXY=off GOTOOLCHAIN=local GOWORK=off

# use_module DIRECTORY: changes to a module, and replaces its go.mod by $manifest, which names the libraries.
use_module() {
    manifest="$build/$(basename "$(dirname "$1")").mod"
    mkdir -p "$build"
    cd "$1"
    cp go.mod "$manifest"
    GOFLAGS= go mod edit -replace "github.com/vmihailenco/msgpack/v5=$libraries/msgpack/v5" \
        -replace "github.com/vmihailenco/tagparser/v2=$libraries/tagparser/v2" "$manifest"
    export GOFLAGS="-modfile=$manifest -buildvcs=false"
}
