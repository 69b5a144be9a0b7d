"""Runs an app's build command: the Procfile's line `build`, or else the usual one of its language."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping, Sequence

from primetime.artifacts.release.runtime import Building
from primetime.core import distributions, notices
from primetime.core.errors import PrimetimeError
from primetime.core.processes.subprocesses import dies_with_parent

_PROXY = re.compile(r"(?i:(https?|all|no)_proxy)")
# They say where programs and packages are, and do not change what is built.
_OF_TOOLS = re.compile(
    r"PATH|HOME|USER|LOGNAME|SHELL|LANG|LD_LIBRARY_PATH|JAVA_HOME|NODE_EXTRA_CA_CERTS|NODE_AUTH_TOKEN|NPM_TOKEN"
    rf"|(LC|XDG|SSL_CERT|NVM|FNM|VOLTA|ASDF|MISE|COREPACK|(?i:npm_config))_\w+|{_PROXY.pattern}"
)
_SCRIPT, _LOG, _PASSED = "build.sh", "build.log", "build.passed"  # beside the release's folders, and never packed
_RUN = f"if sh {_SCRIPT} >{_LOG} 2>&1 </dev/null; then touch {_PASSED}; fi"
_SHOWN_LINES = 20


class BuildFailed(PrimetimeError):
    """The app's own build command has failed."""


def run(building: Building, packages: Sequence[str] = ()) -> None:
    """Run the command, if there is one, like a process of the app: in the hosts' Debian, with these further packages.

    Where this machine cannot start that Debian, the command runs on the machine itself.
    """
    if not building.command:
        return
    if reason := building.context.why_no_workshop():
        run_here(building, reason)
        return
    _write_script(building, _like_a_process(building))
    proxies = [f"{name}={value}" for name, value in _proxy_variables().items()]
    program = f"export {shlex.join(['HOME=/tmp', *proxies])}\n{_RUN}"
    building.workshop(program, packages, building.root, building.progress)
    _check(building)


def run_here(building: Building, reason: str) -> None:
    """Run the command like a process of the app, but on this machine."""
    hosts = distributions.title(building.debian)
    notices.send(f"warning: the build command runs with this machine's programs, and not in {hosts} ({reason})")
    _write_script(building, _like_a_process(building))
    _run_script(building)


def run_with_own_tools(building: Building, options: Sequence[str], defaults: Mapping[str, str]) -> None:
    """Run the command with this machine's programs. A page's bundler often needs a newer Node than its server."""
    _write_script(building, f"cd app && {building.command} {shlex.join(options)}", defaults)
    _run_script(building)


def _like_a_process(building: Building) -> str:
    return f"exec ./with /bin/bash -c {shlex.quote(building.command)}"


def _write_script(building: Building, line: str, defaults: Mapping[str, str] = {}) -> None:
    building.progress(f"running the app's build command: {building.command}")
    exports = [f"export {name}={shlex.quote(value)}" for name, value in {**defaults, **building.env}.items()]
    (building.root / _SCRIPT).write_text("\n".join(["umask 022", *exports, line, ""]), "utf-8")


def _run_script(building: Building) -> None:
    tools, temporary = building.root / "tools", building.root / "tmp"
    tools.mkdir()
    temporary.mkdir()
    (tools / "python").symlink_to(sys.executable)  # for the scripts of an app in another language
    environment = {**_tool_variables(), "TMPDIR": str(temporary)}
    environment["PATH"] = f"{environment.get('PATH', '/usr/bin:/bin')}:{tools}"
    subprocess.run(dies_with_parent(["sh", "-c", _RUN]), cwd=building.root, env=environment, check=False)
    _check(building)


def _check(building: Building) -> None:
    if (building.root / _PASSED).exists():
        return
    lines = (building.root / _LOG).read_text(errors="replace").strip().splitlines()
    tail = "\n".join(lines[-_SHOWN_LINES:])
    raise BuildFailed(
        f"`{building.command}` failed for {building.source}. A build gets the topology's env, but no secrets, "
        f"and no variable of your shell. Its output:\n{tail}"
    )


def _proxy_variables() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if _PROXY.fullmatch(name)}


def _tool_variables() -> dict[str, str]:
    """The variables that a build on this machine always gets. They are no part of a release's version."""
    return {name: value for name, value in os.environ.items() if _OF_TOOLS.fullmatch(name)}
