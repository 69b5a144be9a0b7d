"""Operations shared by several roles, where pyinfra has none or a slower one."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import Generator, Mapping, Sequence
from pathlib import Path
from typing import Any

import jinja2
from pyinfra import host, state
from pyinfra.api import FileUploadCommand, QuoteString, StringCommand, operation
from pyinfra.api.state import StateStage
from pyinfra.facts.deb import DebPackages
from pyinfra.facts.files import Directory
from pyinfra.facts.server import Command
from pyinfra.operations import files

from primetime.artifacts import debs
from primetime.artifacts.debs import DebSet
from primetime.converge import masked_secrets, this_host
from primetime.converge.facts.fast_ssh import NamedLocalConnector
from primetime.converge.packages import missing_packages
from primetime.converge.restart import state_of
from primetime.core import version
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.inventory.records import upgrade_stop
from primetime.topology.secrets.value import Value

__all__ = [
    "begin_service",
    "data_folder",
    "finish_packages",
    "install_debs",
    "kernel_settings",
    "note_version",
    "refresh_package_lists",
    "remove_other_versions",
    "rendered",
    "secret_file",
    "system_group",
    "system_user",
    "unpack_tar",
]

_FIRST_UNIT = "/etc/systemd/system/primetime-firewall.service"  # every release has written it on every host

_HASH = re.compile(r"[0-9a-f]{12,}(\.new|\.tar)?")  # with the remains of an interrupted `unpack_tar`
REFRESH_LISTS = program_beside(__file__, "refresh_lists.sh")
INSTALL_DISABLED = program_beside(__file__, "install_disabled.sh")
_DIFFERING_SYSCTLS = program_beside(__file__, "differing_sysctls.sh")
_WITHOUT_MOUNTS = program_beside(__file__, "without_mounts.sh")


@operation()
def system_group(group: str) -> Generator[StringCommand]:
    """Create a system group."""
    if host.get_fact(Command, command=f"getent group {group} || true"):
        host.noop(f"group {group} exists")
        return
    yield StringCommand("groupadd", "--system", group)


@operation()
def system_user(user: str, home: str = "/nonexistent", groups: Sequence[str] = ()) -> Generator[StringCommand]:
    """Create a user without a login, with its own group, and add it to `groups`.

    pyinfra's server.user reads all users, groups and keys of the host, which takes 0.2 s of CPU.
    """
    present_groups = str(host.get_fact(Command, command=f"id -Gn {user} 2>/dev/null || true") or "").split()
    if not present_groups:
        more = ["--groups", ",".join(groups)] if groups else []
        yield StringCommand(
            "useradd", "--system", "--user-group", "--shell", "/usr/sbin/nologin", "-d", home, *more, user
        )
        return
    missing = [group for group in groups if group not in present_groups]
    if missing:
        yield StringCommand("usermod", "--append", "--groups", ",".join(missing), user)
    else:
        host.noop(f"user {user} exists")


@operation()
def data_folder(path: str, user: str, mode: str) -> Generator[StringCommand]:
    """Create a folder that belongs to a user and its group. If it had another owner, so had its content.

    A data disk outlives its host, and the next host may give the user another id. chown changes the folder itself
    last, so an interrupted run is repeated.
    """
    existing = host.get_fact(Directory, path=path)
    if existing and (existing["user"], existing["group"]) != (user, user):
        yield StringCommand("chown", "-R", "-h", f"{user}:{user}", QuoteString(path))
    yield from files.directory._inner(path=path, user=user, group=user, mode=mode)


@operation()
def finish_packages() -> Generator[StringCommand]:
    """Finish interrupted installations of packages, for example after a host was killed.

    apt refuses to work until this is done. `apt-get check` waits for an apt that is still running.
    """
    audit = "ls /var/lib/dpkg/updates; dpkg --audit"
    if host.get_fact(Command, command=audit):
        yield StringCommand("apt-get check >/dev/null 2>&1; dpkg --configure -a")
    else:
        host.noop("no interrupted installation")


@operation()
def refresh_package_lists(packages: Sequence[str], wait_s: int) -> Generator[StringCommand]:
    """Fetch apt's package lists if any of `packages` is not installed. Waits up to `wait_s` for another apt.

    Cloud images have no lists, and those of an older image name versions that mirrors no longer have. The mirror
    decides which lists are old: apt does not download the others again. A source that fails is an error only if the
    packages cannot be found without it.
    """
    lacking = [package.partition("=")[0] for package in missing_packages(packages)]
    if lacking:
        yield StringCommand("bash", "-c", QuoteString(REFRESH_LISTS), str(wait_s), *map(QuoteString, lacking))
    else:
        host.noop("all packages are installed")


@operation()
def kernel_settings(wanted: Mapping[str, int]) -> Generator[StringCommand]:
    """Set kernel settings that this host can change. A container can change only those of its network."""
    pairs = " ".join(f"{key}={value}" for key, value in wanted.items())
    differing = shlex.join(["sh", "-c", _DIFFERING_SYSCTLS, "sh", *pairs.split()])
    due = str(host.get_fact(Command, command=differing) or "").split() if pairs else []
    if due:
        yield StringCommand("sysctl", "-q", "-w", *due)
    else:
        host.noop("all settings that this host can change are set")


@operation()
def unpack_tar(tar: str, into: str) -> Generator[StringCommand | FileUploadCommand]:
    """Unpack the local file `tar` into a new folder, atomically, so an existing folder is complete.

    The name of `into` includes the version of the content. The file is not compressed, since ssh transfers 150 MB/s
    and jars and wheels hardly shrink.
    """
    if host.get_fact(Directory, path=into):
        host.noop(f"{into} exists")
        return
    uploaded = f"{into}.tar"
    staging = f"{into}.new"
    yield StringCommand("mkdir", "-p", str(Path(into).parent))
    yield FileUploadCommand(tar, uploaded, remote_temp_filename=uploaded)
    yield StringCommand("rm", "-rf", staging, "&&", "mkdir", staging, "&&", "tar", "-xf", uploaded, "-C", staging)
    # Or a power cut could leave a folder of empty files. In a container, this would sync the disk of all its hosts.
    yield StringCommand("systemd-detect-virt", "--container", "--quiet", "||", "sync", "-f", staging)
    yield StringCommand("mv", staging, into, "&&", "rm", uploaded)


@operation()
def install_debs(packages: Sequence[str], image_root: str) -> Generator[StringCommand | FileUploadCommand]:
    """Install Debian packages from the control machine's cache, on a host created from this image."""
    installed = host.get_fact(DebPackages)
    lacking = [package for package in packages if package not in installed]
    if not lacking:
        host.noop("all are installed")
        return
    wanted = DebSet.of(packages, image_root)
    if state.current_stage == StateStage.Execute:  # a dry run fetches nothing
        debs.ensure(wanted, check=True)
    uploaded = "/var/cache/primetime-debs.tar"
    yield FileUploadCommand(str(wanted.tar), uploaded, remote_temp_filename=uploaded)
    yield StringCommand("bash", "-c", QuoteString(INSTALL_DISABLED), QuoteString(debs.INSTALL), uploaded, *lacking)


@operation()
def begin_service(unit: str) -> Generator[StringCommand]:
    """Start a new service without waiting for it, or for services that it is ordered after.

    An enabled service is left to the operation that keeps it running.
    """
    properties = state_of(unit)
    if properties.get("ActiveState") == "active" or properties.get("UnitFileState") == "enabled":
        host.noop(f"{unit} is running or enabled")
        return
    yield StringCommand("systemctl", "start", "--no-block", "--job-mode=ignore-dependencies", unit)


@operation()
def remove_other_versions(current: str) -> Generator[StringCommand]:
    """Remove folders beside `current` (`name-VERSION`) with the same name and another version.

    If the version is a hash, only other hashes count as versions. A folder with a mount in it stays.
    """
    name, _, present = current.rpartition("-")
    stem = f"{name}-"
    listing = host.get_fact(Command, command=f"ls -d {stem}* 2>/dev/null || true") or ""
    others = [path for path in str(listing).splitlines() if path != current and path.startswith(stem)]
    if _HASH.fullmatch(present):
        others = [path for path in others if _HASH.fullmatch(path.removeprefix(stem))]
    if others:
        unmounted = shlex.join(["sh", "-c", _WITHOUT_MOUNTS, "sh", *others])
        others = str(host.get_fact(Command, command=unmounted) or "").splitlines()
    if others:
        yield StringCommand("rm", "-rf", *map(QuoteString, others))
    else:
        host.noop(f"no other version than {current}")


@operation()
def secret_file(
    content: Value, dest: str, mode: str, user: str = "root", group: str = "root", tested_by: str = ""
) -> Generator[StringCommand]:
    """Write a secret to a file without exposing it elsewhere.

    files.put would print a diff, write in place, and leave the file readable until its mode is set. This operation
    passes the content by standard input, since arguments are visible in /proc, to a private file that it then renames.
    `tested_by` is a command that gets the path of that file, and keeps the old one in place by failing.
    """
    masked_secrets.refuse_in(content.text)
    text = content.text if content.text.endswith("\n") else f"{content.text}\n"
    place = shlex.quote(dest)
    new = shlex.quote(f"{dest}.new")
    wanted = f"{user} {group} {mode} {hashlib.sha256(text.encode()).hexdigest()}"
    inspect = f"stat -c '%U %G %a' {place} 2>/dev/null && sha256sum <{place} | cut -c1-64"
    present = str(host.get_fact(Command, command=f"{inspect} || true") or "").split()
    if present == wanted.split():
        host.noop(f"{dest} is up to date")
        return
    yield StringCommand("mkdir", "-p", shlex.quote(str(Path(dest).parent)))
    yield StringCommand(f"umask 077 && rm -f {new} && cat >{new}", _stdin=text)
    if tested_by:
        yield StringCommand(f"{tested_by} {new} || {{ rm {new}; false; }}")
    yield StringCommand(f"chown {user}:{group} {new} && chmod {mode} {new} && mv {new} {place}")


@operation()
def note_version(dest: str) -> Generator[StringCommand]:
    """Write primetime's version to a file. Raises PrimetimeError, before any change, if the host has a newer one.

    So it does if the host has not passed the release at which upgrades stop.
    """
    on_host = str(host.get_fact(Command, command=f"cat {dest} 2>/dev/null || true") or "").strip()
    if version.is_newer(on_host):
        raise PrimetimeError(
            f"{host.name} was converged by primetime {on_host}, which is newer than this version, {version.VERSION}",
            hint="install the newer version first",
        )
    if on_host == version.VERSION:
        host.noop(f"{dest} contains {on_host}")
        return
    if host.connector_cls is not NamedLocalConnector:  # a new instance that converges itself may have an old image
        _require_upgrade_stop(on_host)
    yield StringCommand(f"mkdir -p {Path(dest).parent} && echo {version.VERSION} >{dest}")


def _require_upgrade_stop(on_host: str) -> None:
    if on_host:
        upgrade_stop.require_passed(host.name, on_host)
    elif host.get_fact(Command, command=f"ls {_FIRST_UNIT} 2>/dev/null || true"):
        upgrade_stop.require_passed(host.name, "0.1 or 0.2")  # these have written no version
    if on_host == upgrade_stop.VERSION:  # the first file that a converge writes, so it only proves a beginning
        upgrade_stop.require_finished(this_host.declared_topology(), host.name)


def rendered(template: str, **values: object) -> Value:
    """Render a template to a secret, for `secret_file`. Secrets are inserted as text. Undefined values are errors."""
    environment = masked_secrets.Environment(
        undefined=jinja2.StrictUndefined, keep_trailing_newline=True, finalize=_reveal_secrets
    )
    text = environment.from_string(Path(state.cwd or "", template).read_text()).render(_reveal_secrets(values))
    return Value(template, text)


class _SecretText(str):
    """A secret in a template: text for filters, with the attributes of its Value."""


def _reveal_secrets(value: Any) -> Any:
    if isinstance(value, Value):
        text = _SecretText(value.text)
        vars(text).update(name=value.name, text=value.text, sha256=value.sha256)
        return text
    if type(value) is dict:
        return {key: _reveal_secrets(item) for key, item in value.items()}
    return type(value)(map(_reveal_secrets, value)) if type(value) in (list, tuple) else value
