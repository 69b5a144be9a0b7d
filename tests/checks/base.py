"""How to make the checks of base fail."""

from primetime.core.distributions import CONVERGED_FOR
from primetime.drivers.ssh.on_server import BEGIN, END
from primetime.drivers.ssh.revoked_keys import REVOKED, fingerprint
from roles.base.settings import Base
from tests.checks.breaking import (
    CONVERGED,
    NO_FILTER,
    OPENED,
    Break,
    changed,
    commanded,
    fewer_files,
    logged,
    opened,
    outage,
)
from tests.support.waiting import stretch

RULE = "nft add table inet stranger && nft add chain inet stranger in '{ type filter hook input priority -10; }' &&"
CONTROLLER = "$(ip -4 route show default | cut -d' ' -f3)"
PROCESS = ("Type=exec", "ExecStart=", "ExecStart=/bin/sleep infinity")  # for a unit that has done its work
FIRST = "tcp flags syn / syn,ack"  # packets of a connection: what a host has begun, and this session, go on
MEND = "nft delete table inet stranger"
CLOSED_S = stretch(60)  # longer than `verify` waits for a kept login and then for a new one
LISTENER = "import socket, time; s = socket.create_server((str(), 5)); time.sleep(900)"
DISK = "/etc/systemd/system/primetime-disk.service"  # as on EC2
UPGRADES = "/etc/apt/apt.conf.d/99stranger"

DATE = "/usr/local/bin/date"
HOUR_LATE = r'#!/bin/sh\ntest "$1" = -u && set -- -d "-1 hour" "$@"\nexec /usr/bin/date "$@"\n'
# Without any sshd, `verify` could not log in, and would only name "answers ssh". So another unit serves while the
# declared one is stopped.
OTHER_SSHD = "--unit=other-sshd -p Type=notify -p KillMode=process -p RuntimeDirectory=sshd /usr/sbin/sshd -D"

BREAKS = {
    "ssh is running": outage(
        f"systemctl stop ssh && systemd-run -q {OTHER_SSHD}", "systemctl stop other-sshd; systemctl start ssh"
    ),
    "answers ssh": Break(
        # it mends itself: nobody gets in to do it
        f"systemd-run -q --on-active={CLOSED_S:.0f} --unit=mend-stranger nft delete table inet stranger; "
        f"{RULE} nft add rule inet stranger in tcp dport {Base().ssh_port} drop",
        "",
    ),
    "it is converged for its release": changed(
        CONVERGED_FOR, "s/.*/jammy/", f"base: {CONVERGED}Record the release of the distribution"
    ),
    "all host names resolve": changed(
        "/etc/hosts", "$ d", f"base: {CONVERGED}Write /etc/hosts with the nodes that this host uses"
    ),
    "disks have free space": Break(  # a small disk of its own, and full
        "mkdir -p /srv/full && mount -t tmpfs -o size=4m full /srv/full && ! cat /dev/zero > /srv/full/zeros",
        "umount /srv/full && rmdir /srv/full",
    ),
    "data is on the persistent disk": Break(
        f"printf '[Service]\nExecStart=/bin/true vol-1 /srv/none\n' > {DISK}", f"rm {DISK}"
    ),
    "the journal has a size limit": changed(
        "/etc/systemd/journald.conf.d/primetime.conf", "/SystemMaxUse/ d", f"base: {CONVERGED}*the journal*"
    ),
    "the journal is within its size limit": Break(
        f"fallocate -l {Base().journal_max_mb + 8}M /var/log/journal/broken", "rm /var/log/journal/broken"
    ),
    "automatic upgrades are off": Break(
        f"echo 'APT::Periodic::Unattended-Upgrade \"1\";' > {UPGRADES}", f"rm {UPGRADES}"
    ),
    "the clock is synchronised": Break(f"printf '{HOUR_LATE}' > {DATE}; chmod 755 {DATE}", f"rm {DATE}"),
    "ports open to other hosts match the declaration": Break(
        f"{RULE} nft add rule inet stranger in iif != lo ip saddr != {CONTROLLER} {FIRST} drop", MEND
    ),
    "ports open to the control machine match the declaration": Break(
        f"{RULE} nft add rule inet stranger in ip saddr {CONTROLLER} tcp dport != {Base().ssh_port} {FIRST} drop",
        MEND,
    ),
    "nothing listens on undeclared ports": Break(
        f"systemd-run -q --unit=stranger python3 -c '{LISTENER}'", "systemctl stop stranger"
    ),
    "the active firewall rules match the file": Break(
        "nft insert rule inet primetime input tcp dport 5 accept",
        "systemctl reload primetime-firewall",
        (f"base: {CONVERGED}Restore the firewall's rules in the kernel",),
    ),
    "an ordinary account cannot reach restricted ports": Break(
        "nft delete table inet primetime_users",
        "systemctl reload primetime-firewall",
        (
            "base: the active firewall rules match the file",
            f"base: {CONVERGED}Restore the firewall's rules in the kernel",
            "collector: the web server cannot connect to the store",
        ),
    ),
    "no revoked key is authorized": changed(
        "/root/.ssh/authorized_keys",
        rf"1 i {BEGIN}\n{REVOKED}{fingerprint('AAAAAAAA')} former\n{END}\nssh-ed25519 AAAAAAAA",
        f"base: {CONVERGED}Authorize the operators' keys for root",
        f"base: {CONVERGED}Check that no revoked key is authorized",
    ),
    "primetime-firewall has a system call filter": opened("base", "primetime-firewall", (*NO_FILTER, *PROCESS)),
    "primetime-firewall cannot reach undeclared networks": opened(
        "base",
        "primetime-firewall",
        ("RestrictAddressFamilies=AF_INET", *OPENED["test_cannot_reach_undeclared_networks"]),
    ),
    "primetime-firewall has its declared open file limit": fewer_files("primetime-firewall", *PROCESS),
    "primetime-firewall writes no log files": logged("primetime-firewall", *PROCESS),
    "matches the declaration": changed(
        "/etc/hosts", "$ a # by hand", f"base: {CONVERGED}Write /etc/hosts with the nodes that this host uses"
    ),
}

UNIT = "primetime-base-exporter"
EXPORTER = {
    "exports host metrics": commanded(UNIT, "s/--collector.loadavg//"),
    "matches the declaration": changed(
        f"/etc/systemd/system/{UNIT}.service", "$ a # by hand", f"base/exporter: {CONVERGED}*the host's exporter*"
    ),
}
