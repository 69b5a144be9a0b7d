"""Keeps a service's files before a change, tries the new ones, and puts the kept ones back after a failure.

A trial and its way back are one process, which goes on if the converge is interrupted. A failure ends it with a message
and exit code 1. Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import fcntl
import os
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from primetime.converge.put_back import kept_files, outcome
from primetime.health import units

LOCK = "/run/primetime-kept.lock"
AWAITS_LOGIN = "/run/primetime-awaits-login"  # a new login deletes it, which confirms a change
PROVEN_S = 60  # a process that systemd has started after a crash has accepted its files when it is this old
NAMED_FILES = 5
PUT_BACK = "Its last working files were put back"


def save(service: str, keys: Sequence[str], risk: str, secrets: Mapping[str, str]) -> None:
    """Keep the files among `keys`, if the service has run with them. `risk` is a reason not to go back.

    `secrets` has the name of each text that the new files have, and that other hosts use too.
    """
    with _kept(service) as kept:
        if not (kept.entries or _is_up(service)):
            return
        risks = {}
        for key in keys:
            if key.startswith("/") and Path(key).is_dir():
                continue
            earlier = kept.earlier_content(key) if secrets else b""
            rotated = [name for text, name in secrets.items() if earlier and text.encode() not in earlier]
            risks[key] = f"other hosts may already use the rotated {rotated[0]}" if rotated else risk
        if risks:
            kept.save(risks)


def save_names(service: str, keys: Sequence[str], risk: str) -> None:
    """As `save`, for names that are about to be deleted or to become links. A link is kept as a link."""
    with _kept(service) as kept:
        if kept.entries or _is_up(service):
            kept.save(dict.fromkeys(keys, risk), follows_links=False)


def unfinished(service: str) -> list[str]:
    """The changes that the service has not accepted yet. The login of this converge confirms them too."""
    Path(AWAITS_LOGIN).unlink(missing_ok=True)
    kept = kept_files.KeptFiles(service)
    accepted = _list_accepted(service, kept)
    return [key for key in kept.entries if key not in accepted]


def start(service: str, command: str, versions: Sequence[str], login_within_s: float = 0) -> None:
    """Run a command that starts or restarts the service. `versions` are the folders of the declared bundles.

    With `login_within_s`, the change is also undone unless a new login follows in that time.
    """
    unit = _unit(service)
    restart = command.replace("systemctl start ", "systemctl restart ")
    with _kept(service) as kept:
        keys = list(kept.entries)
        problem = f"{service} does not start"
        cause = outcome.start(unit, command)
        if not cause and keys and login_within_s and not _await_login(login_within_s):
            problem = f"{service} admits no new login"
            cause = [f"none has arrived within {login_within_s:.0f} s"]
        if cause:
            _fail(problem, keys, cause, _go_back(service, kept, keys, versions, lambda: outcome.start(unit, restart)))
        kept.forget(keys)


def _await_login(within_s: float) -> bool:
    flag = Path(AWAITS_LOGIN)
    flag.touch()
    deadline = time.monotonic() + within_s
    while flag.exists() and time.monotonic() < deadline:
        time.sleep(outcome.POLL_S)
    has_arrived = not flag.exists()
    flag.unlink(missing_ok=True)
    return has_arrived


def reload(
    service: str, command: str, versions: Sequence[str], roots: Sequence[str], loaded: str, refusal: str
) -> None:
    """Run a command that lets the service read the files in `roots` again."""
    unit = _unit(service)
    with _kept(service) as kept:
        keys = [key for key in kept.entries if kept_files.is_within_any(key, roots)]
        invocation = outcome.state_of(unit)["InvocationID"]
        reloading = outcome.Reload(unit, command, loaded, refusal)

        def recover() -> list[str]:
            has_survived = _is_up(service) and outcome.state_of(unit)["InvocationID"] == invocation
            return reloading.attempt() if has_survived else outcome.start(unit, f"systemctl restart {unit}")

        if cause := reloading.attempt():
            _fail(f"{service} does not reload", keys, cause, _go_back(service, kept, keys, versions, recover))
        kept.forget(keys)


def withdraw(service: str, versions: Sequence[str]) -> bool:
    """Put back the files of a service that still runs on them. Returns whether it has done so."""
    with _kept(service) as kept:
        keys = list(kept.entries)
        if _find_risk(service, kept, keys, versions):
            return False
        _restore(kept, keys)
        kept.forget(keys)
        return True


@contextmanager
def _kept(service: str) -> Iterator[kept_files.KeptFiles]:
    """Waits for the trial of an interrupted converge."""
    with Path(LOCK).open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        kept = kept_files.KeptFiles(service)
        kept.forget(_list_accepted(service, kept))
        yield kept


def _list_accepted(service: str, kept: kept_files.KeptFiles) -> list[str]:
    """The changes on which the service has started without a trial, as after a reboot, and writes that have failed."""
    if not kept.entries:
        return []
    [unit] = units.read([_unit(service)])
    may_be_crashing = outcome.state_of(unit.name)["NRestarts"] not in ("", "0") and unit.age_s < PROVEN_S
    if may_be_crashing or unit.state != "up":
        return []
    started = time.time() - unit.age_s
    return [key for key in kept.entries if kept.changed_at(key) < started or kept.is_untouched(key)]


def _is_up(service: str) -> bool:
    return units.read([_unit(service)])[0].state in ("up", "hung")


def _go_back(
    service: str, kept: kept_files.KeptFiles, keys: list[str], versions: Sequence[str], recover: Callable[[], list[str]]
) -> str:
    """Returns the sentence that says what was done. The copies stay until the service works."""
    if risk := _find_risk(service, kept, keys, versions):
        return f"Nothing was put back, because {risk}."
    _restore(kept, keys)
    if cause := recover():
        return f"{PUT_BACK}, but it fails with them too: {cause[-1]}"
    kept.forget(keys)
    return f"{PUT_BACK}, and it runs on them. The change is still pending."


def _restore(kept: kept_files.KeptFiles, keys: list[str]) -> None:
    kept.restore(keys)
    if any("/systemd/" in key for key in keys):
        outcome.run(["systemctl", "daemon-reload"])


def _find_risk(service: str, kept: kept_files.KeptFiles, keys: list[str], versions: Sequence[str]) -> str:
    """The reason not to go back, or an empty string. An old program may not understand the data of a new one."""
    if not keys:
        return "no earlier files of it are kept"
    state = outcome.state_of(_unit(service))
    can_store = state["ProtectSystem"] != "strict" or state["ReadWritePaths"] or state["StateDirectory"]
    for key in keys:
        if risk := kept.entries[key]["risk"]:
            return risk
        if kept.entries[key].get("link") is not None and Path(key).is_symlink() and os.access(key, os.X_OK):
            return f"{key} may lead to a new version of the program, which may have changed its data"
        if can_store and _is_program(key, state["ExecStart"]):
            return f"{key} is a new version of the program, which may have changed its data"
        earlier = kept.earlier_content(key)
        present = kept_files.content(key)
        for version in versions:
            if earlier and version.encode() in present and version.encode() not in earlier:
                return f"{version} is a new version of the program, which may have changed its data"
    return ""


def _is_program(path: str, command: str) -> bool:
    is_module = path.startswith("/opt/primetime/") and path.endswith(".py")
    return is_module or (path in command.replace("=", " ").split() and os.access(path, os.X_OK))


def _fail(problem: str, keys: list[str], cause: list[str], ending: str) -> None:
    more = f" and {len(keys) - NAMED_FILES} more" if len(keys) > NAMED_FILES else ""
    changes = f" after the change of {', '.join(keys[:NAMED_FILES])}{more}" if keys else ""
    sys.exit("\n".join([f"{problem}{changes}:", *(f"  {line}" for line in cause), ending]))


def _unit(service: str) -> str:
    return f"{service}.service"
