# Sourced by the scripts that build with the Java client. Sets $libraries to the class path of the
# client and its tests, and $origin to `maven` or `debian`. The libraries come from Maven's
# repositories, or from Debian's packages if NEXA_OFFLINE=1 or the download fails.
java_client="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"

# class_path POM: prints the class path of its dependencies, and Maven's errors on standard error.
# Starting Maven costs seconds, so the result is kept while the POM and the jars are there.
class_path() {
    local kept jars
    kept="$java_client/../../.build/clients/java/$(sha256sum <"$1" | cut -c 1-16).classpath"
    if ! { IFS=: read -ra jars <<<"$(<"$kept")" && [ -n "${jars[*]}" ] && ls "${jars[@]}"; } &>/dev/null; then
        MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" timeout 60 \
            mvn --batch-mode --quiet --update-snapshots --file "$1" "-Dmdep.outputFile=$kept.$$" \
            org.apache.maven.plugins:maven-dependency-plugin:3.5.0:build-classpath >&2 || return
        mv "$kept.$$" "$kept"
    fi
    cat "$kept"
}

choose_libraries() {
    local reason="NEXA_OFFLINE=1" errors missing=() pair
    command -v javac >/dev/null || {
        echo "JDK 17 or newer is missing (Debian: default-jdk-headless)" >&2
        return 1
    }
    if [ "${NEXA_OFFLINE:-}" = 1 ]; then :
    elif ! command -v mvn >/dev/null; then reason="mvn is missing"
    elif errors=$(class_path "$java_client/pom.xml" 2>&1 >/dev/null); then
        origin=maven libraries=$(class_path "$java_client/pom.xml")
        echo "Java libraries: from Maven's repositories" >&2
        return
    else reason="the download failed"
    fi
    origin=debian libraries=""
    for pair in msgpack-core:libmsgpack-java lz4-java:liblz4-java junit4:junit4 hamcrest:libhamcrest-java \
        jackson-core:libjackson2-core-java jackson-databind:libjackson2-databind-java \
        jackson-annotations:libjackson2-annotations-java mongo-java-driver:libmongodb-java; do
        libraries+="${libraries:+:}/usr/share/java/${pair%:*}.jar"
        [ -e "${libraries##*:}" ] || missing+=("${pair#*:}")
    done
    if [ ${#missing[@]} -gt 0 ]; then
        grep -m 1 ERROR <<<"${errors:-}" >&2 || true
        echo "Java libraries: $reason, and these Debian packages are missing: ${missing[*]}" >&2
        return 1
    fi
    echo "Java libraries: from Debian's packages ($reason)" >&2
}

choose_libraries
