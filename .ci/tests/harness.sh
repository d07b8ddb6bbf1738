# shellcheck shell=bash
# Assertions and a runner for the tests of scripts.

fail() {
    printf '%s\n' "$1" "${output:-}" >&2
    exit 1
}

# exits CODE COMMAND…: keeps the command's output for `says` and `omits`.
exits() {
    local code=0
    output="$("${@:2}" 2>&1)" || code=$?
    [ "$code" = "$1" ] || fail "${*:2} exited with $code, not $1:"
}

says() { [[ "$output" == *"$1"* ]] || fail "the output lacks \"$1\":"; }
omits() { [[ "$output" != *"$1"* ]] || fail "the output has \"$1\":"; }

# stand_in FILE SCRIPT
stand_in() { printf '#!/usr/bin/env bash\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# Runs `set_up` and each function test_… in an empty folder.
run_tests() {
    local test code status=0
    scratch="$(mktemp -d)"
    trap 'rm -rf "$scratch"' EXIT
    # In a condition the subshell would ignore `set -e`.
    set +e
    for test in $(compgen -A function test_); do
        (
            set -e
            mkdir "$scratch/a $test"
            cd "$scratch/a $test"
            set_up
            "$test"
        )
        code=$?
        if [ "$code" = 0 ]; then echo "ok $test"; else echo "FAILED $test" && status=1; fi
    done
    return "$status"
}
