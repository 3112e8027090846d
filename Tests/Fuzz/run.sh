#!/usr/bin/env bash
# Builds fuzz targets and runs each for SECONDS (default 60):
#     Tests/Fuzz/run.sh [SECONDS] [TARGET...]
#
# C targets are Tests/Fuzz/fuzz_*.c, linked with the whole C core. Swift targets are
# Tests/Fuzz/*Fuzz.swift, linked with the parts of modules that are listed below. One that has a
# `@testable import` is linked with whole modules instead (whole.sh). Those take minutes to build,
# so a run of less than 10 seconds leaves it out unless it is named.
#
# All run under AddressSanitizer, the C code under UndefinedBehaviorSanitizer as well. Seeds are in
# Tests/Fuzz/corpus/TARGET; what a run finds on top is kept in .fuzz/corpus, inputs that fail in
# .fuzz/findings. Exit status 1 on a finding.
set -euo pipefail
cd "$(dirname "$0")/../.."
seconds=${1:-60}
shift || true
out=.fuzz
# For a short run, optimizing the Swift code takes longer than all the fuzzing.
if [ "$seconds" -lt 10 ]; then level=-Onone; else level=-O; fi
bin=$out/bin$level obj=$out/obj$level
mkdir -p $bin $obj $out/findings $out/logs

swiftc=$(command -v swiftc)
clang=$(dirname "$(readlink -f "$swiftc")")/clang
[ -x "$clang" ] || clang=clang
libraries="$(pkg-config --cflags --libs liblz4 libargon2) -lre2 -labsl_time -labsl_time_zone -labsl_int128 -lstdc++ -lstemmer -lutf8proc -lbidgcc000"
c_flags="-gline-tables-only -O1 -std=gnu17 -DDEBUG -D_GNU_SOURCE -ICSupport/include -ICSupport/wire/include -ICSupport/text/include -ICSupport/decimal/include -ICSupport/postings/include -fsanitize=address,undefined -fno-sanitize-recover=undefined"
language_flags="-gline-tables-only -swift-version 6 -parse-as-library -package-name nexadb -sanitize=fuzzer,address -enable-experimental-feature Lifetimes
    -enable-upcoming-feature ExistentialAny -enable-upcoming-feature MemberImportVisibility
    -Xcc -ICSupport/include -Xcc -ICSupport/wire/include -Xcc -ICSupport/regex/include -Xcc -ICSupport/zones/include"
swift_flags="$language_flags $level -I $obj -Xcc -fmodule-map-file=$obj/module.modulemap"

# True when $1 is missing or older than one of the other arguments.
stale() {
    local product=$1
    shift
    [ ! -e "$product" ] || [ -n "$(find "$@" -newer "$product" -print -quit)" ]
}

if stale $obj/csupport.stamp CSupport/src CSupport/include CSupport/wire CSupport/regex CSupport/zones CSupport/text CSupport/decimal CSupport/postings Tests/Fuzz/run.sh; then
    echo "building the C core"
    rm -f $obj/c_*.o
    for source in CSupport/{src,wire,text,decimal,postings}/*.c; do
        $clang $c_flags -fsanitize=fuzzer-no-link -c "$source" -o "$obj/c_$(basename "$source" .c).o"
    done
    for source in CSupport/{regex,zones}/*.cc; do
        $clang -g -O1 -std=c++17 "-I${source%/*}/include" -fsanitize=address -fsanitize=fuzzer-no-link -c "$source" -o "$obj/c_$(basename "$source" .cc).o"
    done
    {
        printf 'module CWire {\n    header "%s/CSupport/wire/include/CWire.h"\n    export *\n}\n' "$PWD"
        printf 'module CSupport {\n    header "%s/CSupport/include/CSupport.h"\n    export *\n}\n' "$PWD"
        printf 'module CRegex {\n    header "%s/CSupport/regex/include/nexa_regex.h"\n    export *\n}\n' "$PWD"
        printf 'module CZones {\n    header "%s/CSupport/zones/include/nexa_zone.h"\n    export *\n}\n' "$PWD"
        printf 'module CText {\n    header "%s/CSupport/text/include/CText.h"\n    export *\n}\n' "$PWD"
        printf 'module CDecimal {\n    header "%s/CSupport/decimal/include/nexa_decimal.h"\n    export *\n}\n' "$PWD"
    } >$obj/module.modulemap
    touch $obj/csupport.stamp
fi

# module NAME PATH...: builds the module from only these files and folders of it, which keeps the
# instrumented build short. It is rebuilt when the module before it is.
module() {
    local name=$1 sources
    shift
    sources=$(find "${@/#/$(echo Sources/*/"$name")/}" -name '*.swift')
    if stale "$obj/$name.o" $sources "$previous"; then
        echo "building $name"
        $swiftc $swift_flags -wmo -module-name "$name" -emit-module-path "$obj/$name.swiftmodule" \
            -emit-object $sources -o "$obj/$name.o"
        touch "$obj/$name.o" # The compiler leaves an unchanged object alone.
    fi
    previous=$obj/$name.o
}

build_parts() {
    module NexaSystem Basics FileSystem/{FileSystem,IOErrorLog}.swift
    module NexaWAL Format/{EpochStartRecord,LogFileHeader,LogNote,LogRecord,LogRecordDecoder,ManifestFileName,RecordEncoding}.swift \
        Recovery/DurableEvidence.swift Writer/LogOptions.swift
    module NexaManifest {VersionEdit,VersionEdit+Coding,FieldCoding,ManifestState}.swift
    module NexaStorage Exports.swift Replication/{ReplicatedRecord,LogPoint,ContentHash}.swift Commit/BatchPayload.swift \
        Snapshot/CheckpointManifest.swift Version/StoreLayout.swift
    module NexaWire .
    module NexaText .
    module NexaGeometry .
    module NexaDocumentModel .
    module NexaDocuments Changes/{ChangePosition,ConsumerScope,ResumeToken,StreamPosition}.swift
    module NexaReplicationOptions .
    module NexaReplication Exports.swift Messages Position/{EpochHistory,EpochLimit}.swift Serving/ReplicationSlot.swift \
        Basics/{NodeID,ClusterConfiguration,RetryTimer}.swift Gossip/NodeDirectory.swift
}

source Tests/Fuzz/whole.sh

targets=()
for source in Tests/Fuzz/fuzz_*.c Tests/Fuzz/*Fuzz.swift; do
    [ -e "$source" ] || continue
    name=$(basename "${source%.*}")
    if [ $# -gt 0 ] && [[ " $* " != *" $name "* ]]; then continue; fi
    if is_whole "$source"; then
        if [ $# -eq 0 ] && [ "$seconds" -lt 10 ]; then continue; fi
        targets+=("$name")
        build_whole_target "$source" "$bin/$name"
        continue
    fi
    targets+=("$name")
    previous=$obj/csupport.stamp
    [[ $source == *.c ]] || build_parts
    stale "$bin/$name" "$source" Tests/Kernels/comparison.h "$previous" || continue
    echo "building $name"
    case $source in
    *.c) $clang $c_flags -fuse-ld=lld -fsanitize=fuzzer "$source" $obj/c_*.o $libraries -lm -lpthread -o "$bin/$name" ;;
    *) $swiftc $swift_flags -use-ld=lld -module-name "$name" "$source" $obj/Nexa*.o $obj/c_*.o \
        $libraries -o "$bin/$name" ;;
    esac
done

# Without this, Swift's own handler takes the trap and libFuzzer writes no failing input.
export SWIFT_BACKTRACE=enable=no
# ASan keeps every distinct allocation stack, and in Swift code it sees nearly one new stack per
# input, which reaches the RSS limit within minutes. Run a target on a finding to get the stacks.
export ASAN_OPTIONS=detect_leaks=0:malloc_context_size=0
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
failed=0
for name in "${targets[@]}"; do
    mkdir -p "$out/corpus/$name" "Tests/Fuzz/corpus/$name"
    status=0 options=()
    if is_whole "Tests/Fuzz/$name.swift"; then
        export FUZZ_WORDS=$whole/$name.dict
        dictionary "Tests/Fuzz/$name.swift" >"$FUZZ_WORDS"
        options=(-dict="$FUZZ_WORDS")
    fi
    TMPDIR=$scratch "$bin/$name" "${options[@]}" -max_total_time="$seconds" -timeout=5 \
        -malloc_limit_mb=64 -rss_limit_mb=1024 -max_len=4096 -print_final_stats=1 \
        -artifact_prefix="$out/findings/$name-" "$out/corpus/$name" "Tests/Fuzz/corpus/$name" >"$out/logs/$name.log" 2>&1 || status=$?
    runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$out/logs/$name.log")
    if [ $status -ne 0 ]; then
        failed=$((failed + 1))
        echo "$name: FINDING (status $status), log in $out/logs/$name.log"
        grep -aE 'ERROR|Fatal error|runtime error|SUMMARY|Test unit written' "$out/logs/$name.log" | head -5 || true
    else
        coverage=$(grep -aoE 'cov: [0-9]+' "$out/logs/$name.log" | tail -1)
        echo "$name: $runs runs in $seconds s, ${coverage:-cov: ?}, no finding"
    fi
done
echo "$((${#targets[@]} - failed)) passed, $failed failed"
[ $failed -eq 0 ]
