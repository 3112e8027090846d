#!/usr/bin/env bash
# Builds the test program for ingest channels (clients/conformance/README.md), and prints its command.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
out="$(cd "$here/../.." && pwd)/.build/clients/java/channel-program"
. "$here/libraries.sh"
cd "$here"
mapfile -t sources < <(find src/main/java src/test/java/io/nexadb/ChannelProgram.java -name '*.java' | sort)
inputs=$(cat "${sources[@]}" - <<<"$libraries" | sha256sum)
if [ "$inputs" != "$(cat "$out/built" 2>/dev/null)" ]; then
    javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 17 -encoding UTF-8 -proc:none -cp "$libraries" \
        -d "$out" "${sources[@]}" >&2
    echo "$inputs" >"$out/built"
fi
echo "$(command -v java) -XX:+UseSerialGC -XX:-UsePerfData -Xmx256m -cp $libraries:$out io.nexadb.ChannelProgram"
