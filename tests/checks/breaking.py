"""Helpers for the tables in this folder, which define how to make checks fail, and how to repair the cause.

The table `BREAKS` in tests/checks/<role>.py has a Break for each check, by the name that `verify` shows. Checks that
all services share have the same Break everywhere (`generic`), unless a table has another one.
"""

import importlib
import shlex
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from primetime.core.paths import REPO
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes
from primetime.verify.collect import Check
from tests.conftest import Cli

CONVERGED = "matches the declaration: "
UNDECLARED = "base: nothing listens on undeclared ports"
KEPT = "/run/broken"  # what was there before, and copies that are wrong on purpose
NOTHING = "true"  # as a shell command


Way = str | Callable[[Cli], object]


class DropIn(NamedTuple):
    """Shell commands for a restart with a drop-in.

    `lines` prints it, and `files` makes what it names. `then` follows the restart. `after` repairs, before the service
    starts again, the files that it wrote as another user.
    """

    lines: str
    files: str = NOTHING
    then: str = NOTHING
    after: str = NOTHING


@dataclass(frozen=True)
class Break:
    """`how` and `mend` are shell commands on the first host of the promise's group.

    `also` are the declared consequences, `role: promise` on the same host or `node: role: promise`, with * for any
    text: what cannot be kept either, or not for a while. Keep it minimal.

    An outage stops or halts a daemon, or closes its port. It declares no consequences, since they depend on its length.
    """

    how: Way
    mend: Way
    also: tuple[str, ...] = ()
    drop_in: tuple[str, DropIn] | None = None  # with its service, if `how` does nothing else
    is_outage: bool = False


def way(promise: Check) -> Break | None:
    """How a promise is broken; None when nobody has said."""
    return table(promise.group).get(promise.text) or generic(promise)


def do(way: Way, cli: Cli, node: str) -> None:
    """Carry out one of a Break's two ways."""
    if callable(way):
        way(cli)
    elif way:
        cli.ssh(node, "sh", "-c", way)


def table(group: str) -> Mapping[str, Break]:
    """The table of a group's role, as far as it is the group's own: `hdfs_namenode` in hdfs.py."""
    head, _, daemon = group.partition("_")
    if not (REPO / "tests" / "checks" / f"{head}.py").is_file():
        return {}
    module = importlib.import_module(f"tests.checks.{head}")
    found: Mapping[str, Break] = getattr(module, daemon.upper() or "BREAKS", {})
    return found


def generic(promise: Check) -> Break | None:
    """Stop, disable, close: the same for each service and endpoint."""
    if promise.function.__name__ == "test_is_running":
        return stopped(promise.given["service"])
    if promise.function.__name__ == "test_is_enabled":
        service = promise.given["service"]
        kept = f"{promise.role}: {CONVERGED}Keep *"
        return Break(f"systemctl -q disable {service}", f"systemctl -q enable {service}", (kept,))
    if promise.function.__name__ in OPENED:
        return opened(promise.role, promise.given["unit"], OPENED[promise.function.__name__])
    if promise.function.__name__ == "test_is_in_effect":
        return unset(*promise.given["sysctl"], promise.text)
    if promise.function.__name__ == "test_has_its_declared_open_file_limit":
        return fewer_files(promise.given["unit"])
    if promise.function.__name__ == "test_writes_no_log_files":
        return logged(promise.given["unit"])
    endpoint = promise.given.get("endpoint") or promise.given.get("elected")
    if endpoint and endpoint.transport == "tcp":
        # the kernel takes the listening socket away, and the process goes on without it; UDP's it would leave bound
        return outage(closed(endpoint.port), f"systemctl restart {unit(promise.group)}")
    return None


def outage(how: Way, mend: Way) -> Break:
    return Break(how, mend, is_outage=True)


def stopped(service: str) -> Break:
    return outage(f"systemctl stop {service}", f"systemctl start {service}")


def halted(group: str, then: str = NOTHING, mend: str = "kill -CONT $PID") -> Break:
    """Halt a service's main process, and `then` run a command."""
    return replace(process(group, f"kill -STOP $PID; {then}", mend), is_outage=True)


def closed(port: int) -> str:
    """The command that closes a port: one socket at a time, and a server may have one for each of its workers."""
    return f"for _ in $(seq 8); do ss -K -ltn sport = :{port}; done"


# Lines that take a fence of templates/base/hardened.j2 away, by the promise that is then broken.
NO_FILTER = (
    *("SystemCallFilter=", "SystemCallArchitectures=", "RestrictAddressFamilies=", "MemoryDenyWriteExecute=no"),
    *(
        "RestrictNamespaces=no",
        "RestrictRealtime=no",
        "RestrictSUIDSGID=no",
        "LockPersonality=no",
        "ProtectHostname=no",
    ),
    *("ProtectClock=no", "ProtectKernelModules=no", "ProtectKernelTunables=no", "ProtectKernelLogs=no"),
    *("PrivateDevices=no", "ProtectProc=default", "ProtectControlGroups=no"),
)
OPENED = {
    "test_has_a_low_exposure_level": NO_FILTER,
    "test_has_a_system_call_filter": NO_FILTER,
    "test_cannot_leave_its_sandbox": ("ProtectSystem=no",),
    "test_cannot_reach_undeclared_networks": ("IPAddressDeny=any", "IPAddressAllow=any"),
}


def opened(role: str, service: str, lines: Sequence[str]) -> Break:
    """Restart a service of ours without some of its fences; each is looked at by more than one promise."""
    fences = ["has a low exposure level", "has a system call filter", "cannot leave its sandbox"]
    if "RestrictAddressFamilies=" in lines:  # the only fence of a unit without a network
        fences.append("cannot reach undeclared networks")
    also = [f"{role}: {service} {fence}" for fence in fences]
    return overridden(service, f"printf '%s\\n' {shlex.join(lines)}", *also)


def unset(key: str, value: int, sentence: str) -> Break:
    """Another value where this host may set it, else the declaration taken out of its file."""
    if key.startswith("net."):
        done = f"base: {CONVERGED}Apply the kernel settings that this host may change"
        return Break(f"sysctl -q -w {key}={value + 1}", f"sysctl -q -w {key}={value}", (done,))
    # roles that share a host share the file
    written = f"base: {CONVERGED}Write the kernel settings that roles need"
    return changed("/etc/sysctl.d/60-primetime.conf", f"/^-{key} / d", written, f"*: {sentence}")


FILES = 19_000  # enough for every daemon, and less than a test host has as a whole


def fewer_files(service: str, *lines: str) -> Break:
    """Ask for so many files, and take one away from the running process."""
    quoted = shlex.join([*lines, f"LimitNOFILE={FILES}"])
    return restarted(service, DropIn(f"printf '%s\\n' {quoted}", then=limited(service, f"{FILES - 1}:{FILES - 1}")))


def limited(service: str, files: str) -> str:
    """The command that gives a running process another limit, as its own user: root of a container may not."""
    own = f"env -C / runuser -u $(systemctl show -P User {service}) --"
    return f"{own} prlimit --pid $(systemctl show -P MainPID {service}) --nofile={files}"


def logged(service: str, *lines: str) -> Break:
    """Have it write what it says into a file."""
    file = "/var/log/broken.log"
    quoted = shlex.join([*lines, f"StandardOutput=append:{file}"])
    return overridden(service, f"printf '%s\\n' {quoted}", after=f"rm -f {file}")


def unit(group: str) -> str:
    """The first service of a group."""
    services: tuple[str, ...] = getattr(settings_classes()[group], "services", ())
    return services[0]


def changed(file: str, edit: str, *also: str, reload: str = "") -> Break:
    """Edit a file with sed; `reload` is a command that makes it take effect, and also takes the mended one in."""
    kept = f"{KEPT}{file}"
    then = f" && {reload}" if reload else ""
    return Break(
        f"install -D /dev/null {kept} && cp -a {file} {kept} && sed -i {shlex.quote(edit)} {file}{then}",
        f"cp -a {kept} {file}{then}",
        also,
    )


def mode(path: str, wrong: str, right: str, *also: str) -> Break:
    """Change a mode."""
    return Break(f"chmod {wrong} {path}", f"chmod {right} {path}", also)


def overridden(service: str, lines: str, *also: str, files: str = "true", after: str = "true") -> Break:
    """Restart a service with a drop-in: see DropIn."""
    return restarted(service, DropIn(lines, files, after=after), *also)


def restarted(service: str, drop_in: DropIn, *also: str) -> Break:
    folder = f"/run/systemd/system/{service}.service.d"
    lines, files, then, after = drop_in
    return Break(
        f"set -e; {files}; mkdir -p {folder}; {{ echo '[Service]'; {lines}; }} > {folder}/broken.conf; "
        f"systemctl daemon-reload; systemctl restart {service}; {then}",
        f"systemctl stop {service}; {after}; rm -rf {folder}; systemctl daemon-reload; systemctl start {service}",
        also,
        (service, drop_in),
    )


def merged(breaks: Sequence[Break]) -> list[Break]:
    """The same for one host, with one drop-in and one restart for each service."""
    drop_ins = defaultdict(list)
    for service, drop_in in filter(None, (each.drop_in for each in breaks)):
        drop_ins[service].append(drop_in)
    return [each for each in breaks if not each.drop_in] + [
        restarted(service, DropIn(*map("; ".join, zip(*parts, strict=True)))) for service, parts in drop_ins.items()
    ]


def commanded(service: str, edit: str, *also: str, files: str = "true") -> Break:
    """Restart a service with its command edited by sed."""
    whole = shlex.quote(r":a; /\\$/ { N; s/\\\n *//; ba }")  # a command may go over several lines
    command = f"sed {whole} /etc/systemd/system/{service}.service | grep ^ExecStart="
    lines = f"echo ExecStart=; {command} | sed {shlex.quote(edit)}"
    return overridden(service, lines, *also, files=files)


def configured(group: str, file: str, edit: str, *also: str) -> Break:
    """Restart a daemon of ours on a copy of its configuration in which `file` is edited: what is converged stays."""
    folder = "/etc/primetime/" + label(group)
    copy = f"{KEPT}/{group}"
    files = f"mkdir -p {KEPT}; rm -rf {copy}; cp -a {folder} {copy}; sed -i {shlex.quote(edit)} {copy}/{file}"
    return commanded(unit(group), f"s#{folder}#{copy}#g", *also, files=files)


def heap(group: str, *also: str) -> Break:
    """Restart a JVM with a larger heap."""
    script = "s/-Xmx\\([0-9]*\\)m/-Xmx1\\1m/"
    return commanded(unit(group), script, *also)


def as_root(group: str, home: str, owner: str, *also: str) -> Break:
    """Restart a daemon as a root that may read and write its files, and give back afterwards what it then owned."""
    reach = "CapabilityBoundingSet=CAP_DAC_OVERRIDE"
    lines = f"printf '%s\\n' User=root Group=root {reach} Environment=HADOOP_USER_NAME={owner}"
    return overridden(unit(group), lines, *also, after=f"chown -R {owner}:{owner} {home}")


def process(group: str, command: str, mend: str, *also: str) -> Break:
    """Do something to a service's main process, $PID in both commands."""
    pid = f"PID=$(systemctl show -P MainPID {unit(group)}); "
    return Break(pid + command, pid + mend, also)
