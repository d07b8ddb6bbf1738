# shellcheck shell=bash
# Reads the table of tools and finds them. Installs nothing, and needs only Bash and coreutils.
# shellcheck disable=SC2034 # The scripts that source this file use its variables.

ROOT="$(cd "${BASH_SOURCE[0]%/*}/../.." && pwd)"
# CI names a folder that outlives its clone.
TOOLS="${ROWLOCK_TOOLS:-$ROOT/.tools}"
[[ "$TOOLS" == /* ]] || TOOLS="$ROOT/$TOOLS"

# A change of the pins gives a new folder. So does moving the clone, which breaks a virtual environment.
NPM_HOME="$TOOLS/npm-$(sha256sum <"$ROOT/.ci/tools/package-lock.json" | cut -c1-12)"
PYPI_HOME="$TOOLS/pypi-$(cat - "$ROOT/.ci/tools/python-constraints" <<<"$TOOLS" | sha256sum | cut -c1-12)"

NAMES=()
declare -A GROUPS_OF MINIMUM SOURCES PACKAGES
while read -r -a row; do
    [[ "${row[0]:-#}" != "#"* ]] || continue
    NAMES+=("${row[0]}")
    GROUPS_OF[${row[0]}]="${row[1]}" MINIMUM[${row[0]}]="${row[2]}" SOURCES[${row[0]}]="${row[3]}"
    PACKAGES[Debian:${row[0]}]="${row[4]}" PACKAGES[Fedora:${row[0]}]="${row[5]}" PACKAGES[Arch:${row[0]}]="${row[6]}"
done <"$ROOT/.ci/tools/table"

# has_source NAME SOURCE: if the table lists the source for the tool, sets `pin` to the text after its colon, `home` to
# the folder that it installs into, and `marker` to the file that holds the pin once the installation is complete.
has_source() {
    [[ ",${SOURCES[$1]}," =~ ,$2(:([^,]*))?, ]] || return 1
    pin="${BASH_REMATCH[2]}"
    local version="${pin#*=}"
    case "$2" in
    conda) home="$TOOLS/$1-${version%%=*}" ;;
    npm) home="$NPM_HOME" ;;
    pypi) home="$PYPI_HOME" ;;
    *) home="$TOOLS/$1-$2" ;;
    esac
    marker="$home/.installed"
    [ "$2" != pypi ] || marker+="-$1"
}

# first_file PATH…: sets `found` to the first that exists.
first_file() {
    for found; do
        [ ! -f "$found" ] || return 0
    done
    return 1
}

# first_program NAME…: sets `found` to the first that is on the PATH, or where only root's PATH looks.
first_program() {
    local program
    for program; do
        if found="$(PATH="$PATH:/usr/sbin:/sbin" type -P "$program")"; then return; fi
    done
    return 1
}

# Looks where the crate clang-sys does, which loads the library for RocksDB's bindings.
find_libclang() {
    local places=() place prefix
    if [ -n "${LIBCLANG_PATH:-}" ]; then
        places=("$LIBCLANG_PATH")
    else
        IFS=: read -r -a places <<<"${LD_LIBRARY_PATH:-}:${LIBRARY_PATH:-}"
        if prefix="$("${LLVM_CONFIG_PATH:-llvm-config}" --prefix 2>/dev/null)"; then
            places+=("$prefix"/{bin,lib,lib64})
        fi
        places+=(/usr/local/llvm*/lib*/ /usr{,/local}/lib*/{,*/,*/*/})
    fi
    for place in "${places[@]}"; do
        for found in "$place" "$place"/libclang*.so*; do
            # libclang-cpp is another library.
            if [[ -f "$found" && "/$found" =~ /libclang(-[0-9.]+)?\.so[0-9.]*$ ]]; then return; fi
        done
    done
    return 1
}

# is_recent NAME COMMAND…: true if the command prints the tool's minimum version, or a later one.
is_recent() {
    [ "${MINIMUM[$1]}" != any ] || return 0
    [[ "$("${@:2}" 2>/dev/null </dev/null)" =~ [0-9]+(\.[0-9]+)+ ]] &&
        sort --version-sort --check=quiet <<<"${MINIMUM[$1]}"$'\n'"${BASH_REMATCH[0]}"
}

find_on_system() {
    local option=--version
    [ "${MINIMUM[$1]}" != pinned ] || return 1
    case "$1" in
    chromium) first_program "${CHROMIUM:-chromium}" chromium-browser google-chrome ;;
    clang++) first_program "${CXX:+${CXX%% *}}" clang++ ;;
    helm) option=version && first_program helm ;;
    libclang) find_libclang ;;
    libfaketime) first_file /usr/lib{/*,64,}/faketime/libfaketime.so.1 ;;
    postgres) first_file /usr/lib/postgresql/*/bin/postgres ;;
    redis-server) first_program redis-server valkey-server ;;
    # Debian packages npm and virtual environments separately.
    node) first_program npm && first_program node ;;
    python3) first_program python3 && "$found" -c 'import ensurepip' 2>/dev/null ;;
    *) first_program "$1" ;;
    esac || return 1
    is_recent "$1" "$found" "$option"
}

# find_tool NAME: sets `origin` to `system` or a source, and `found` to the program, or for a library to nothing.
find_tool() {
    origin=system
    if find_on_system "$1"; then return; fi
    for origin in deb conda pypi npm cargo; do
        if has_source "$1" "$origin" && [[ -f "$marker" && "$(<"$marker")" == "$pin" ]]; then
            first_file "$home"/{bin,usr/bin,usr/sbin,node_modules/.bin}/"$1" || found=
            return 0
        fi
    done
    return 1
}

# describe NAME: prints what exactly is needed.
describe() {
    local text="$1"
    [[ "${MINIMUM[$1]}" != [0-9]* ]] || text+=" ${MINIMUM[$1]} or later"
    case "$1" in
    cargo) text+=" (from rustup)" ;;
    libclang) text+=" (LIBCLANG_PATH is ${LIBCLANG_PATH:-not set})" ;;
    node) text+=" with npm" ;;
    python3) text+=" with venv" ;;
    esac
    echo "$text"
}

# require_tool NAME: like find_tool, but ends the script if the tool is missing.
require_tool() {
    if [ -z "${SOURCES[$1]:-}" ]; then
        echo "error: unknown tool $1. The tools are listed in .ci/tools/table." >&2
        exit 2
    elif ! find_tool "$1"; then
        echo "error: $(describe "$1") is missing. Run: make tools" >&2
        exit 1
    fi
}
