"""Lists and installs the package updates of a host, and reboots it, over ssh.

The program for the host is sent with each call, so a host needs no converge first.
"""

from __future__ import annotations

import json
import re
import shlex
from contextlib import suppress
from dataclasses import dataclass

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.files import source_files
from primetime.core.paths import PACKAGE, page, project
from primetime.core.waiting import scale_by_load, wait_for
from primetime.inventory.model import Inventory
from primetime.rolespec import role_folders
from primetime.rolespec.dependencies import role
from primetime.topology import NodeSpec

_PIN = re.compile(r"""["']([a-z0-9][a-z0-9.+-]+=\d[\w.+~:-]*)["']""")
PROGRAM = PACKAGE / "agents/standalone/base/updates.py"
METRICS = "/etc/primetime/base/exporter/updates.prom"
APT_S = 1800.0
REBOOT_S = 600.0  # a server's firmware takes minutes
ASK_S = 20.0
# A container may keep the boot id of its machine, but not the start time of its first process.
_BOOT = "cat /proc/sys/kernel/random/boot_id; cut -d' ' -f22 /proc/1/stat"


@dataclass(frozen=True)
class Scope:
    """The updates that are wanted. Without `packages`, those of all packages."""

    security: bool = False
    packages: tuple[str, ...] = ()

    @property
    def words(self) -> list[str]:
        """As options of `patch`."""
        of_packages = [f"--package={name}" for name in self.packages]
        return ["--security", *of_packages] if self.security else of_packages

    def options(self, inventory: Inventory, node: NodeSpec) -> list[str]:
        """As options of the host's program."""
        return [*self.words, *(f"--pin={pin}" for pin in _find_pins(inventory, node))]


@dataclass(frozen=True)
class Update:
    """A new version of a package. `old` is empty if another update needs it as a new package."""

    package: str
    old: str
    new: str
    security: bool

    def __str__(self) -> str:
        text = f"{self.package} {self.old or '(new)'} -> {self.new}"
        return f"{text} (security)" if self.security else text


@dataclass(frozen=True)
class Pending:
    """The work on one host. `kept_back` are held and pinned packages, and those whose update would remove others."""

    updates: tuple[Update, ...] = ()
    kept_back: tuple[str, ...] = ()
    reboot_reason: str = ""
    is_interrupted: bool = False  # an earlier installation is unfinished
    not_installed: tuple[str, ...] = ()  # of the packages that were asked for

    def __bool__(self) -> bool:
        return bool(self.updates or self.reboot_reason or self.is_interrupted)


def pending(inventory: Inventory, node: NodeSpec, scope: Scope) -> Pending:
    """Refresh a host's package lists, and return its updates. Raises PrimetimeError if a source does not answer."""
    try:
        listed = json.loads(_call(inventory, node, "list", *scope.options(inventory, node)))
    except PrimetimeError as error:
        retry = inventory.topology.command("ssh", node.name, "--", "apt-get", "update")
        raise PrimetimeError(f"cannot list the updates of {error}", hint=f"see {retry}") from None
    updates = tuple(Update(**update) for update in listed["updates"])
    kept_back, not_installed = tuple(listed["kept_back"]), tuple(listed["not_installed"])
    return Pending(updates, kept_back, listed["reboot_reason"], listed["is_interrupted"], not_installed)


def require_same_majors(inventory: Inventory, node: NodeSpec, work: Pending) -> None:
    """Raise NotAsDeclared if the updates bring a new release of the distribution, or a major one of PostgreSQL."""
    for update in work.updates:
        if update.package == "base-files" and _major(update.old) != _major(update.new):
            raise NotAsDeclared(
                f"{node.name}: apt's sources offer another release of the distribution ({update}), so nothing was done",
                hint=f"correct the sources, or upgrade the host as in {page('run/debian.md')}",
            )
        if "warehouse" in node.groups and not update.old and re.fullmatch(r"postgresql-\d+", update.package):
            hold = inventory.topology.command("ssh", node.name, "--", "apt-mark", "hold", "postgresql")
            raise NotAsDeclared(
                f"{node.name}: {update.package} cannot read the warehouse's data, so nothing was done",
                hint=f"keep the present version with {hold}, "
                f'or follow "Upgrade PostgreSQL" in {page("data/warehouse.md")}',
            )


def download(inventory: Inventory, node: NodeSpec, scope: Scope) -> None:
    _call(inventory, node, "download", *scope.options(inventory, node))


def install(inventory: Inventory, node: NodeSpec, scope: Scope) -> None:
    """Install the updates, and correct the metrics of waiting ones."""
    _call(inventory, node, "install", *scope.options(inventory, node))
    if "base_exporter" in node.groups:
        with suppress(PrimetimeError):  # the host has no exporter yet
            _call(inventory, node, "export", METRICS)


def reboot_reason(inventory: Inventory, node: NodeSpec) -> str:
    """The reason why the host still runs old code, or an empty string."""
    return _call(inventory, node, "reboot-reason")


def reboot(inventory: Inventory, node: NodeSpec) -> None:
    """Reboot a host, and wait until it answers again. Raises PrimetimeError if it does not."""
    host = inventory.host(node.name)
    boot_before = host.run(_BOOT)
    host.run("systemd-run --quiet --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot")

    def is_back() -> bool:
        try:
            return host.run(_BOOT, ASK_S) != boot_before
        except PrimetimeError:
            return False

    within_s = scale_by_load(REBOOT_S)
    if not wait_for(is_back, within_s, every_s=1.0):
        raise PrimetimeError(f"{node.name} is not back {within_s:.0f} s after its reboot")


def _major(version: str) -> str:
    return re.split(r"\D", version)[0]


def _call(inventory: Inventory, node: NodeSpec, *arguments: str) -> str:
    command = ["python3", "-c", PROGRAM.read_text(), *arguments]
    return inventory.host(node.name).run(shlex.join(command), APT_S)


def _find_pins(inventory: Inventory, node: NodeSpec) -> list[str]:
    """Texts like `jq=1.6-2.1` in the settings and code of a host. One that names no installed version does no harm."""
    own_roles = sorted(filter(role_folders.is_own, set(map(role, node.groups))))
    patterns = [f"roles/{name}/*.py" for name in own_roles]
    if role_folders.has_own_deploy():
        patterns += ["deploy.py", "tasks/**/*.py"]
    code = [file.read_text(errors="replace") for pattern in patterns for file in source_files(project(), pattern)]
    uncommented = re.sub(r"(?m)^\s*#.*", "", "\n".join(code))
    return sorted(set(_PIN.findall(f"{inventory.settings(node)!r}\n{uncommented}")))
