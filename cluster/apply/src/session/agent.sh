#!/bin/sh
# The side of `rowctl cluster apply` on a machine. It runs as root for one session, and is not stored there.
#
# A request is a line of words, and the first names a function `do_…`. The reply is a line with the exit status and the
# length of the output, and then that output. A function ends by itself if the connection breaks, so dpkg and `install`
# are not cut off.
export LC_ALL=C PATH="$PATH:/usr/local/bin:/usr/sbin:/sbin"
umask 022

# rowctl fills these in.
user=@USER@
config=@CONFIG@
data=@DATA@
unit_dir=@UNIT_DIR@
node_unit=@NODE_UNIT@
api_unit=@API_UNIT@
backup_unit=@BACKUP_UNIT@

# rowctl sends empty lines while it waits. Without them, a lost connection would keep the lock for hours.
silence_seconds_max=120
transfer_seconds_max=1800
# This directory has the files that were received.
stage=''

main() {
    trap '[ -z "$stage" ] || rm -rf "$stage"' EXIT
    trap 'exit 1' HUP INT PIPE TERM
    cd / || exit
    printf '\nrowlock-agent\n'

    # shellcheck disable=SC2016 # The inner shell expands this.
    while request="$(timeout "$silence_seconds_max" sh -c 'read -r line && echo "$line"')"; do
        # shellcheck disable=SC2086 # A request has only plain words.
        [ -z "$request" ] || answer $request
    done
}

answer() {
    name="$1" output=''
    shift
    case "$name" in
    # These requests need the main shell: they keep a file open, set a variable or read the connection.
    lock | clear | receive) "do_$name" "$@" ;;
    *) output="$(set -e && "do_$name" "$@" </dev/null 2>&1)" ;;
    esac
    printf '%s %s\n%s' "$?" "${#output}" "$output"
}

# Waits the given number of seconds for the machine's lock. A machine without an installation has nothing to guard yet.
do_lock() {
    [ -d "$config" ] || return 0
    exec 9<"$config"
    flock --wait "$1" 9
}

do_clear() {
    [ -z "$stage" ] || rm -rf "$stage"
    stage="$(mktemp -d -p "${TMPDIR:-/var/tmp}")" || exit
}

# Stores the given number of bytes under a name. After a failure, the rest of them must not be taken for requests.
do_receive() {
    case "$2" in */*) [ -d "$stage/${2%/*}" ] || mkdir -p "$stage/${2%/*}" || exit ;; esac
    timeout "$transfer_seconds_max" head -c "$1" >"$stage/$2" || exit
}

do_observe() {
    echo "program $(command -v rowctl || true)"
    if command -v dpkg-query >/dev/null; then
        echo "architecture $(dpkg --print-architecture)"
        # shellcheck disable=SC2016 # dpkg-query expands these.
        dpkg-query --show --showformat 'package ${db:Status-Status} ${Version}\n' rowlock 2>/dev/null || true
    fi

    for file in installed installed.mark installed.repaired installed.sha256 $(installed_files); do
        send "file $file" "$config/$file"
    done
    send data "$data/node/node.json"
    [ ! -f "$data/node/bootstrap.conf" ] || echo bootstrap

    observe_unit node "$node_unit"
    observe_unit api "$api_unit"
    observe_unit backup "$backup_unit"
}

# Without the list, the keys show whose installation this is.
installed_files() {
    cut -d ' ' -f 3 "$config/installed.sha256" 2>/dev/null ||
        echo tls/ca.crt tls/node.key tls/api.key tls/operator.key token.key ticket.key webhook.key
}

send() {
    [ -f "$2" ] || return 0
    printf '%s ' "$1"
    base64 --wrap 0 "$2"
    echo
}

observe_unit() {
    send "unit-file $1" "$unit_dir/$2"
    do_state "$1" "$2"
    observe_settings "$1" "$2"
}

# Prints the settings of [install] with which a unit was installed, if they differ from the file's. A unit that was
# only edited by hand is to be put back, so the machine's files must agree with it.
observe_settings() {
    path="$(systemctl show --property FragmentPath "$2" | sed -n 's/^FragmentPath=//p')"
    grep -qs 'rowctl cluster init' "$path" || path="$unit_dir/$2"
    grep -qs 'rowctl cluster init' "$path" || return 0
    is_same_path "$path" "$unit_dir/$2" || echo "installed-with unit-dir ${path%/*}"

    dir="$(sed -n -E 's#^EnvironmentFile=-?(/.*)/(node\.conf|api\.env|backup\.conf)$#\1#p' "$path" | head -n 1)"
    if [ -n "$dir" ] && [ -d "$dir/tls" ] && ! is_same_path "$dir" "$config"; then
        echo "installed-with config-dir $dir"
    fi

    unit_user="$(sed -n 's/^User=//p' "$path" | tail -n 1)"
    owner="$(stat --format %U "$config/tls/ca.crt" 2>/dev/null || true)"
    if [ -n "$unit_user" ] && [ "$unit_user" != "$user" ] && [ "$owner" != "$user" ]; then
        echo "installed-with user $unit_user"
    fi
}

is_same_path() {
    [ "$(realpath -m "$1")" = "$(realpath -m "$2")" ]
}

# Describes a service's unit and its process.
do_state() {
    pid=0
    properties="$(systemctl show --property ActiveState,UnitFileState,InvocationID,MainPID "$2")"
    for property in $properties; do
        echo "unit $1 $property"
        [ "${property%%=*}" != MainPID ] || pid="${property#*=}"
    done
    [ "$pid" != 0 ] || return 0

    echo "unit $1 Program=$(readlink "/proc/$pid/exe" || true)"
    sed -z -n -E "s/^ROWLOCK_(SETTINGS_HASH|ENDPOINTS|BACKUP_LOCATION)=/unit $1 &/p" "/proc/$pid/environ" | tr '\0' '\n'
    [ "$1" != api ] || echo "unit api Status=$(api_status || true)"
}

# Prints the HTTP status of /readyz, or nothing without an answer.
# The administrator's computer may not reach the server's port, and the machine may lack curl.
api_status() {
    listen="$(sed -n 's/^listen = "\[\{0,1\}\([^]"]*\)\]\{0,1\}:\([0-9]*\)"$/\1\/\2/p' "$config/api.toml" 2>/dev/null)"
    # shellcheck disable=SC2016 # bash expands these.
    timeout 3 bash -c '
        exec 3<>"/dev/tcp/$1" &&
            printf "GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" >&3 &&
            read -r _ status _ <&3 && echo "$status"' probe "$listen" 2>/dev/null
}

do_mark() {
    (umask 077 && echo "$1" >"$config/installed.mark.new")
    mv "$config/installed.mark.new" "$config/installed.mark"
}

# Installs the received ca.crt, which running services read again.
do_trust() {
    install -D -o "$user" -g "$(id -g "$user")" -m 600 "$stage/ca.crt" "$config/tls/ca.crt.new"
    mv "$config/tls/ca.crt.new" "$config/tls/ca.crt"

    # The sum tells this file from one that was copied by hand.
    [ -f "$config/installed.sha256" ] || return 0
    sum="$(sha256sum <"$stage/ca.crt")"
    sed -i "s|^[0-9a-f]*  tls/ca.crt\$|${sum%% *}  tls/ca.crt|" "$config/installed.sha256"
}

# Installs the received package, which must have this SHA-256. No service is restarted.
do_package() {
    echo "$1  $stage/rowlock.deb" | sha256sum --check --quiet

    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    # apt refuses to work after a crash of dpkg.
    [ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --force-confold --configure --pending || true
    apt-get install --quiet --yes --reinstall --allow-downgrades --no-remove -o DPkg::Lock::Timeout=300 \
        -o Dpkg::Options::=--force-confold "$stage/rowlock.deb"
    rm "$stage/rowlock.deb"
}

# Runs the received `install`. The arguments are its flags, and key files that are moved aside first.
do_install() {
    cd "$stage"
    check_settings

    flags=''
    for word; do
        case "$word" in
        --*) flags="$flags $word" ;;
        *) mv --backup=numbered "$config/$word" "$config/$word.replaced-$(date -u +%Y%m%dT%H%M%SZ)" ;;
        esac
    done

    for path in systemd/*; do
        case "$(systemctl is-enabled "${path#*/}" 2>/dev/null || true)" in
        masked-runtime) systemctl unmask --quiet --runtime "${path#*/}" ;;
        masked) systemctl unmask --quiet "${path#*/}" ;;
        esac
    done

    # shellcheck disable=SC2086 # The flags are plain words.
    sh install --reload-only $flags
}

# The machine's programs may be older than rowctl, and refuse settings that it has accepted.
check_settings() {
    if [ -f config/node.conf ]; then
        # shellcheck source=/dev/null
        flags="$(. ./config/node.conf && echo "$ROWLOCK_NODE_FLAGS")"
        # shellcheck disable=SC2086 # The flags are plain words, but an IPv6 address looks like a pattern.
        (set -f && rowlock-node $flags --version >/dev/null)
    fi
    [ ! -f config/api.toml ] || rowlock-api --config config/api.toml --check-config >/dev/null
}

do_stop() {
    systemctl stop "$1"
}

# The unit stays stopped after a reboot too.
do_disable() {
    systemctl disable --quiet "$1" 2>/dev/null || true
    systemctl stop "$1"
}

do_start() {
    # The unit may be waiting for its next restart, or have reached a start limit.
    systemctl stop "$1"
    systemctl reset-failed "$1" 2>/dev/null || true
    systemctl start "$1"

    # Without Type=notify, the process may still be systemd's, and lack the service's environment.
    for _ in $(seq 100); do
        case "$(readlink "/proc/$(systemctl show --property MainPID --value "$1")/exe" || true)" in
        */systemd*) sleep 0.1 ;;
        *) break ;;
        esac
    done
}

do_log() {
    journalctl --quiet --no-pager --lines 15 --unit "$1"
}

# Prints the paths of the settings and keys that were moved aside.
do_aside() {
    for path in "$config"/*.replaced-* "$config"/tls/*.replaced-*; do
        [ ! -f "$path" ] || echo "$path"
    done
}

# Succeeds if a file has the settings of the package's example. Comments differ between releases.
is_example() {
    example="/usr/share/rowlock/$1"
    [ -f "$example" ] && [ "$(grep -v '^#' "$1")" = "$(grep -v '^#' "$example")" ]
}

# Ends all services, and deletes their units, settings and keys. The data stays. So does a file of which the cluster's
# folder may have no copy, and its path is printed.
do_uninstall() {
    for unit in "$backup_unit" "$api_unit" "$node_unit"; do
        if [ -f "$unit_dir/$unit" ] || systemctl is-active --quiet "$unit"; then
            do_disable "$unit"
            systemctl reset-failed "$unit" 2>/dev/null || true
            rm -f "$unit_dir/$unit" "$unit_dir/$unit.d/notify.conf"
            rmdir "$unit_dir/$unit.d" 2>/dev/null || true
        fi
    done
    systemctl daemon-reload

    cd "$config"
    touch installed.sha256
    # A CA can issue such files again, so no copy is needed.
    rm -f tls/*.replaced-*
    do_aside | while read -r path; do
        sum="$(sha256sum <"$path")"
        if grep -q "^${sum%% *} " installed.sha256; then rm -f "$path"; else echo "$path"; fi
    done

    while read -r sum file; do
        if [ "${file%%/*}" = tls ] || echo "$sum  $file" | sha256sum --check --status 2>/dev/null; then
            rm -f "$file"
        elif [ -e "$file" ]; then
            echo "$config/$file"
        fi
    done <installed.sha256

    # A service that was removed earlier may have left these. The package's examples have no secrets.
    for file in token.key ticket.key webhook.key api.toml api.env backup.conf; do
        [ -f "$file" ] || continue
        grep -q "  $file\$" installed.sha256 || is_example "$file" || echo "$config/$file"
    done

    # This goes last. Until then, a repetition finds the installation.
    rm -f installed.sha256 installed.repaired installed.mark installed
}

main
