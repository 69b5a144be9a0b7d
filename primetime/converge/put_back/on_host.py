"""Keeps a service's files before a change, tries the new ones, and puts the kept ones back after a failure.

A trial and its way back are one process, which goes on if the converge is interrupted. A failure ends it with a message
and exit code 1. Only the control machine can settle a doubt, so the trial then returns it, and is called again with the
verdict. Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import fcntl
import os
import re
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from primetime.converge.put_back import baseline, kept_files, outcome
from primetime.health import units

LOCK = "/run/primetime-kept.lock"
AWAITS_LOGIN = "/run/primetime-awaits-login"  # a new login deletes it, which confirms a change
PROVEN_S = 60  # a process that systemd has started after a crash has accepted its files when it is this old
NAMED_FILES = 5
PUT_BACK = "Its last working files were put back"
RECOVERED = f"{PUT_BACK}, and it runs on them. The change is still pending."

Failure = tuple[str, list[str]]  # the problem, and the lines of its cause
Doubts = dict[str, Any]  # changed `answers` by port, and the cause for each dependent that has `stopped`


class Expected(NamedTuple):
    """`probes` and `idle_s` are for baseline.py. With `is_judged`, the role has to see an answer that has changed.

    `later` are the services that may still have a trial of their own in this converge.
    """

    probes: Sequence[Mapping[str, Any]] = ()
    idle_s: float = 0
    is_judged: bool = False
    later: Sequence[str] = ()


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


def start(
    service: str,
    command: str,
    versions: Sequence[str],
    login_within_s: float = 0,
    expected: Mapping[str, Any] | None = None,
    verdict: Failure | bool | None = None,
) -> Doubts:
    """Run a command that starts or restarts the service. `versions` are the folders of the declared bundles.

    With `login_within_s`, the change is also undone unless a new login follows in that time.
    """
    unit = _unit(service)
    restart = command.replace("systemctl start ", "systemctl restart ")
    with _kept(service) as kept:
        keys = list(kept.entries)

        def attempt() -> Failure | None:
            if cause := outcome.start(unit, command):
                return f"{service} does not start", cause
            if keys and login_within_s and not _await_login(login_within_s):
                return f"{service} admits no new login", [f"none has arrived within {login_within_s:.0f} s"]
            return None

        trial = _Trial(service, kept, keys, versions, expected)
        return trial.run(attempt, partial(outcome.start, unit, restart), verdict)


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
    service: str,
    command: str,
    versions: Sequence[str],
    roots: Sequence[str],
    loaded: str,
    refusal: str,
    expected: Mapping[str, Any] | None = None,
    verdict: Failure | bool | None = None,
) -> Doubts:
    """Run a command that lets the service read the files in `roots` again."""
    unit = _unit(service)
    with _kept(service) as kept:
        keys = [key for key in kept.entries if kept_files.is_within_any(key, roots)]
        trial = _Trial(service, kept, keys, versions, expected)
        invocation = outcome.state_of(unit)["InvocationID"]
        reloading = outcome.Reload(unit, command, loaded, refusal, trial.before.dependents)

        def attempt() -> Failure | None:
            cause = reloading.attempt()
            return (f"{service} does not reload", cause) if cause else None

        def recover() -> list[str]:
            has_survived = _is_up(service) and outcome.state_of(unit)["InvocationID"] == invocation
            return reloading.attempt() if has_survived else outcome.start(unit, f"systemctl restart {unit}")

        return trial.run(attempt, recover, verdict)


class _Trial:
    """The changes `keys` are accepted when the service and its dependents work as before."""

    def __init__(
        self,
        service: str,
        kept: kept_files.KeptFiles,
        keys: list[str],
        versions: Sequence[str],
        expected: Mapping[str, Any] | None,
    ) -> None:
        self._service = service
        self._kept = kept
        self._keys = keys
        self._versions = versions
        self._expected = Expected(**(expected or {}))
        self._since = time.time()
        self._doubts: Doubts = {}
        self.before = baseline.Baseline(service, self._expected.probes)

    def run(
        self, attempt: Callable[[], Failure | None], recover: Callable[[], list[str]], verdict: Failure | bool | None
    ) -> Doubts:
        """With a `verdict`, the attempt has been made. It is True, or else the failure."""
        if verdict is None:
            self.before.store()
            verdict = attempt() or self._examine()
        if isinstance(verdict, tuple | list):
            problem, cause = verdict
            ending = _go_back(self._service, self._kept, self._keys, self._versions, partial(self._recover, recover))
            _fail(problem, self._keys, cause, ending)
        if not self._doubts:
            self._kept.forget(self._keys)
            baseline.discard(self._service)
        return self._doubts

    def _examine(self) -> Failure | None:
        unit = _unit(self._service)
        answers, silences = self.before.await_answers(self.before.list_due(with_new_ports=True), self._expected.idle_s)
        if silences:
            return f"{self._service} does not answer", [*outcome.explain(unit, self._since), *silences]
        self.before.start_dependents(of_this_trial=False)
        stopped = {name: outcome.explain(name, self._since) for name in self.before.await_dependents()}
        for name, cause in stopped.items():
            if name.removesuffix(".service") not in self._expected.later:
                return stopped_dependent(self._service, name, cause)
        changed = self._list_changed(answers) if self._expected.is_judged else {}
        self._doubts = {"answers": changed, "stopped": stopped} if changed or stopped else {}
        return None

    def _list_changed(self, answers: Mapping[str, str | None]) -> dict[str, list[str]]:
        """Port → the earlier and the present answer. HTTP's headers have the time, so they do not count."""
        changed = {}
        for port, answer in answers.items():
            earlier = self.before.answers.get(port) or ""
            if answer and _without_headers(answer) != _without_headers(earlier):
                changed[port] = [earlier, answer]
        return changed

    def _recover(self, recover: Callable[[], list[str]]) -> list[str]:
        """Returns the cause if something does not work on the earlier files either."""
        if cause := recover():
            return cause
        _, silences = self.before.await_answers(self.before.list_due(with_new_ports=False), self._expected.idle_s)
        self.before.start_dependents(of_this_trial=True)
        return silences or [f"{name} does not run" for name in self.before.await_dependents()]


def stopped_dependent(service: str, name: str, cause: list[str]) -> Failure:
    return f"{name.removesuffix('.service')}, which depends on {service}, does not run", cause


def _without_headers(answer: str) -> str:
    return re.sub(r"(?s)^(HTTP/[^\r]*).*?\r\n\r\n", r"\1", answer)


def withdraw(service: str, versions: Sequence[str]) -> bool:
    """Put back the files of a service that still runs on them. Returns whether it has done so."""
    keys, risk = put_back_untaken(service, versions)
    return bool(keys) and not risk


def put_back_untaken(service: str, versions: Sequence[str]) -> tuple[list[str], str]:
    """Undo the changes that a service has not taken. Returns them, and the reason if they have to stay."""
    with _kept(service) as kept:
        keys = list(kept.entries)
        risk = _find_risk(service, kept, keys, versions) if keys else ""
        if not risk:
            _restore(kept, keys)
            kept.forget(keys)
        return keys, risk


@contextmanager
def _kept(service: str) -> Iterator[kept_files.KeptFiles]:
    """Waits for the trial of an interrupted converge."""
    with Path(LOCK).open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        kept = kept_files.KeptFiles(service)
        kept.forget(_list_accepted(service, kept))
        try:
            if not kept.entries:
                baseline.discard(service)
            yield kept
        finally:
            if not kept.entries:
                baseline.discard(service)


def _list_accepted(service: str, kept: kept_files.KeptFiles) -> list[str]:
    """The changes on which the service has started without a trial, as after a reboot, and writes that have failed."""
    if not kept.entries:
        return []
    [unit] = units.read([_unit(service)])
    may_be_crashing = outcome.state_of(unit.name)["NRestarts"] not in ("", "0") and unit.age_s < PROVEN_S
    if may_be_crashing or unit.state != "up":
        return []
    started = 0 if baseline.is_on_trial(service) else time.time() - unit.age_s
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
    return RECOVERED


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


def name_files(keys: Sequence[str]) -> str:
    more = f" and {len(keys) - NAMED_FILES} more" if len(keys) > NAMED_FILES else ""
    return f"{', '.join(keys[:NAMED_FILES])}{more}"


def _fail(problem: str, keys: list[str], cause: list[str], ending: str) -> None:
    changes = f" after the change of {name_files(keys)}" if keys else ""
    sys.exit("\n".join([f"{problem}{changes}:", *(f"  {line}" for line in cause), ending]))


def _unit(service: str) -> str:
    return f"{service}.service"
