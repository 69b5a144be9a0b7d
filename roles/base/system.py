"""Settings of the whole system. On a server, only those that a role needs or that the topology sets."""

import re

from pyinfra import host
from pyinfra.facts.files import Directory
from pyinfra.facts.server import Command
from pyinfra.operations import apt, files, systemd

from primetime.converge import server_owner, this_host
from primetime.converge.operations import kernel_settings
from primetime.converge.restart import restart_due, state_of
from primetime.core.distributions import NEEDED_PACKAGES
from primetime.drivers.ssh import kernel
from primetime.drivers.ssh.on_server import APT_CONFIG, CHRONY, SYSCTLS
from primetime.rolespec.settings import sysctls
from roles.base.guest import is_guest
from roles.base.settings import Base, Clock, is_managed

APT = "/etc/apt/apt.conf.d/60primetime"
# apt fails without its hook, so each is beside the configuration that names it
HOOK, SERVER_HOOK = "/etc/apt/primetime-keep-packages", "/etc/primetime/base/keep-packages"
NEEDRESTART = "/etc/needrestart/conf.d"
JOURNAL = "/etc/systemd/journald.conf.d/primetime.conf"
RESOLVER = "/etc/systemd/resolved.conf.d/primetime.conf"
# the kind of container, or `none` and the vendor of the machine
KIND_OF_MACHINE = (
    "cat /run/systemd/container 2>/dev/null || systemd-detect-virt --container || "
    "cat /sys/class/dmi/id/sys_vendor 2>/dev/null || true"
)
EC2_TIME = "169.254.169.123"  # Amazon's time service, on every instance (docs.aws.amazon.com, "Set the time")


def configure_apt(settings: Base, packages: list[str]) -> None:
    """`packages` are those of all roles. With -y, apt would remove any of them to resolve a conflict."""
    hook = SERVER_HOOK if is_guest() else HOOK
    files.template(
        name="List the packages that the roles need",
        src="templates/base/packages.j2",
        dest=NEEDED_PACKAGES,
        mode="644",
        packages=sorted({re.split("[=:/]", name)[0] for name in packages}),
    )
    files.put(
        name="Keep apt from removing these packages",
        src="primetime/agents/standalone/base/keep-packages",
        dest=hook,
        mode="755",
    )
    files.template(
        name="Let apt wait for other apt processes, and install no recommended packages",
        src="templates/base/server-apt.conf.j2" if is_guest() else "templates/base/apt.conf.j2",
        dest=APT_CONFIG if is_guest() else APT,
        mode="644",
        base=settings,
        hook=hook,
        needed=NEEDED_PACKAGES,
    )
    if is_guest():
        if is_managed("unattended_upgrades", host.data) and not settings.unattended_upgrades:
            files.put(name="Turn off automatic upgrades", src="templates/base/no-upgrades.conf", dest=APT, mode="644")
        else:
            server_owner.give_back(name="Restore the server's settings of apt", paths=[APT])
    if host.get_fact(Directory, path=NEEDRESTART):
        files.put(
            name="Keep needrestart from restarting the roles' services",
            src="templates/base/needrestart.conf",
            dest=f"{NEEDRESTART}/primetime.conf",
            mode="644",
        )


def configure_resolver() -> None:
    """Turn off the multicast protocols of systemd-resolved, on hosts that have it."""
    if is_guest():
        server_owner.give_back(name="Restore the server's settings of the resolver", paths=[RESOLVER])
        return
    state = state_of("systemd-resolved.service")
    if state.get("LoadState") != "loaded":
        return
    config = files.template(
        name="Turn off LLMNR and mDNS", src="templates/base/resolved.conf.j2", dest=RESOLVER, mode="644"
    )
    if state.get("ActiveState") == "active":  # a restart would start one that the host does not use
        systemd.service(
            name="Restart the resolver on its new configuration",
            service="systemd-resolved",
            restarted=True,
            _if=restart_due("systemd-resolved", config, reads=RESOLVER),
        )


def limit_journal(settings: Base) -> None:
    # A file from before `journal_max_days` can span more than a day. journald deletes it when its first line is too
    # old, whereas the log store deletes such a file when its last line is.
    managed = [name for name in ("journal_max_mb", "journal_burst") if is_managed(name, host.data)]
    if not managed and not settings.journal_max_days:
        server_owner.give_back(name="Restore the server's settings of the journal", paths=[JOURNAL])
        return
    journal = files.template(
        name="Limit the journal",
        src="templates/base/server-journald.conf.j2" if is_guest() else "templates/base/journald.conf.j2",
        dest=JOURNAL,
        mode="644",
        base=settings,
        managed=managed,
    )
    systemd.service(
        name="Restart the journal on its new limits",
        service="systemd-journald",
        restarted=True,
        _if=restart_due("systemd-journald", journal, reads=JOURNAL),
    )


def configure_kernel() -> None:
    at_boot = now = sysctls(host.groups)
    if is_guest():
        originals = server_owner.before()["sysctls"]
        decided = kernel.settings(now, host.get_fact(Command, command=kernel.command(now)), originals)
        unused = {key: value for key, value in originals.items() if key not in now and key in _written_keys()}
        owned = {setting.key: setting.chosen for setting in decided if setting.file}
        server_owner.give_back(name="Restore the server's kernel settings", sysctls=unused | owned)
        ours = [setting for setting in decided if not setting.file]
        at_boot = {setting.key: _number(setting.chosen, now[setting.key]) for setting in ours}
        now = {setting.key: _number(setting.target, now[setting.key]) for setting in ours}
    files.template(
        name="Write the kernel settings that roles need",
        src="templates/base/sysctl.conf.j2",
        dest=SYSCTLS,
        mode="644",
        sysctls=sorted(at_boot.items()),
    )
    kernel_settings(name="Apply the kernel settings that this host may change", wanted=now)


def _written_keys() -> list[str]:
    return str(host.get_fact(Command, command=f"sed -n 's/^-//p' {SYSCTLS} 2>/dev/null || true") or "").split()


def _number(text: str, otherwise: int) -> int:
    return int(text) if text.isdigit() else otherwise


def needs_chrony() -> bool:
    """Containers have the clock of their machine. A server keeps its time service, unless the topology has servers."""
    if not _kind_of_machine().startswith("none"):
        return False
    return not is_guest() or bool(this_host.settings(Base).time_servers) or not server_owner.before()["clocks"]


def synchronise_clock(settings: Base) -> None:
    if not needs_chrony():
        if is_guest():
            server_owner.give_back(name="Restore the server's time service", paths=[CHRONY])
        return
    default = EC2_TIME if "Amazon EC2" in _kind_of_machine() else "2.debian.pool.ntp.org"
    apt.packages(name="Install chrony", packages=this_host.packages(Clock))
    config = files.template(
        name="Write chrony.conf",
        src="templates/base/chrony.conf.j2",
        dest=CHRONY,
        mode="644",
        servers=settings.time_servers or (default,),
    )
    systemd.service(
        name="Restart chrony on its new configuration",
        service="chrony",
        restarted=True,
        _if=restart_due("chrony", config, reads=CHRONY),
    )
    systemd.service(name="Keep the clock synchronised", service="chrony", running=True, enabled=True)


def _kind_of_machine() -> str:
    return str(host.get_fact(Command, command=KIND_OF_MACHINE) or "")
