"""Installs a systemd service in four operations: write the unit, reload systemd, restart if needed, keep running.

pyinfra orders operations by source lines, starting with the caller's. So these four run together, at the line where the
role calls `keep`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from io import StringIO
from pathlib import Path
from typing import Any

from pyinfra import state
from pyinfra.api.operation import OperationMeta
from pyinfra.operations import files, systemd

from primetime.converge.put_back.watch import watch
from primetime.converge.restart import UNITS, any_reload_due, reload_due, restart_due
from primetime.core.unit_files import unit_word

__all__ = ["keep", "template", "unit_word"]

_OPTIONS = {"name", "src", "dest", "user", "group", "mode"}  # files.template would not pass these to its template


@dataclass(frozen=True)
class Template:
    """The path of a unit's template, and its values."""

    path: str
    values: Mapping[str, Any]


def template(path: str, /, **values: Any) -> Template:
    """A unit's template with its values, for the `src` of `keep`. They may have any name, such as `user` or `new`."""
    return Template(path, values)


def keep(
    service: str,
    called: str,
    *changes: OperationMeta,
    src: str | Template,
    new: str = "unit",
    reads: str | Sequence[str] = "",
    _serial: bool = False,
    **values: Any,
) -> Callable[[], bool]:
    """Keep `service` running, with a unit from `src=template(path, ...)`.

    `src` may also be a path. Then all other keywords are `values`, except those that `files.template` takes itself.

    Operation names include `called`, for example "the guard". The service restarts after any of `changes`, or if
    `reads` (files or folders) is newer than the process; `new` names the reason in "Restart the guard on its new unit".
    `_serial` restarts one host at a time.

    If it does not start after a change, it gets the earlier unit and files of `changes` back, and the converge fails.

    Returns a condition for `_if`: whether this converge has started or restarted the service.
    """
    order: dict[str, Any] = {"_serial": True} if _serial else {}  # False would override the deploy's own argument
    dest = f"{UNITS}/{service}.service"
    unit = files.template(name=f"Write the unit of {called}", dest=dest, mode="644", **_arguments(src, values))
    systemd.daemon_reload(name=f"Read the changed unit of {called}", _if=reload_due(service, unit))
    watched = watch(service)
    watched.keep_before(*changes, unit)
    is_due = restart_due(service, *changes, unit, reads=reads)
    restarted = systemd.service(
        name=f"Restart {called} on its new {new}",
        service=service,
        restarted=True,
        _if=lambda: watched.is_restart_unfinished() or is_due(),
        **order,
    )
    kept = systemd.service(name=f"Keep {called} running", service=service, running=True, enabled=True)
    watched.try_starts(restarted, kept)
    watched.has_started = lambda: restarted.did_change() or (not watched.was_running and kept.did_change())
    return watched.has_started


def _arguments(given: str | Template, others: Mapping[str, Any]) -> dict[str, Any]:
    """The template and its values as arguments of files.template."""
    if not isinstance(given, Template):
        return {"src": given, **others}
    unknown = [name for name in others if not name.startswith("_")]  # pyinfra's global arguments begin so
    if unknown:
        raise TypeError(f"keep() has no option {unknown[0]}: pass the template's values to template()")
    src = given.path
    values = dict(given.values)
    hidden = {name: values.pop(name) for name in sorted(_OPTIONS & values.keys())}
    if hidden:
        start = "".join(f"{{% set {name} = hidden_values.{name} %}}" for name in hidden)
        values |= {"src": StringIO(start + Path(state.cwd or "", src).read_text()), "hidden_values": hidden}
    return {"src": src, **values, **others}


def timer(
    name: str, called: str, service: OperationMeta, *, src: str, is_on: bool = True, **values: Any
) -> OperationMeta:
    """Run the unit `name`, which the operation `service` writes, from a timer with the template `src` and `values`."""
    unit = f"{name}.timer"
    written = files.template(name=f"Write the timer of {called}", src=src, dest=f"{UNITS}/{unit}", mode="644", **values)
    changed = any_reload_due([(name, service), (unit, written)])
    systemd.daemon_reload(name=f"Read the changed units of {called}", _if=changed)
    systemd.service(name=f"Keep {called} scheduled", service=unit, running=is_on, enabled=is_on)
    return written
