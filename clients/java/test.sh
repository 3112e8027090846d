#!/usr/bin/env bash
# Builds and tests the Java client and its YCSB binding.
# `test.sh build` does only what needs no node. Ends with `N passed, M failed`.
set -uo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
root="$(cd "$here/../.." && pwd)"
out="$root/.build/clients/java/test"
export NEXADB_BIN="${NEXADB_BIN:-$root/.build/release/nexadb}"
# Short runs are cheapest without the optimizing compiler and the parallel collectors.
light=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xshare:auto)
. "$here/libraries.sh" || { echo "0 passed, 1 failed"; exit 1; }
cd "$here"
mapfile -t sources < <(find src ycsb/src ../bench/java -name '*.java' | sort)
mkdir -p "$out"

passed=0 failed=0
step() {
    local name=$1
    shift
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)); echo "FAIL $name"; fi
}

finish() {
    echo "$passed passed, $failed failed"
    exit $((failed > 0))
}

passes_checkstyle() {
    local jars
    if [ "$origin" = maven ]; then
        jars=$(class_path tools/pom.xml) &&
            java "${light[@]}" -cp "$jars" com.puppycrawl.tools.checkstyle.Main "$@"
    elif command -v checkstyle >/dev/null; then
        JAVA_ARGS="${light[*]}" checkstyle "$@"
    else
        echo "Debian's package checkstyle is missing"
        return 1
    fi
}

inputs=$(cat "${sources[@]}" checkstyle.xml test.sh tools/blocking.py - <<<"$libraries" | sha256sum)
if [ "$inputs" = "$(cat "$out/built" 2>/dev/null)" ]; then
    passed=4
else
    rm -rf "$out/built" "$out/classes" "$out/api"
    step "blocking API" tools/blocking.py --check
    step "javac" javac "${light[@]/#/-J}" --release 17 -encoding UTF-8 -proc:none -Werror -Xlint:all,-path \
        -Xdoclint:all,-missing -cp "$libraries" -d "$out/classes" "${sources[@]}"
    step "checkstyle" passes_checkstyle -c checkstyle.xml "${sources[@]}"
    step "javadoc" javadoc "${light[@]/#/-J}" -quiet -encoding UTF-8 -Werror -Xdoclint:all,-missing \
        -cp "$libraries" -sourcepath src/main/java -subpackages io.nexadb -d "$out/api"
    [ "$failed" -gt 0 ] || echo "$inputs" >"$out/built"
fi
if [ "${1:-}" = build ] || [ "$failed" -gt 0 ]; then finish; fi

# Runs test classes in one JVM: suite NAME HEAP CLASS...
suite() {
    java "${light[@]}" "-Xmx$2" -XX:+ExitOnOutOfMemoryError -ea -cp "$libraries:$out/classes" \
        org.junit.runner.JUnitCore "${@:3}" >"$out/$1.log" 2>&1
}

# The suites mostly wait for timeouts and elections, so they run concurrently. The heap of the first
# enforces the memory limit of the hostile cases.
mapfile -t others < <(find src/test ycsb/src/test -name '*Test.java' ! -name 'HostileTest.*' ! -name 'ClusterTest.*' |
    sed 's,.*/java/,,; s,\.java$,,; s,/,.,g' | sort)
suite hostile 64m io.nexadb.HostileTest &
suite cluster 256m io.nexadb.ClusterTest &
suite others 256m "${others[@]}" &
wait

for log in "$out"/{hostile,cluster,others}.log; do
    if [[ "$(<"$log")" =~ OK\ \(([0-9]+)\ test ]]; then
        passed=$((passed + BASH_REMATCH[1]))
        continue
    fi
    grep -vE '^\s+at (org\.junit|java\.base)' "$log" | head -n 200
    if [[ "$(<"$log")" =~ Tests\ run:\ ([0-9]+),\ +Failures:\ ([0-9]+) ]]; then
        passed=$((passed + BASH_REMATCH[1] - BASH_REMATCH[2])) failed=$((failed + BASH_REMATCH[2]))
    else
        failed=$((failed + 1))
    fi
done
finish
