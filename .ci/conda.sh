# shellcheck shell=bash
# Installs programs and libraries from conda-forge. Sourced by scripts that run in the root of the repository.

# The folder for installed tools. CI sets ROWLOCK_TOOLS to one that outlives its clone.
# shellcheck disable=SC2034 # The scripts that source this file use it.
TOOLS="${ROWLOCK_TOOLS:-$PWD/.tools}"

# conda_install PREFIX SPEC…: creates an environment, unless it is complete already.
# Returns 1 if there is no installer on the PATH, or if it fails.
conda_install() {
    local prefix="$1" installer
    shift
    [ "$(cat "$prefix/.installed" 2>/dev/null)" != "$*" ] || return 0
    for installer in micromamba mamba conda; do
        command -v "$installer" >/dev/null || continue
        echo "Installing $* from conda-forge" >&2
        rm -rf "$prefix"
        "$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$@" >&2 || break
        echo "$*" >"$prefix/.installed"
        return 0
    done
    return 1
}
