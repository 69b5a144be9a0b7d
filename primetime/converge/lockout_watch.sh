#!/bin/bash
# Saves and restores what a login by ssh depends on. Arguments: an action, and the folder of the saved state.
set -eu
action=$1 saved=$2
if [[ $action == save ]]; then
    rm -rf "${saved%-*}"-*
    mkdir -m 700 "$saved"
    printf %s "$BASH_EXECUTION_STRING" >"$saved/program"
    getent passwd "${SUDO_USER:-root}" >"$saved/account"
fi
[[ -d $saved ]] || exit 0
IFS=: read -r user _ _ _ _ home shell <"$saved/account"
keys=$home/.ssh/authorized_keys
root_login=/etc/systemd/system/ssh.service.d/primetime.conf
of_sshd=(/etc/ssh /etc/default/ssh /etc/systemd/system/ssh.service{,.d})
paths=("${of_sshd[@]}" "$keys" /etc/hosts.{allow,deny} /etc/pam.d/sshd /etc/security/access.conf /etc/sudoers{,.d})

describe() { find "$1" -printf '%P %y %m %U %G %l\n' 2>/dev/null | sort; }

copy() { mkdir -p "${2%/*}" && cp -aT "$1" "$2"; }

differs() {
    [[ $(describe "$1") != "$(describe "$saved/files$1")" ]] ||
        { [[ -e $1 ]] && ! diff -qr --no-dereference "$1" "$saved/files$1" >/dev/null; }
}

has_a_saved_key() { grep -o 'AAAA[^ ]*' "$saved/files$keys" | grep -qFf - "$keys"; }

# Prints the name of each thing that it restores.
restore() {
    for path; do
        differs "$path" || continue
        if [[ -z $(describe "$saved/files$path") ]]; then
            rm -rf "$path"
        else
            copy "$saved/files$path" "$path.primetime" && rm -rf "$path" && mv -T "$path.primetime" "$path" || return
        fi
        echo "$path"
    done
    [[ $(getent passwd "$user") == *":$shell" ]] || { usermod --shell "$shell" "$user" && echo "the shell of $user"; }
}

restart_sshd() {
    systemctl daemon-reload
    systemctl reset-failed ssh || true
    systemctl restart ssh
}

# Prints the name of each table that it deletes.
unblock() {
    nft list tables | grep -vxFf "$saved/tables" | while read -r table; do
        nft "delete $table" && echo "the firewall's $table (until the next boot)"
    done
}

# Whether the other end of a connection has not acknowledged this host's data for 20 s.
is_cut() {
    local socket queued
    socket=$(ss -Htni state established "( sport = :$2 and dport = :$1 )")
    read -r _ queued _ <<<"$socket"
    [[ $socket =~ lastack:([0-9]+) ]] && ((queued > 0 && BASH_REMATCH[1] > 20000))
}

case $action in
save)
    nft list tables >"$saved/tables" || rm "$saved/tables"
    for path in "${paths[@]}"; do
        [[ -z $(describe "$path") ]] || copy "$path" "$saved/files$path"
    done
    ;;
reload) # a role may leave that to the next boot
    for path in "${of_sshd[@]}"; do
        differs "$path" || continue
        [[ ! -e $root_login ]] || exec systemctl restart ssh # which computes its options again
        systemctl try-reload-or-restart ssh
        break
    done
    ;;
inspect) # for a host that has no key to log in to itself
    options=()
    [[ ! -e $root_login ]] || options=(-oPermitRootLogin=prohibit-password "-oAllowUsers=root" "-oAllowGroups=root")
    refusing='permitrootlogin (no|forced.*)|pubkeyauthentication no|deny(users|groups) (root|\*)'
    settings=$(sshd -T "${options[@]}" -C user=root,host=localhost,addr=127.0.0.1)
    if differs /etc/ssh; then
        ! grep -xE "$refusing" <<<"$settings" || exit 1
        for list in allowusers allowgroups; do
            grep -qE "^$list (root|\*)(@|$)" <<<"$settings" || ! grep "^$list " <<<"$settings" || exit 1
        done
    fi
    ! differs "$keys" || has_a_saved_key || { echo "$keys has lost its keys" && exit 1; }
    ! getent passwd "$user" | grep -E '/(nologin|false)$'
    ;;
restore)
    restore "${paths[@]}"
    systemctl --quiet is-active ssh || echo "the service ssh"
    restart_sshd
    ;;
unblock)
    unblock
    ;;
watch) # the further arguments are those of SSH_CONNECTION
    while sleep 1 && [[ -d $saved && $# == 6 ]]; do
        is_cut "$4" "$6" || continue
        unblock >>"$saved/cut"
        rules=$(nft --stateless list ruleset)
        systemctl reload primetime-firewall || true
        [[ $(nft --stateless list ruleset) == "$rules" ]] || echo "the rules of primetime's firewall" >>"$saved/cut"
        sleep 10
    done
    ;;
cut) # prints what `watch` has undone
    [[ ! -e $saved/cut ]] || cat "$saved/cut"
    ;;
abandon) # the converge has ended without a login. Meanwhile, another one may have revoked a key
    ! has_a_saved_key || cp -aT "$keys" "$saved/files$keys"
    [[ -z $(restore "${paths[@]}") ]] || restart_sshd
    rm -rf "$saved"
    ;;
forget)
    rm -rf "$saved"
    ;;
esac
