#!/usr/bin/env bash
# Builds the client's jar, POM, sources and Javadoc into a folder: package.sh OUTDIR.
set -euo pipefail
here="$(cd "$(dirname "$0")" && pwd)"
mkdir -p "${1:?usage: package.sh OUTDIR}"
out="$(cd "$1" && pwd)"
work="$(cd "$here/../.." && pwd)/.build/clients/java/package"
# The same sources make the same archives.
date=$(date -u +%FT%TZ -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}")
# Short runs are cheapest without the optimizing compiler.
light=-XX:TieredStopAtLevel=1
. "$here/libraries.sh"
cd "$here"

rm -rf "$work" "$out"/nexadb-client-*
mkdir -p "$work"
offline=()
if [ "$origin" = debian ]; then
    for plugin in compiler jar resources; do
        [ -d "/usr/share/maven-repo/org/apache/maven/plugins/maven-$plugin-plugin" ] ||
            missing+=" libmaven-$plugin-plugin-java"
    done
    # The compiler plugin's libraries import this POM, but their packages do not depend on it.
    [ -d /usr/share/maven-repo/org/junit/junit-bom ] || missing+=" junit5"
    command -v mvn >/dev/null || missing+=" maven"
    [ -z "${missing:-}" ] || { echo "these Debian packages are missing:$missing" >&2; exit 1; }
    # Maven writes to its local repository, so it gets a tree of links.
    cp -rs /usr/share/maven-repo "$work/repository"
    offline=(--offline -Pdebian "-Dmaven.repo.local=$work/repository")
fi
MAVEN_OPTS="$light ${MAVEN_OPTS:-}" mvn --batch-mode --quiet "${offline[@]}" \
    -Dnexadb.target="$work/target" -Dproject.build.outputTimestamp="$date" compile jar:jar
name=$(basename "$work"/target/nexadb-client-*.jar .jar)
javadoc "-J$light" -quiet -notimestamp -encoding UTF-8 -Xdoclint:none \
    -cp "$libraries" -sourcepath src/main/java -subpackages io.nexadb -d "$work/api"

cp "$work/target/$name.jar" "$out"
cp pom.xml "$out/$name.pom"
jar --create --date "$date" --file "$out/$name-sources.jar" LICENSE -C src/main/java .
jar --create --date "$date" --file "$out/$name-javadoc.jar" -C "$work/api" .
