#!/usr/bin/env bash
# Checks and tests the Rust client; `test.sh build` does only what needs no node. Ends with
# `N passed, N failed`.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
root="$(cd "$here/../.." && pwd)"
build="$root/.build/clients/rust"
export NEXADB_BIN="${NEXADB_BIN:-$root/.build/release/nexadb}"

give_up() {
    echo "test.sh: $1" >&2
    echo "0 passed, 1 failed"
    exit 1
}

case "$*" in "" | build) ;; *) give_up "usage: test.sh [build]" ;; esac
origin="$("$here/cargo.sh" "$here" --version 2>&1 >/dev/null)" || give_up "$origin"
echo "$origin" >&2
# A download that failed is not tried again for each step.
[[ $origin != *Debian* ]] || export NEXA_OFFLINE=1
for tool in clippy-driver rustdoc rustfmt; do
    command -v "$tool" >/dev/null || give_up \
        "$tool is missing (rustup component add clippy rustfmt; Debian 12: rust-web-clippy, rustfmt-web)"
done
[ "$*" = build ] || [ -x "$NEXADB_BIN" ] || give_up "$NEXADB_BIN is missing: make build, or set NEXADB_BIN"
NEXADB_BIN="$(realpath -m "$NEXADB_BIN")"

# Everything is compiled once: Clippy is the compiler of this crate, and rustdoc reuses the libraries.
RUSTC_WORKSPACE_WRAPPER="$(command -v clippy-driver)"
export RUSTC_WORKSPACE_WRAPPER CLIPPY_ARGS=-Dwarnings
cargo() { "$here/cargo.sh" "$here" "$@"; }

passed=0
failed=0
output="$(mktemp)"
trap 'rm -f "$output"' EXIT

# Counts each test that the command reports, or else the command itself.
step() {
    local name=$1 status=0 counts
    shift
    "$@" >"$output" 2>&1 || status=$?
    counts=$(sed -n 's/^test result: .* \([0-9]*\) passed; \([0-9]*\) failed.*/\1 \2/p' "$output" | tail -n 1)
    counts=${counts:-$((status == 0)) 0}
    passed=$((passed + ${counts% *}))
    if [ "$status" -eq 0 ]; then
        echo "ok   $name"
    else
        failed=$((failed + (${counts#* } > 0 ? ${counts#* } : 1)))
        echo "FAIL $name"
        tail -n 200 "$output"
    fi
}

# `cargo doc` would check all dependencies a second time. Cargo passes the compiled ones to the
# rustdoc that runs the examples, so this wrapper uses them to write the pages first.
documentation() {
    cat >"$build/rustdoc" <<'WRAPPER'
#!/usr/bin/env bash
libraries=()
for ((index = 1; index < $#; index++)); do
    next=$((index + 1))
    case "${!index}" in --extern | -L | --cfg) libraries+=("${!index}" "${!next}") ;; esac
done
rustdoc src/lib.rs --crate-name nexadb --edition 2021 -D warnings -o "$CARGO_TARGET_DIR/doc" "${libraries[@]}" &&
    exec rustdoc "$@"
WRAPPER
    chmod +x "$build/rustdoc"
    RUSTDOC="$build/rustdoc" cargo test --doc
}

step "format" rustfmt --check --edition 2021 "$here/src/lib.rs" "$here/tests/client/main.rs" "$here/tests/programs/channel.rs" \
    "$root/clients/bench/rust/src/main.rs"
step "Clippy and the compiler, without warnings" cargo test --no-run
if [ "$*" = build ]; then
    step "documentation and its examples" documentation
    touch "$build/documented"
    [ "$failed" -eq 0 ] || rm "$build/documented"
else
    # The documentation is checked again only if it has changed since `test.sh build`.
    if [ ! -e "$build/documented" ] || [ -n "$(find "$here/src" "$here/Cargo.toml" -newer "$build/documented")" ]; then
        step "documentation and its examples" documentation
    fi
    # Most tests wait for a node, so they need more threads than cores.
    step "tests" cargo test --test client -- --test-threads 6
fi

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
