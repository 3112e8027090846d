#!/usr/bin/env bash
# build_program.sh PROGRAM CLIENTS: compiles a Go or Rust program into CLIENTS/program, with the
# client that install_clients.sh put there. The compilers' caches are those of the clients' tests,
# which Go and Cargo lock; no other file is shared.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
program=$1 clients=$2
# Cargo names the executable after the package, so each pair of program and client has its own.
name=released-$(basename "$(dirname "$(dirname "$program")")")-$(basename "$clients")
app=$clients/$name-${program##*.}
mkdir -p "$app/src"

if [[ $program == *.go ]]; then
  cp "$program" "$app/main.go"
  sed '/^module /c module program' "$clients/go/go.mod" >"$app/go.mod"
  . "$root/clients/go/env.sh"
  go mod edit -require nexadb.example/nexadb@v1.0.0 -replace nexadb.example/nexadb=../go "$app/go.mod"
  build=$app use_module "$app"
  go build -ldflags=-w -o "$clients/program" .
else
  cp -p "$program" "$app/src/main.rs"
  # With the dependencies of the client's tests, the libraries have the features that they were
  # compiled with for those.
  cat >"$app/Cargo.toml" <<END
[package]
name = "$name"
edition = "2021"

[dependencies]
nexadb = { path = "$clients/rust" }
serde = { version = "1", features = ["derive"] }
serde_json = "1"
tokio = { version = "1", features = ["rt-multi-thread"] }
END
  "$root/clients/rust/cargo.sh" "$app" build --quiet
  cp "$root/.build/clients/rust/target/debug/$name" "$clients/program"
fi
