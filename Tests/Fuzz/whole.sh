# shellcheck shell=bash disable=SC2154
# Sourced by run.sh: builds a target from the whole modules that it imports, directly or not.
# They are never optimized, which would take longer than the fuzzing. Other people's packages are
# not what is tested, so their code comes from the release build, without instrumentation.
whole=$out/whole packages=.build/release
declare -A below # For each module that is up to date: itself and every module of ours under it.

is_whole() { grep -qs '^@testable import' "$1"; }
imports() { grep -rhoP --include='*.swift' '^((@\w+|public|package) )*import \K\w+' "$1" | sort -u; }

prepare_whole() {
    [ -z "${whole_flags:-}" ] || return 0
    # Only the Swift client uses Tracing, so a build that has it has all packages.
    [ -e $packages/Modules/Tracing.swiftmodule ] || Tests/scripts/release.sh build
    mkdir -p $whole
    whole_flags="$language_flags -Onone -wmo -enable-testing -enforce-exclusivity=unchecked
        -Xfrontend -disable-llvm-verify -Xfrontend -sil-verify-none -I $whole -I $packages/Modules
        $(pkg-config --cflags-only-I libbson-1.0 minizip)"
    local map
    for map in $packages/{C,NexaConsole}*.build/module.modulemap CSupport/system/*/module.modulemap \
        .build/checkouts/swift-{atomics,nio,numerics}/Sources/*/include/module.modulemap; do
        whole_flags+=" -Xcc -fmodule-map-file=$map"
    done
}

# build_imports PATH: builds the modules that the code at PATH imports and lists them in `needed`.
build_imports() {
    local name all=
    for name in $(imports "$1" | grep '^Nexa' | grep -v NexaConsole); do
        [ -n "${below[$name]:-}" ] || build_whole_module "$name"
        all+=" ${below[$name]}"
    done
    mapfile -t needed < <(xargs -rn1 <<<"$all" | sort -u)
}

# The compiler leaves an unchanged .swiftmodule alone, so a change to the body of a function
# rebuilds only its own module.
build_whole_module() {
    local name=$1 folder features=
    folder=$(echo Sources/*/"$name")
    build_imports "$folder"
    below[$name]="$whole/$name ${needed[*]}"
    stale "$whole/$name.o" "$folder" "${needed[@]/%/.swiftmodule}" CSupport/include CSupport/*/include || return 0
    echo "building all of $name"
    [[ $name != NexaClient && $name != NexaGateway ]] || features="-enable-upcoming-feature NonisolatedNonsendingByDefault"
    find "$folder" -name '*.swift' | sort | xargs "$swiftc" $whole_flags $features -module-name "$name" \
        -no-emit-module-separately-wmo -emit-module-path "$whole/$name.swiftmodule" -emit-object -o "$whole/$name.o"
    touch "$whole/$name.o"
}

# build_whole_target SOURCE PROGRAM
build_whole_target() {
    prepare_whole
    build_imports "$1"
    stale "$2" "$1" Tests/Fuzz/Support.swift "$obj/csupport.stamp" "${needed[@]/%/.o}" || return 0
    echo "building ${2##*/}"
    # The linker takes from an archive only what the instrumented objects leave undefined.
    rm -f $whole/packages.a
    find $packages/ -name '*.o' \( ! -ipath '*/nexa*.build/*' -o -path '*/NexaConsole.build/*' \) \
        ! -path '*Tests.build/*' ! -path '*/client_*' -print0 | xargs -0 ar qcsT $whole/packages.a
    $swiftc $whole_flags -use-ld=lld -module-name "${2##*/}" "$1" Tests/Fuzz/Support.swift "${needed[@]/%/.o}" \
        "$obj"/c_*.o -Xlinker $whole/packages.a $libraries \
        -lFoundationEssentials -lswiftDispatch -ldispatch -lBlocksRuntime -o "$2"
}

# Prints a dictionary for libFuzzer: the one-word string literals of the modules that SOURCE tests.
dictionary() {
    local name
    for name in $(sed -n 's/^@testable import //p' "$1"); do
        grep -rhoP --include='*.swift' '"\$?[A-Za-z][\w-]{0,30}"' Sources/*/"$name"
    done | sort -u
}
