#!/bin/sh
# Installs this folder's settings, keys and systemd units, and starts the services. It restarts none that runs, and it
# can be repeated, also after an interruption.
#
#     install [--ssh [USER@]HOST] [--no-start | --reload-only] [--replace | --replace-node]
#
#     --ssh           install on that machine, with sudo, instead of on this one
#     --no-start      only copy the files, and don't call systemd
#     --reload-only   copy the files, reload systemd and enable the services, but start none
#     --replace       stop the services of another cluster here, and move its keys and data aside
#     --replace-node  take the place of a machine of this cluster: stop its node, and move that node's data aside
#
# Exits with 3 if the files are installed, but a service did not start.
set -eu
umask 022

# `rowctl cluster init` fills these in. No value has a character that the shell interprets, and spaces divide lists.
cluster='@CLUSTER@'
machine='@MACHINE@'
is_rehearsal='@IS_REHEARSAL@'
user='@USER@'
config='@CONFIG@'
files='@FILES@'
unit_dir='@UNIT_DIR@'
units='@UNITS@'
other_units='@OTHER_UNITS@'
data_dirs='@DATA_DIRS@'
shared_dirs='@SHARED_DIRS@'
pictures='@PICTURES@'
node='@NODE@'
node_unit='@NODE_UNIT@'
# This is empty if the machine runs no node.
node_data='@NODE_DATA@'
bootstrap='@BOOTSTRAP@'

identity="machine $machine of cluster $cluster"
aside="replaced-$(date -u +%Y%m%dT%H%M%SZ)-$$"
# Data is gathered in this folder while it is moved aside on its own disk.
partly_aside=replaced-partly
not_started_status=3
watch_seconds=3

main() {
    read_arguments "$@"
    CDPATH='' cd -- "$(dirname -- "$0")"
    if [ -n "$host" ]; then
        install_over_ssh
    fi

    # Everything is checked before the first change.
    check_prerequisites
    [ "$is_rehearsal" = false ] || check_no_real_cluster
    identify_host
    [ "$host_has" = other ] || check_node_data
    [ "$host_has" != own ] || check_history
    [ "$host_has" != own ] || check_keys
    [ "$host_has" = other ] || confirm_disabled_services

    [ "$host_has" != own ] || note_repairs
    create_user
    remove_other_units
    install_units
    if [ "$host_has" = other ]; then
        move_installation_aside
    elif [ "$replace" = --replace-node ] && has_other_node; then
        stop_unit "$node_unit"
        move_data_aside "$node_data"
    fi

    create_directories
    if [ "$host_has" = own ]; then
        remove_unused_files
    else
        allow_bootstrap
    fi
    install_mark
    install_files
    review_aside_files

    case "$mode" in
    --no-start) echo "Installed $identity. Start it with: systemctl enable --now $units" ;;
    --reload-only) enable_services ;;
    *) start_services ;;
    esac
}

fail() {
    echo "install: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0" >&2
    exit "$1"
}

read_arguments() {
    host='' mode='' replace=''
    while [ $# -gt 0 ]; do
        case "$1" in
        --ssh)
            [ -n "${2:-}" ] || usage 2
            host="$2"
            shift
            ;;
        --no-start | --reload-only)
            [ -z "$mode" ] || usage 2
            mode="$1"
            ;;
        --replace | --replace-node)
            [ -z "$replace" ] || usage 2
            replace="$1"
            ;;
        -h | --help) usage 0 ;;
        *) usage 2 ;;
        esac
        shift
    done

    # Only systemd can stop the services whose data is moved.
    [ "$mode" != --no-start ] || [ -z "$replace" ] || usage 2
}

# Runs a copy of this folder on the host, and exits with its status.
install_over_ssh() {
    copy=".rowlock-install-$cluster-$machine"
    # shellcheck disable=SC2029 # The name of the copy is chosen here.
    tar -cf - . | ssh -- "$host" "rm -rf $copy && mkdir -m 700 $copy && tar -C $copy -xof -"

    status=0
    ssh -t -- "$host" "trap 'rm -rf $copy' EXIT; \$([ \$(id -u) = 0 ] || echo sudo) sh $copy/install $mode $replace" ||
        status=$?
    case "$status" in 0 | "$not_started_status") rm -f bootstrap ;; esac
    exit "$status"
}

check_prerequisites() {
    [ "$(id -u)" = 0 ] || [ "$(id -un)" = "$user" ] || fail "run this with sudo"
    for file in $files; do
        [ -f "config/$file" ] || fail "config/$file is missing: copy the whole folder"
    done

    rowctl="$(command -v rowctl || echo /usr/local/bin/rowctl)"
    if [ "$mode" != --no-start ]; then
        [ -x "$rowctl" ] || fail "install Rowlock's package first"
        systemctl daemon-reload || fail "systemd does not answer; --no-start only copies the files"
    fi
}

# Keeps a rehearsal off the machines of real clusters, whatever its flags, and whichever name led to this host.
check_no_real_cluster() {
    check_not_real "$config"
    if [ ! -e "$config/installed" ] && [ -n "$(find_unrecorded_installation)" ]; then
        refuse_rehearsal "$(find_unrecorded_installation)"
    fi

    # Another installation may have other directories. Its units name them.
    for unit in "$unit_dir"/rowlock-*.service; do
        settings="$(sed -n 's|^EnvironmentFile=/|/|p' "$unit" 2>/dev/null | head -n 1)"
        [ -z "$settings" ] || check_not_real "${settings%/*}"
    done

    [ "$mode" != --no-start ] || return 0
    for unit in rowlock-node.service rowlock-api.service rowlock-backup-run.service; do
        if ! grep -qs 'rowctl cluster init' "$unit_dir/$unit" && systemctl is-active --quiet "$unit"; then
            refuse_rehearsal "a running $unit of another installation"
        fi
    done
}

# Takes a directory of settings. That of a rehearsal has its cluster's id in the file `rehearsal`.
check_not_real() {
    [ -e "$1/installed" ] || return 0
    other="$(cat "$1/installed")"
    [ "${other##* }" = "$cluster" ] || grep -qsxF "${other##* }" "$1/rehearsal" || refuse_rehearsal "$other"
}

refuse_rehearsal() {
    fail "this host has $1, and this folder is for a rehearsal, which replaces only other rehearsals." \
        "Nothing was changed. Use another machine, or uninstall Rowlock from this one"
}

# Sets `host_has` to `own` for an installation that is updated, `other` for one that is moved aside, or `nothing`.
identify_host() {
    installed="$(cat "$config/installed" 2>/dev/null || true)"
    found="${installed:-"$(find_unrecorded_installation)"}"

    if [ "$installed" = "$identity" ]; then
        host_has=own
    elif [ "$replace" = --replace ]; then
        host_has=other
    elif [ -z "$found" ]; then
        host_has=nothing
    elif ! is_same_cluster; then
        fail "this host has $found, and this folder is for $identity." \
            "Nothing was changed. --replace stops its services, and moves its keys and data aside"
    elif [ "$replace" = --replace-node ]; then
        host_has=own
    else
        fail "this host has $found, and this folder is for $identity. Nothing was changed." \
            "If that machine has left the cluster, --replace-node takes its place, and moves its node's data aside"
    fi
}

# Describes keys or data that are here without the file `installed`, as after an installation by hand.
find_unrecorded_installation() {
    if [ -n "$node_data" ] && [ -e "$node_data/node.json" ] && [ "$(stored cluster)" != "$cluster" ]; then
        echo "$node_data of another installation"
        return
    fi
    for file in $files; do
        if [ "${file##*.}" = key ] && [ -e "$config/$file" ]; then
            echo "$config/$file of another installation"
            return
        fi
    done
}

is_same_cluster() {
    if [ -n "$installed" ]; then
        [ "${installed##* }" = "$cluster" ]
    else
        [ "$(first_certificate config/tls/ca.crt)" = "$(first_certificate "$config/tls/ca.crt")" ]
    fi
}

# The rest of a ca.crt changes with each revocation.
first_certificate() {
    sed '/END CERTIFICATE/q' "$1" 2>/dev/null || true
}

# Prints a field of the file in which a node records whose data it has. Prints nothing if that is missing or damaged.
stored() {
    sed -n "s/^ *\"$1\": *\"\{0,1\}\([0-9a-f]*\).*/\1/p" "$node_data/node.json" 2>/dev/null || true
}

check_node_data() {
    [ -n "$node_data" ] || return 0
    stored_cluster="$(stored cluster)" stored_node="$(stored node)"

    if [ "${stored_cluster:-"$cluster"}" != "$cluster" ]; then
        fail "$node_data has the data of cluster $stored_cluster, and this folder is for $identity." \
            "Nothing was changed. Mount the right disk, or move that data away"
    fi
    [ "$replace" != --replace-node ] || return 0

    if [ -d "$node_data/$partly_aside" ]; then
        fail "only a part of $node_data was moved aside. Nothing was changed." \
            "Repeat the installation that was interrupted, with its --replace or --replace-node"
    fi
    if [ "${stored_node:-"$node"}" != "$node" ]; then
        fail "$node_data has the data of another node than $node. Nothing was changed." \
            "Correct \`node\` in the cluster file. If node $stored_node was replaced, --replace-node moves its data aside"
    fi
}

# The data of the folder's own node is never taken for another's, so that a repetition moves nothing.
has_other_node() {
    [ -n "$node_data" ] || return 1
    [ ! -d "$node_data/$partly_aside" ] || return 0

    # A node that has lost its data is known only by its settings.
    last_node="$(stored node)"
    [ -n "$last_node" ] || last_node="$(sed -n 's/^ *--node //p' "$config/node.conf" 2>/dev/null || true)"
    [ "$last_node" != "$node" ]
}

# An older copy of the cluster's folder would bring back revoked certificates, and take newer keys away.
check_history() {
    mark="$(cat "$config/installed.mark" 2>/dev/null || true)"
    [ -z "$mark" ] || grep -qsxF "$mark" history ||
        fail "this host was last changed from a newer state of the cluster's folder. Nothing was changed." \
            "Use the newest copy of the folder, and update it with \`rowctl cluster init\`." \
            "Only if that copy is lost, delete $config/installed.mark"
}

# A running service may have started with a unit or a file that was changed on this host, which the hash in its
# environment does not show. So `rowctl cluster apply` gets the names of those files, with the ids of the present runs.
note_repairs() {
    [ "$mode" != --no-start ] && [ -f "$config/installed.sha256" ] || return 0

    repaired=''
    for unit in $units; do
        cmp -s "systemd/$unit" "$unit_dir/$unit" || repaired="$repaired $unit"
    done
    while read -r sum file; do
        if [ -f "config/$file" ] && ! cmp -s "config/$file" "$config/$file" && ! has_sum "$file" "$sum"; then
            repaired="$repaired $file"
        fi
    done <"$config/installed.sha256"
    [ -n "$repaired" ] || return 0

    runs="$(for unit in $units; do systemctl show --property InvocationID --value "$unit"; done | xargs)"
    (umask 077 && : >>"$config/installed.repaired")
    for name in $repaired; do
        echo "$name $runs"
    done >>"$config/installed.repaired"
}

has_sum() {
    echo "$2  $config/$1" | sha256sum --check --status 2>/dev/null
}

# Refuses to drop a key of the API servers, unless the file `retired-keys` has the SHA-256 of its hexadecimal digits.
check_keys() {
    for file in token.key ticket.key webhook.key; do
        if [ ! -f "config/$file" ] || [ ! -f "$config/$file" ]; then
            continue
        fi

        kept="$(hash_keys "config/$file" && if [ -f retired-keys ]; then cat retired-keys; fi)"
        hashes="$(hash_keys "$config/$file")"
        for hash in $hashes; do
            case "$kept" in
            *"$hash"*) ;;
            *) fail "$config/$file has a key that this folder lacks, and keys are never overwritten." \
                "Nothing was changed. To give that key up, move the file away" ;;
            esac
        done
    done
}

hash_keys() {
    keys="$(tr A-F a-f <"$1")" || return
    for key in $keys; do
        # printf is built into the shell, so no key shows in the list of processes.
        printf %s "$key" | sha256sum | cut -d ' ' -f 1
    done
}

# A replaced cluster is stopped by disabling its services, and its host has no other sign of the successor.
confirm_disabled_services() {
    [ "$mode" != --no-start ] && [ -n "$node_data" ] && [ -e "$node_data/node.json" ] || return 0
    if [ "$replace" = --replace-node ] && has_other_node; then
        return 0
    fi

    disabled=''
    for unit in $units; do
        if [ "$(systemctl is-enabled "$unit" 2>/dev/null)" = disabled ] && ! systemctl is-active --quiet "$unit"; then
            disabled="$disabled $unit"
        fi
    done
    [ -n "$disabled" ] || return 0

    echo "warning: this enables services that were disabled:$disabled. If another cluster was restored in place of" \
        "$cluster, both will sell the same seats. \`rowctl backup list\` shows which is the current one" >&2
    # `rowctl cluster apply` uses --reload-only, and has looked for a successor itself.
    [ -z "$mode" ] && [ -t 0 ] || return 0

    printf 'Start them? [y/N] ' >&2
    read -r answer || answer=''
    case "$answer" in [yY] | [yY]es) ;; *) fail "cancelled. Nothing was changed" ;; esac
}

create_user() {
    id "$user" >/dev/null 2>&1 || useradd --system --home-dir /var/lib/rowlock --shell /usr/sbin/nologin "$user"
    group="$(id -g "$user")"
}

remove_other_units() {
    for unit in $other_units; do
        if grep -qs 'rowctl cluster init' "$unit_dir/$unit"; then
            [ "$mode" = --no-start ] || systemctl disable --now --quiet "$unit"
            remove_notify_link "$unit"
            rm "$unit_dir/$unit"
            echo "Removed $unit, which this machine must no longer run."
        elif [ "$replace" = --replace ] && systemctl cat "$unit" >/dev/null 2>&1; then
            systemctl disable --now --quiet "$unit"
        fi
    done
}

# The units get Type=notify from a link to a file of the package. Without the package, they have no such link.
install_units() {
    notify="$(readlink -m "$(dirname "$rowctl")/../share/rowlock/notify.conf")"
    for unit in $units; do
        install -D -m 644 "systemd/$unit" "$unit_dir/$unit"
        if [ -f "$notify" ]; then
            mkdir -p "$unit_dir/$unit.d"
            ln -sf "$notify" "$unit_dir/$unit.d/notify.conf"
        else
            remove_notify_link "$unit"
        fi
    done
    [ "$mode" = --no-start ] || systemctl daemon-reload
}

remove_notify_link() {
    if [ -L "$unit_dir/$1.d/notify.conf" ]; then
        rm "$unit_dir/$1.d/notify.conf"
        rmdir --ignore-fail-on-non-empty "$unit_dir/$1.d"
    fi
}

# The unit is disabled too, so that no reboot starts it on half of its data.
stop_unit() {
    systemctl disable --quiet "$1"
    systemctl stop "$1"
}

move_installation_aside() {
    for unit in $units; do
        stop_unit "$unit"
    done
    for dir in $data_dirs; do
        move_data_aside "$dir"
    done

    # The other installation may have had further services, with keys of their own.
    for file in $files $(cut -d ' ' -f 3 "$config/installed.sha256" 2>/dev/null); do
        [ ! -e "$config/$file" ] || mv -v "$config/$file" "$config/$file.$aside"
    done
}

# Leaves a directory ready for new data. The old data stays on its disk, and nothing is deleted or overwritten.
move_data_aside() {
    [ -e "$1" ] || return 0
    if [ ! -L "$1" ] && ! mountpoint -q "$1"; then
        [ -z "$(ls -A "$1")" ] || mv -vT "$1" "$1.$aside"
        return
    fi

    # A disk of its own keeps its place, so only its contents move.
    mkdir -p "$1/$partly_aside"
    find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name 'replaced-*' ! -name node.json \
        -exec mv --backup=numbered -t "$1/$partly_aside" {} +
    # This file moves last. Until then, it keeps other nodes out of the directory.
    [ ! -e "$1/node.json" ] || mv --backup=numbered -t "$1/$partly_aside" "$1/node.json"
    rmdir "$1/$partly_aside" 2>/dev/null || mv -vT "$1/$partly_aside" "$1/$aside"
}

create_directories() {
    for dir in $data_dirs; do
        install -d -o "$user" -g "$group" -m 750 "$dir/"
    done
    for dir in $shared_dirs; do
        [ -d "$dir" ] || install -d -o "$user" -g "$group" -m 750 "$dir"
        [ "$(stat -Lc %U "$dir")" = "$user" ] || echo "warning: $user must write to $dir, but does not own it" >&2
    done
    [ -d "$config" ] || install -d -g "$group" -m 750 "$config"
}

# The flag is lost with the data, so nodes that lose all their disks wait for a restore.
allow_bootstrap() {
    [ -n "$node_data" ] || return 0
    if [ -e bootstrap ] && [ "$replace" != --replace-node ]; then
        echo ROWLOCK_NODE_BOOTSTRAP=--bootstrap >"$bootstrap"
    elif grep -q -e --peers config/node.conf; then
        echo "Node $node begins no empty cluster. Without data, it waits for a restore or \`rowctl node repair\`."
    fi
}

# Unchanged files of a removed service are only copies, and the cluster's folder still has their keys.
remove_unused_files() {
    [ -f "$config/installed.sha256" ] || return 0
    while read -r sum file; do
        if [ ! -e "config/$file" ] && has_sum "$file" "$sum"; then
            rm "$config/$file"
        elif [ ! -e "config/$file" ] && [ -e "$config/$file" ]; then
            echo "warning: $config/$file was changed, and stays although it is unused. It may have secrets" >&2
        fi
    done <"$config/installed.sha256"
}

# The mark comes before the files, so that an older folder is refused even if this installation is interrupted.
install_mark() {
    tail -n 1 history 2>/dev/null | write_private "$config/installed.mark"
}

# Replaces a file with the standard input, in one step. The `install` of uutils, which Ubuntu uses, fails to copy a pipe
# over an existing file.
write_private() {
    (umask 077 && cat >"$1.new")
    mv "$1.new" "$1"
}

install_files() {
    echo "$identity" >"$config/installed.new"
    mv "$config/installed.new" "$config/installed"
    [ "$is_rehearsal" = false ] || echo "$cluster" >"$config/rehearsal"
    rm -f bootstrap

    (cd config && echo "$files" | xargs sha256sum) | write_private "$config/installed.sha256"
    for file in $files; do
        # Running services read their certificates again, and must not find half a file.
        install -D -o "$user" -g "$group" -m 600 "config/$file" "$config/$file.new"
        mv "$config/$file.new" "$config/$file"
    done

    if [ -n "$pictures" ] && [ -d pictures ]; then
        find pictures -type f -exec install -o "$user" -g "$group" -m 600 -t "$pictures" {} +
    fi
}

# A file that was moved aside is deleted if the cluster's folder has all that is in it. Any other may be the only copy of
# a key, so it is only named.
review_aside_files() {
    for path in "$config"/*.replaced-* "$config"/tls/*.replaced-*; do
        [ -f "$path" ] || continue
        file="${path#"$config"/}"
        file="${file%.replaced-*}"

        if cmp -s "config/$file" "$path" || has_only_known_keys "$file" "$path"; then
            rm "$path"
        else
            echo "warning: $path was moved aside, and may have secrets. Delete it once you don't need it" >&2
        fi
    done
}

# Takes the name of a key file, and the path of a copy. The cluster's folder keeps retired keys too.
has_only_known_keys() {
    case "$1" in token.key | ticket.key | webhook.key) ;; *) return 1 ;; esac

    known="$(cat retired-keys 2>/dev/null || true)"
    [ ! -f "config/$1" ] || known="$known $(hash_keys "config/$1")"
    hashes="$(hash_keys "$2")" || return
    for hash in $hashes; do
        case "$known" in *"$hash"*) ;; *) return 1 ;; esac
    done
}

# Without one of these services, a node starts before the clock is set.
wait_for_clock_at_boot() {
    if systemctl is-active --quiet systemd-timesyncd; then clock=systemd-time-wait-sync; else clock=chrony-wait; fi
    systemctl enable --quiet "$clock" || echo "warning: nothing waits for the clock at boot: install chrony" >&2
}

enable_services() {
    wait_for_clock_at_boot
    for unit in $units; do
        systemctl enable --quiet "$unit"
    done
    echo "Installed $identity. No service was started or restarted."
}

start_services() {
    wait_for_clock_at_boot

    started='' failed=''
    for unit in $units; do
        if systemctl is-active --quiet "$unit"; then
            systemctl enable --quiet "$unit"
        elif start_unit "$unit"; then
            started="$started $unit"
        else
            failed="$failed $unit"
        fi
    done

    # Without Type=notify, every start succeeds. Even with it, a store or a cluster can refuse a service a moment later.
    [ -z "$started" ] || sleep "$watch_seconds"
    for unit in $started; do
        systemctl is-active --quiet "$unit" || failed="$failed $unit"
    done
    [ -z "$failed" ] || report_failed_start

    echo "Installed $identity, and started $units."
    [ "$started" = " $units" ] || echo "To apply changed settings, restart them, one machine at a time."
}

start_unit() {
    # A unit may be waiting for its next restart, or have reached a start limit.
    systemctl stop "$1"
    systemctl reset-failed "$1" 2>/dev/null || true
    systemctl enable --quiet --now "$1"
}

report_failed_start() {
    for unit in $failed; do
        echo "install: $unit did not start. The last lines of its log are:"
        journalctl --quiet --no-pager --lines 15 --unit "$unit" || true
    done >&2
    echo "install: the files are in place. Correct the cause, and run this command again." >&2
    exit "$not_started_status"
}

main "$@"
