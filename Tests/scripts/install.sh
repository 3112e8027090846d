# Sourced by setup.sh, which decides what is missing: the ways to install it.

# Sets `apt` to the command that runs apt-get as root, or `obstacle` to the reason why there is none.
# `make build` and `make test` ask for a password only for required packages, or every run would.
find_apt() {
    apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120) obstacle=
    if ! command -v apt-get >/dev/null; then
        obstacle="this system has no apt"
    elif [ "$(id -u)" -ne 0 ]; then
        apt=(sudo "${apt[@]}")
        sudo -n true &>/dev/null && return
        if [ -t 0 ] && [[ -n ${required[*]} || ${groups[*]} != @(build|test|build test) ]] && command -v sudo >/dev/null; then
            echo "Installing as root: $(echo "${required[@]}" "${optional[@]}")" >&2
            sudo -v && return
        fi
        obstacle="installing them needs root"
    fi
}

# Prints those of the packages that apt can install: distributions differ in the optional ones.
available() {
    for name; do
        if apt-get install --simulate --no-install-recommends -qq "$name" &>/dev/null; then echo "$name"; fi
    done
}

dependencies() { apt-cache depends --important "$@" 2>/dev/null | sed -n 's/^ *Depends: \([a-z].*\)/\1/p' | sort -u; }

# Prints the packages that hold the programs of a server.
parts() {
    case $1 in
    redis-server) echo redis-server redis-tools ;;
    postgresql) dependencies postgresql | sed -n 's/^postgresql-\([0-9]*\)$/& postgresql-client-\1/p' ;;
    *) echo "$1" ;;
    esac
}

libraries() { dependencies $(parts "$1") | sed -n '/^libjs-\|-perl$/d; /^lib/p'; }

install_packages() {
    find_apt
    if [ -z "$obstacle" ]; then
        # One unreachable source fails the update, although the others may have every package.
        "${apt[@]}" update >&2 || true
        local packages=("${required[@]}" "${optional[@]}") name
        for name in "${servers[@]}"; do
            packages+=($(libraries "$name"))
        done
        apt-get install --simulate -qq "${packages[@]}" &>/dev/null || packages=($(available "${packages[@]}"))
        [ -z "${required[*]}${optional[*]}" ] || echo "Installing: $(echo "${required[@]}" "${optional[@]}")" >&2
        "${apt[@]}" install --yes --no-upgrade --no-install-recommends "${packages[@]}" >/dev/null || true
        obstacle="apt did not provide a suitable version"
    fi
    command -v apt-get >/dev/null || return 0
    for name in "${servers[@]}"; do unpack "$name" >&2 || true; done
}

# Links the programs of a server into .build/servers/bin, those whose libraries are installed.
unpack() (
    local program missing place=$PWD/.build/servers
    mkdir -p "$place/$1" "$place/bin" && cd "$place/$1" || exit
    if [ ! -e .unpacked ]; then
        echo "Unpacking: $1"
        apt-get download -qq -o APT::Sandbox::User=root $(parts "$1") || exit
        for archive in *.deb; do dpkg-deb --extract "$archive" . && rm "$archive" || exit; done
        touch .unpacked
    fi
    for program in usr/{bin,sbin,lib/postgresql/*/bin}/*; do
        [ -x "$program" ] || continue
        [[ $(ldd "$program" 2>&1) == *"not found"* ]] && missing=1 || ln -sf "../$1/$program" ../bin/
    done
    [ -z "${missing:-}" ] || echo "$1 lacks libraries. As root, run: apt-get install $(echo $(libraries "$1"))"
)

# Virtual environments and Clang's module caches contain the path of the checkout.
# has_moved DIRECTORY: also true if it was never completed by `record_location`.
has_moved() { [ ! -e "$1/.location" ] || [ "$(<"$1/.location")" != "$(pwd -P)" ]; }
record_location() { pwd -P >"$1/.location"; }

check_checkout() {
    local directory
    for directory in . .build .build/* .venv-*; do
        [ ! -d "$directory" ] || [ -w "$directory" ] ||
            { echo "$directory belongs to another user. Run: sudo chown -R $(id -un) $(printf %q "$PWD")" >&2; exit 1; }
    done
    mkdir -p .build
    if has_moved .build; then
        [ ! -e .build/.location ] || rm -rf .build/*/{debug,release}/ModuleCache* .build/plugins
        record_location .build
    fi
}

report_missing() {
    cat <<END
NexaDB needs these packages, and $obstacle:

  ${required[*]}

The names are Debian's and Ubuntu's; docs/dependencies.md says what each one is.
END
    ! command -v apt-get >/dev/null || printf '%s\n' "As root, run:" "" \
        "  apt-get update && apt-get install $(echo "${required[@]}" "${optional[@]}")"
}

# install_environments [DIRECTORY REQUIREMENTS]...: different environments are made concurrently.
install_environments() {
    local -A files
    local directory jobs=() job status=0
    while [ $# -gt 0 ]; do
        { cmp -s "$2" "$1/.${2##*/}" && ! has_moved "$1"; } || [[ " ${files[$1]:-} " == *" $2 "* ]] || files[$1]+=" $2"
        shift 2
    done
    for directory in "${!files[@]}"; do
        install_environment "$directory" ${files[$directory]} &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || status=1; done
    return $status
}

# install_environment DIRECTORY REQUIREMENTS...: a copy of each file records that it is installed.
install_environment() {
    local directory=$1 file
    shift
    python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))' ||
        { echo "The tests need Python 3.11 or newer, but python3 is $(python3 --version)." >&2; return 1; }
    echo "Installing into $directory: $*" >&2
    if has_moved "$directory"; then
        python3 -m venv --clear "$directory"
        record_location "$directory"
    fi
    "$directory/bin/pip" install --quiet --no-compile --disable-pip-version-check "${@/#/--requirement=}" >&2
    for file; do cp "$file" "$directory/.${file##*/}"; done
}

# The test vectors of u-msgpack-python are in its source package only.
fetch_messagepack_vectors() {
    local place=.venv-e2e/published
    [ ! -d $place/u-msgpack-python-2.8.0 ] || return 0
    .venv-e2e/bin/pip download --quiet --disable-pip-version-check --no-deps --no-binary u-msgpack-python \
        --dest $place u-msgpack-python==2.8.0 >&2
    tar -xzf $place/u[-_]msgpack[-_]python-2.8.0.tar.gz -C $place
}
