#!/bin/sh
# A mock of systemctl that runs the units in `units` as real processes. Its state is in the test's home directory.
#
# It writes to `outages` if a service is stopped while the others can't do without it. Two commands are its own:
# `signal NAME UNIT`, and `end-all`.
cd || exit
echo "$*" >>systemctl.log
mkdir -p run enabled logs
for unit; do :; done

# Sets `pid`. The environment tells our process from one that has ended, and from a stranger with its number.
is_running() {
    pid=0
    [ -f "run/$1" ] && read -r pid <"run/$1" && grep -qszx "HOME=$HOME" "/proc/$pid/environ"
}

start() {
    ! is_running "$unit" || return 0
    file="$HOME/../units/$unit"
    variables="$(sed -n -e 's/^Environment=//p' -e 's/^EnvironmentFile=-\(.*\)/[ ! -e \1 ] || . \1/p' \
        -e 's/^EnvironmentFile=\(.*\)/. \1/p' "$file")" || exit
    command="$(sed -n 's/^ExecStart=//p' "$file")"

    # Descriptor 9 is the caller's lock.
    (set -af && unset ROWLOCK_CONFIG && eval "$variables" && eval "exec $command") </dev/null >>"logs/$unit" 2>&1 9<&- &
    echo $! >"run/$unit"
    echo "$unit" >>starts
    while program="$(readlink "/proc/$!/exe")"; do
        case "$program" in */rowctl | */rowlock-*) break ;; esac
        /bin/sleep 0.01
    done
}

stop() {
    is_running "$unit" || return 0
    own="$pid"
    case "$unit" in
    rowlock-node-*) need_others rowlock-node 2 ;;
    rowlock-api-*) need_others rowlock-api 1 ;;
    esac
    end TERM "$own"
    rm "run/$unit"
}

need_others() {
    count=0
    for other in "run/$1"-*; do
        [ "$other" = "run/$unit" ] || ! is_running "${other#run/}" || count=$((count + 1))
    done
    [ "$count" -ge "$2" ] || echo "$unit" >>outages
}

end() {
    kill -s "$1" "$2"
    kill -s CONT "$2" 2>/dev/null
    while [ -e "/proc/$2/exe" ]; do /bin/sleep 0.02; done
}

show() {
    if is_running "$unit"; then state=active; else state=inactive pid=0; fi
    if [ -e "enabled/$unit" ]; then enabled=enabled; else enabled=disabled; fi
    case "$*" in
    *--value*) echo "$pid" ;;
    *FragmentPath*) echo "FragmentPath=$HOME/../units/$unit" ;;
    *) printf '%s\n' "ActiveState=$state" "UnitFileState=$enabled" "InvocationID=$pid" "MainPID=$pid" ;;
    esac
}

case "$*" in
show*) show "$@" ;;
is-active*) is_running "$unit" ;;
start*) start ;;
stop*) stop ;;
enable*--now*) touch "enabled/$unit" && start ;;
enable*) touch "enabled/$unit" ;;
disable*--now*) rm -f "enabled/$unit" && stop ;;
disable*) rm -f "enabled/$unit" ;;
signal*) is_running "$unit" && kill -s "$2" "$pid" ;;
end-all) for file in run/*; do ! is_running "${file#run/}" || end KILL "$pid"; done ;;
esac
