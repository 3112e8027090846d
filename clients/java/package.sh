#!/usr/bin/env bash
# Builds the client's jar, POM, sources and Javadoc into a folder: package.sh OUTDIR.
# Maven runs offline on Debian's repository.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
mkdir -p "${1:?usage: package.sh OUTDIR}"
out="$(cd "$1" && pwd)"
work="$(cd "$here/../.." && pwd)/.build/clients/java/package"
# The same sources make the same archives.
date=$(date -u +%FT%TZ -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}")
# Short runs are cheapest without the optimizing compiler.
light=-XX:TieredStopAtLevel=1
cd "$here"

rm -rf "$work" "$out"/nexadb-client-*
mkdir -p "$work"
# Maven writes to its local repository, so it gets a tree of links.
cp -rs /usr/share/maven-repo "$work/repository"
MAVEN_OPTS=$light mvn --offline --batch-mode --quiet -Dmaven.repo.local="$work/repository" \
    -Dnexadb.target="$work/target" -Dproject.build.outputTimestamp="$date" compile jar:jar
name=$(basename "$work"/target/nexadb-client-*.jar .jar)
javadoc "-J$light" -quiet -notimestamp -encoding UTF-8 -Xdoclint:none \
    -cp /usr/share/java/msgpack-core.jar:/usr/share/java/lz4-java.jar \
    -sourcepath src/main/java -subpackages io.nexadb -d "$work/api"

cp "$work/target/$name.jar" "$out"
cp pom.xml "$out/$name.pom"
jar --create --date "$date" --file "$out/$name-sources.jar" LICENSE -C src/main/java .
jar --create --date "$date" --file "$out/$name-javadoc.jar" -C "$work/api" .
