#!/usr/bin/env bash
# The configuration in which the node is shipped and the suites run: release, and no run-time checks of exclusive access in any module.
# Those checks cost 2,000 of 14,500 instructions of a READ, nearly all of them in libraries, which a package cannot set flags for;
# the checked build keeps them.
#
# usage: release.sh build|test [arguments of `swift build` or `swift test`]
set -euo pipefail
cd "$(dirname "$0")/../.."
command=$1
shift

# C libraries are linked into the program where their archives are installed: what SwiftPM asks pkg-config then leads to a folder that has
# nothing but those.
libraries=$PWD/.build/libraries
mkdir -p "$libraries"
for name in liblz4 libxxhash libargon2 liburing re2 libssl libcrypto libstdc++ zlib libzstd minizip expat libbson-1.0 \
    libutf8proc libstemmer libbidgcc000 libabsl_{time,time_zone,int128}; do
    file=lib${name#lib}.a
    file=${file/libzlib/libz}
    archive=$(clang -print-file-name="${file/libbson/libbson-static}" 2>/dev/null || true)
    [ -e "$archive" ] || continue
    ln -sf "$archive" "$libraries/$file"
    description=$(pkg-config --variable=pcfiledir "$name" 2>/dev/null || true)/$name.pc
    [ ! -e "$description" ] || sed "s,^libdir=.*,libdir=$libraries," "$description" >"$libraries/$name.pc"
done
# SwiftPM does not notice an upgraded archive, and dpkg gives it the time at which Debian built it.
archives=$(find -L "$libraries" -name 'lib*.a' -printf '%f %s %T@\n' | sort)
if [ -e "$libraries/archives" ] && [ "$archives" != "$(<"$libraries/archives")" ]; then rm -f .build/release/nexadb; fi
echo "$archives" >"$libraries/archives"
export PKG_CONFIG_PATH=$libraries${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
# What `nexadb --version` tells; outside a checkout NEXA_COMMIT may say it.
commit=$(git describe --always --abbrev=12 --dirty=-changed --exclude='*' 2>/dev/null || true)
export NEXA_COMMIT=${NEXA_COMMIT:-${commit:-unknown}}
# The compilers take up to a tenth less time with jemalloc and huge pages. Tests run without it, as the node does.
allocator=$(clang -print-file-name=libjemalloc.so.2 2>/dev/null || true)
if [ "$command" = build ] && [ -e "$allocator" ]; then export LD_PRELOAD=$allocator MALLOC_CONF=thp:always; fi
# Line tables are what backtraces and profiles need; full debug information slows the build down.
# The verifiers check the compiler's own output, for 4 % of its time.
exec "${SWIFT:-swift}" "$command" -c release -Xswiftc -enforce-exclusivity=unchecked \
    -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify -Xswiftc -Xfrontend -Xswiftc -sil-verify-none \
    -debug-info-format none -Xswiftc -gline-tables-only -Xcc -gline-tables-only "$@"
