"""Gives the way back of `systemd_unit.keep` to services that a plain `systemd.service` restarts or reloads."""

from __future__ import annotations

from collections.abc import Iterator

from pyinfra.api.host import Host

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.prediction import conditions_of
from primetime.converge.facts.fast_ssh import NamedLocalConnector
from primetime.converge.origins import origins_of
from primetime.converge.project_code import handlers
from primetime.converge.project_code.services import SERVICE_OPERATIONS
from primetime.converge.project_code.state import is_of_project
from primetime.converge.put_back.changes import Change
from primetime.converge.put_back.watch import is_tried, watch
from primetime.converge.restart import is_active
from primetime.core.unit_files import unit_name

FIREWALL = "primetime-firewall.service"
SSHD = ("ssh.service", "sshd.service")


def cover(host: Host) -> None:
    """Watch the services of a project's operations, and those of `base` that a login depends on."""
    for op_hash, data in list(host.state.ops[host].items()):
        if pyinfra_patches.full_name(data) not in SERVICE_OPERATIONS or is_tried(host, op_hash):
            continue
        given = {**pyinfra_patches.call_of(data)[1], **data.global_arguments}
        unit = unit_name(str(given.get("service")))
        is_exempt = any(map(given.get, ("user_mode", "machine", "_ignore_errors"))) or given.get("running") is False
        if is_exempt or not unit.endswith(".service"):
            continue
        if is_of_project(host.state, op_hash):
            if unit not in SSHD:  # lockout_watch.py tries those changes
                _cover(host, op_hash, unit, bool(given.get("restarted")), bool(given.get("reloaded")))
        elif unit in (FIREWALL, *SSHD) and given.get("restarted") and is_active(FIREWALL):  # else the host is new
            watch(unit).needs_login = not isinstance(host.connector, NamedLocalConnector)
            _cover(host, op_hash, unit, is_restart=True, is_reload=False)


def _cover(host: Host, op_hash: str, unit: str, is_restart: bool, is_reload: bool) -> None:
    operations = host.state.ops[host]
    meta = operations[op_hash].operation_meta
    watched = watch(unit)
    watched.try_starts(meta)
    if not (is_restart or is_reload):
        return
    written = [operations[cause].operation_meta for cause in list_causes(host, op_hash)]
    roots = watched.keep_before(*written, by_reload=not is_restart)
    if not is_restart:
        watched.try_reload(meta, "systemctl reload ", roots, loaded="", refusal="")


def list_causes(host: Host, op_hash: str) -> list[str]:
    """The operations whose changes a restart or reload applies."""
    is_handler = conditions_of(host.state.ops[host][op_hash])
    return list(dict.fromkeys((_list_causes if is_handler else _list_earlier_files)(host, op_hash)))


def _list_causes(host: Host, op_hash: str) -> Iterator[str]:
    """A daemon-reload stands for the changes that it waits for."""
    for cause in handlers.list_causes(host, op_hash):
        if pyinfra_patches.call_of(host.state.ops[host][cause])[0] == "daemon_reload":
            yield from _list_causes(host, cause)
        else:
            yield cause


def _list_earlier_files(host: Host, op_hash: str) -> Iterator[str]:
    """Without `_if`, a restart may be for any file that its role has written before."""
    origins = origins_of(host.state)
    operations = host.state.ops[host]
    for earlier in host.op_hash_order[: host.op_hash_order.index(op_hash)]:
        is_of_role = earlier in operations and origins.of(host, earlier) == origins.of(host, op_hash)
        if is_of_role and Change.of(operations[earlier], "").root.startswith("/"):
            yield earlier
