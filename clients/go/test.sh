#!/usr/bin/env bash
# Checks and tests the Go client. `test.sh build` does only what needs no node.
# NEXA_SOAK=1 adds the race detector, staticcheck and longer runs. Ends with `N passed, N failed`.
set -euo pipefail
. "$(dirname "$0")/env.sh"
use_module "$client"
export NEXADB_BIN="${NEXADB_BIN:-$root/.build/release/nexadb}" NEXA_GO_TOUR="$build/tour"
export NEXA_GO_ECOSYSTEM="$build/ecosystem"
passed=0
failed=0

# step NAME COMMAND...: counts a command, and shows its output if it fails.
step() {
    if "${@:2}" >"$build/output" 2>&1; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAIL $1"
        tail -n 60 "$build/output"
    fi
}

is_formatted() {
    local changes
    changes=$(gofmt -d . ../bench/go "$build/tour.go") && [ -z "$changes" ] || { echo "$changes"; return 1; }
}

# Every exported function and type has a comment that starts with its name.
is_documented() {
    go doc -all . >/dev/null && awk '
        match($0, /^(func (\([a-z]+ \*?[A-Z][^)]*\) )?|type )[A-Z][A-Za-z0-9]*/) {
            name = substr($0, 1, RLENGTH); sub(/.* /, "", name)
            if (first !~ "^// (An? )?" name " ") { print FILENAME ":" FNR ": " name " lacks a doc comment"; missing = 1 }
        }
        { first = !/^\/\// ? "" : first == "" ? $0 : first }
        END { exit missing }' $(ls ./*.go internal/*/*.go | grep -v _test.go)
}

# staticcheck cannot use -modfile, so it gets a copy of the module. Debian names it go-staticcheck.
passes_staticcheck() (
    rm -rf "$build/copy"
    cp -r "$client" "$build/copy"
    cp "$manifest" "$build/copy/go.mod"
    cd "$build/copy"
    GOFLAGS="-mod=mod -modcacherw -buildvcs=false" XDG_CACHE_HOME="$build" "$(command -v staticcheck || echo go-staticcheck)" ./...
)

# The module must not require MongoDB's driver, so these tests use Debian's packages through GOPATH:
# golang-mongodb-mongo-driver-dev and golang-github-google-uuid-dev.
build_ecosystem_tests() {
    mkdir -p "$build/gopath/src/nexadb.example"
    ln -sfn "$client" "$build/gopath/src/nexadb.example/nexadb"
    GO111MODULE=off GOFLAGS="" GOPATH="$build/gopath:/usr/share/gocode" \
        go test -c -ldflags=-w -o "$NEXA_GO_ECOSYSTEM" testdata/ecosystem/ecosystem_test.go
}

awk '/^```/ && inside { exit } inside; /^```go$/ { inside = 1 }' README.md >"$build/tour.go"
race=()
if [ "${NEXA_SOAK:-}" = 1 ]; then
    race=(-race)
    step staticcheck passes_staticcheck
fi
step gofmt is_formatted
step documentation is_documented
step "go vet" go vet ./...
step "the test binary" go test -c -vet=off -ldflags=-w "${race[@]}" -o "$build/tests" .
step "the tests with MongoDB's driver" build_ecosystem_tests
step "the tour of the README" go build -ldflags=-w -o "$build/tour" "$build/tour.go"

if [ "${1:-}" != build ] && [ "$failed" -eq 0 ]; then
    status=0
    "$build/tests" -test.v -test.parallel 8 -test.timeout 30m >"$build/output" 2>&1 || status=$?
    passed=$((passed + $(grep -c -e '--- PASS' "$build/output" || true)))
    failed=$(grep -c -e '--- FAIL' -e '--- SKIP' "$build/output" || true)
    if [ "$status" -ne 0 ] || [ "$failed" -gt 0 ]; then
        grep -v -E '^ *(=== (RUN|PAUSE)|--- PASS)' "$build/output" | grep -v -E '^=== (CONT|NAME) +TestHostile' | tail -n 150
        [ "$failed" -gt 0 ] || failed=1
    fi
fi
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
