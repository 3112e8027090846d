#!/usr/bin/env bash
# run_program.sh SOURCE [ARGUMENT...]: compiles a Go, Java or Rust program with the checkout's client,
# and runs it. The compilers' caches are those of the clients' tests, which Go and Cargo lock.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
source=$1 folder=$(dirname "$1")
shift

case $source in
*.go)
    sed '/^module /c module program' "$root/clients/go/go.mod" >"$folder/go.mod"
    . "$root/clients/go/env.sh"
    go mod edit -require nexadb.example/nexadb@v1.0.0 -replace "nexadb.example/nexadb=$client" "$folder/go.mod"
    build=$folder use_module "$folder"
    exec go run -ldflags=-w "$source" "$@"
    ;;
*.java)
    . "$root/clients/java/libraries.sh"
    find "$root/clients/java/src/main" -name '*.java' -print0 |
        xargs -0 javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -proc:none -cp "$libraries" -d "$folder/classes"
    exec java -XX:TieredStopAtLevel=1 -cp "$libraries:$folder/classes" "$source" "$@"
    ;;
*.rs)
    # A fixed folder, so that Cargo keeps its lock file. Concurrent runs take turns.
    crate=$root/.build/released/rust
    mkdir -p "$crate/src"
    exec 9<"$crate" && flock 9
    cp "$source" "$crate/src/main.rs"
    # With the dependencies of the client's tests, the libraries have the features that they were
    # compiled with for those.
    cat >"$crate/Cargo.toml" <<END
[package]
name = "released-program"
edition = "2021"

[dependencies]
nexadb = { path = "$root/clients/rust" }
serde = { version = "1", features = ["derive"] }
serde_json = "1"
tokio = { version = "1", features = ["macros", "rt-multi-thread"] }
END
    "$root/clients/rust/cargo.sh" "$crate" run --quiet -- "$@"
    ;;
*) echo "run_program.sh: $source is not Go, Java or Rust" >&2; exit 2 ;;
esac
