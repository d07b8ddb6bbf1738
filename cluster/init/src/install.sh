#!/bin/sh
# Installs this folder's settings, keys and systemd units, and starts the services. It can be repeated.
#
#     install [--ssh [USER@]HOST] [--no-start | --replace]
#
#     --ssh        install on that machine, with sudo, instead of on this one
#     --no-start   only copy the files, and don't call systemd
#     --replace    stop the services of another cluster here, and move its keys and data aside
set -eu
umask 022

# `rowctl cluster init` fills these in. No value has a character that the shell interprets, and spaces divide lists.
cluster='@CLUSTER@'
machine='@MACHINE@'
node='@NODE@'
user='@USER@'
config='@CONFIG@'
files='@FILES@'
unit_dir='@UNIT_DIR@'
units='@UNITS@'
other_units='@OTHER_UNITS@'
data_dirs='@DATA_DIRS@'
shared_dirs='@SHARED_DIRS@'
pictures='@PICTURES@'
bootstrap='@BOOTSTRAP@'

fail() {
    echo "install: $*" >&2
    exit 1
}

usage() {
    sed -n '2,8s/^# \{0,1\}//p' "$0" >&2
    exit "$1"
}

host='' mode=''
while [ $# -gt 0 ]; do
    case "$1" in
    --ssh)
        [ -n "${2:-}" ] || usage 2
        host="$2"
        shift
        ;;
    --no-start | --replace)
        [ -z "$mode" ] || usage 2
        mode="$1"
        ;;
    -h | --help) usage 0 ;;
    *) usage 2 ;;
    esac
    shift
done
CDPATH='' cd -- "$(dirname -- "$0")"

if [ -n "$host" ]; then
    copy=".rowlock-install-$cluster-$machine"
    # shellcheck disable=SC2029 # The name of the copy is chosen here.
    tar -cf - . | ssh -- "$host" "rm -rf $copy && mkdir -m 700 $copy && tar -C $copy -xof -"
    ssh -t -- "$host" "trap 'rm -rf $copy' EXIT; \$([ \$(id -u) = 0 ] || echo sudo) sh $copy/install $mode"
    rm -f bootstrap
    exit
fi

# Everything is checked before the first change.
[ "$(id -u)" = 0 ] || [ "$(id -un)" = "$user" ] || fail "run this with sudo"
for file in $files; do
    [ -f "config/$file" ] || fail "config/$file is missing: copy the whole folder"
done
if [ "$mode" != --no-start ]; then
    command -v rowctl >/dev/null || [ -x /usr/local/bin/rowctl ] || fail "install Rowlock's package first"
    systemctl daemon-reload || fail "systemd does not answer; --no-start only copies the files"
fi
identity="machine $machine of cluster $cluster"
installed="$(cat "$config/installed" 2>/dev/null || true)"
if [ "$installed" != "$identity" ]; then
    found=''
    for file in $files; do
        case "$file" in *.key) [ ! -e "$config/$file" ] || found="$config/$file" ;; esac
    done
    for dir in $data_dirs; do
        [ ! -e "$dir/node.json" ] || grep -q "$cluster" "$dir/node.json" || found="$dir"
    done
    if [ -n "$installed$found" ] && [ "$mode" != --replace ]; then
        fail "this host has ${installed:-"$found of another installation"}, and this folder is for $identity." \
            "Nothing was changed. --replace stops its services, and moves its keys and data aside"
    fi
else
    for dir in $data_dirs; do
        if [ -e "$dir/node.json" ] && grep '"node":' "$dir/node.json" | grep -qvw "$node"; then
            fail "$dir has the data of another node than $node. Nothing was changed." \
                "Correct \`node\` in the cluster file, or stop a replaced node and move its data away"
        fi
    done
    for key in token.key ticket.key webhook.key; do
        if [ -f "config/$key" ] && [ -f "$config/$key" ] && grep -qvxFf "config/$key" "$config/$key"; then
            fail "$config/$key has a key that this folder lacks, and keys are never overwritten." \
                "Nothing was changed. To give that key up, move the file away"
        fi
    done
fi

id "$user" >/dev/null 2>&1 || useradd --system --home-dir /var/lib/rowlock --shell /usr/sbin/nologin "$user"
group="$(id -g "$user")"
mkdir -p "$unit_dir"
for unit in $other_units; do
    if grep -qs 'rowctl cluster init' "$unit_dir/$unit"; then
        [ "$mode" = --no-start ] || systemctl disable --now --quiet "$unit"
        rm "$unit_dir/$unit"
        echo "Removed $unit, which this machine must no longer run."
    elif [ "$mode" = --replace ] && systemctl cat "$unit" >/dev/null 2>&1; then
        systemctl disable --now --quiet "$unit"
    fi
done
for unit in $units; do
    install -m 644 "systemd/$unit" "$unit_dir/$unit"
done
[ "$mode" = --no-start ] || systemctl daemon-reload

if [ "$installed" != "$identity" ] && [ "$mode" = --replace ]; then
    aside="replaced-$(date -u +%Y%m%dT%H%M%SZ)-$$"
    for unit in $units; do
        systemctl stop "$unit"
    done
    for path in $data_dirs $(for file in $files; do echo "$config/$file"; done); do
        [ ! -e "$path" ] || mv -v "$path" "$path.$aside"
    done
fi

for dir in $data_dirs; do
    install -d -o "$user" -g "$group" -m 750 "$dir"
done
for dir in $shared_dirs; do
    [ -d "$dir" ] || install -d -o "$user" -g "$group" -m 750 "$dir"
    [ "$(stat -Lc %U "$dir")" = "$user" ] || echo "warning: $user must write to $dir, but does not own it" >&2
done
[ -d "$config" ] || install -d -g "$group" -m 750 "$config"
if [ "$installed" != "$identity" ]; then
    # The flag is lost with the data, so nodes that lose all their disks wait for a restore.
    if [ -e bootstrap ] && [ -e config/node.conf ]; then
        echo ROWLOCK_NODE_BOOTSTRAP=--bootstrap >"$bootstrap"
    elif grep -qs -e --peers config/node.conf; then
        echo "Node $node begins no empty cluster. Without data, it waits for a restore or \`rowctl node repair\`."
    fi
    echo "$identity" >"$config/installed"
elif [ -f "$config/installed.sha256" ]; then
    # Unchanged files of a removed service are only copies, and the cluster's folder still has their keys.
    while read -r sum file; do
        if [ ! -e "config/$file" ] && echo "$sum  $config/$file" | sha256sum --check --status 2>/dev/null; then
            rm "$config/$file"
        fi
    done <"$config/installed.sha256"
fi
rm -f bootstrap
(cd config && echo "$files" | xargs sha256sum) | install -m 600 /dev/stdin "$config/installed.sha256"
for file in $files; do
    # Running services read their certificates again, and must not find half a file.
    install -D -o "$user" -g "$group" -m 600 "config/$file" "$config/$file.new"
    mv "$config/$file.new" "$config/$file"
done
if [ -n "$pictures" ] && [ -d pictures ]; then
    find pictures -type f -exec install -o "$user" -g "$group" -m 600 -t "$pictures" {} +
fi

if [ "$mode" = --no-start ]; then
    echo "Installed $identity. Start it with: systemctl enable --now $units"
    exit
fi
# Without one of these, a node starts before the clock is set.
if systemctl is-active --quiet systemd-timesyncd; then clock=systemd-time-wait-sync; else clock=chrony-wait; fi
systemctl enable --quiet "$clock" || echo "warning: nothing waits for the clock at boot: install chrony" >&2
for unit in $units; do
    systemctl enable --quiet --now "$unit"
done
echo "Installed $identity, and started $units."
[ "$installed" != "$identity" ] || echo "To apply changed settings, restart them, one machine at a time."
