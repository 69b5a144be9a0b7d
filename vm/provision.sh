#!/bin/sh
# Makes this Debian machine run the demo, now and at every boot, and prints its addresses: docs/start/demo.md.
# For a machine that does nothing else: a VM of Vagrant or Lima, WSL2, or the instance of a cloud demo.
#
#   sh provision.sh [OPTIONS OF stage]   in a project folder, it takes that along
#   sh provision.sh --clean              deletes the hosts, all secrets and this machine's identity, for a box
set -eu
umask 022

top=/opt/primetime-demo
unit=primetime-demo
log=/run/$unit.log
variables="PRIMETIME_TOPOLOGY PRIMETIME_DEMO_OPTIONS PRIMETIME_TIME_FACTOR"
source=$(cd "$(dirname "$0")/.." && pwd)

fail() { printf '%s\n' "primetime: $*" >&2 && exit 1; }
quoted() { printf " '%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

copy() { # FROM TO, without hidden files and with Unix line endings
    mkdir "$2"
    tar -C "$1" -c --exclude './.*' --exclude '*/.[!.]*' --exclude '*.box' --exclude __pycache__ \
        --exclude node_modules --exclude venv --exclude ./tests . | tar -C "$2" -x --no-same-owner --no-same-permissions
    grep -rlIZ "$(printf '\r')\$" "$2" | xargs -0r sed -i 's/\r$//'
    chmod -R u+w,a+rX "$2"
}

write_defaults() {
    for name in $variables; do
        ! value=$(printenv "$name") || printf '%s\n' "[ \"\${$name:-}\" ] || export$(quoted "$name=$value")"
    done
}

write_command() { # the command `primetime` of this machine
    echo '#!/bin/sh'
    echo "export HOME=/root && . $top/defaults"
    [ ! -d "$new/project" ] || echo "export PRIMETIME_PROJECT=$top/project"
    echo "exec sh $top/primetime/bin/primetime \"\$@\""
}

launcher() { # how the user has reached this machine, for hints: primetime/core/messages/launcher.py
    host_name=$(uname -n)
    if [ "${PRIMETIME_LAUNCHER:-}" ]; then
        echo "$PRIMETIME_LAUNCHER"
    elif [ "${SUDO_USER:-}" = vagrant ]; then
        echo vagrant
    elif [ "${WSL_DISTRO_NAME:-}" ]; then
        echo "wsl:$WSL_DISTRO_NAME"
    elif [ -d /mnt/lima-cidata ]; then
        echo "lima:${host_name#lima-}"
    else
        echo machine
    fi
}

write_service() { # OPTIONS OF stage. The log has the live page's token.
    echo "umask 077 && exec >$log 2>&1 && umask 022 && set -e"
    printf '%s\n' "export$(quoted "PRIMETIME_LAUNCHER=$(launcher)")"
    for name in PRIMETIME_PORT PRIMETIME_SHARE; do # Vagrant's, which its hints repeat
        ! value=$(printenv "$name") || printf '%s\n' "export$(quoted "$name=$value")"
    done
    printf '%s\n' ". $top/primetime/vm/run-demo.sh" "run_demo $top/command ${PRIMETIME_DEMO_OPTIONS:-}"
    printf %s serve_page
    for word; do quoted "$word"; done
    echo
}

install_units() {
    ln -sf $top/command /usr/local/bin/primetime
    echo 'DPkg::Lock::Timeout "600";' >/etc/apt/apt.conf.d/60$unit # a new machine may be upgrading itself
    mkdir -p /etc/systemd/system/ssh.service.d
    printf '[Service]\nExecStartPre=\nExecStartPre=ssh-keygen -A\n' >/etc/systemd/system/ssh.service.d/$unit.conf
    cat >/etc/systemd/system/$unit.service <<END
[Unit]
Description=primetime's demo and its live page
After=network.target

[Service]
ExecStart=/bin/sh $top/service
KillSignal=SIGINT
KillMode=mixed

[Install]
WantedBy=multi-user.target
END
    systemctl daemon-reload
    systemctl --quiet enable $unit
}

stop() {
    ! systemctl --quiet is-active $unit || systemctl stop $unit
    rm -f $log
}

install() { # OPTIONS OF stage. A demo that runs with the same files and options is left alone.
    new=$top.new
    rm -rf $new && mkdir $new && trap 'rm -rf $new' EXIT
    copy "$source" $new/primetime
    project=$PWD
    if [ "$source" = $top/primetime ]; then # a packaged box
        project=$top/project
        . $top/defaults
    fi
    [ ! -f "$project/primetime.toml" ] || copy "$project" $new/project
    write_defaults >$new/defaults
    write_command >$new/command && chmod 755 $new/command
    write_service "$@" >$new/service
    if ! diff -rq $new $top >/dev/null 2>&1 || ! systemctl --quiet is-active $unit; then
        stop
        rm -rf $top && mv $new $top
        install_units
        systemctl start $unit
    fi
}

follow() { # prints the log until the live page answers
    shown=0
    while sleep 1; do
        state=$(systemctl is-active $unit || true)
        lines=$(wc -l 2>/dev/null <$log || echo 0)
        new_lines=$(tail -n +$((shown + 1)) $log 2>/dev/null | head -n $((lines - shown)))
        shown=$lines
        printf '%s\n' "$new_lines" | grep -Ev "^(\$|press Ctrl-C)" || true
        [ "$state" = active ] || fail "the demo has not started: see above"
        ! printf %s "$new_lines" | grep -q '^press Ctrl-C' || return 0
    done
}

overwrite_free_blocks() {
    echo "overwriting the free blocks, which a box contains too: this takes some minutes"
    for reserve in /sys/fs/ext4/*/reserved_clusters; do # until the next boot; not even root could write to them
        [ ! -e "$reserve" ] || echo 0 >"$reserve"
    done
    sync && exec 3>/zeros && rm /zeros
    for size in 16M 4k 4k; do
        dd if=/dev/zero bs=$size >&3 2>/dev/null || sync # it ends when the disk is full
    done
    exec 3>&-
}

clean() {
    stop
    $top/command down --yes
    find /root/.primetime /etc/ssh/ssh_host_* -type f -exec shred -n 0 -z {} + # for other file systems than ext4
    rm -rf /root/.primetime /root/.bash_history /home/*/.bash_history /var/cache/primetime-source* /etc/ssh/ssh_host_* \
        /var/lib/systemd/random-seed /var/lib/dbus/machine-id /var/log/journal/*
    : >/etc/machine-id
    overwrite_free_blocks
}

[ "$(id -u)" = 0 ] || fail "run this as root, for example with sudo"
[ -d /run/systemd/system ] ||
    fail "systemd does not run. In WSL2, write the lines [boot] and systemd=true to /etc/wsl.conf, and run wsl --shutdown"
if [ "${1:-}" = --clean ]; then
    clean
else
    [ $# != 0 ] || set -- --share 127.0.0.1
    install "$@"
    follow
fi
