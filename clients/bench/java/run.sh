#!/usr/bin/env bash
# Measures the Java client's reads: run.sh ADDRESS SECONDS, or run.sh build.
# The node's collection `bench` must hold the keys k0 to k9999. Prints one line of JSON.
set -euo pipefail
root="$(cd "$(dirname "$0")/../../.." && pwd)"
out="$root/.build/clients/java/bench"
. "$root/clients/java/libraries.sh"
cd "$root/clients"

if [ ! -f "$out/ReadBench.class" ] || [ -n "$(find java/src/main bench/java -newer "$out/ReadBench.class")" ]; then
    rm -rf "$out"
    javac -encoding UTF-8 -cp "$libraries" -sourcepath java/src/main/java -d "$out" bench/java/ReadBench.java
fi
[ "${1:?usage: run.sh ADDRESS SECONDS}" = build ] || exec java -XX:+UseSerialGC -cp "$libraries:$out" ReadBench "$1" "$2"
