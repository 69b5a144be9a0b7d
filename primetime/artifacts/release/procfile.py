"""The Procfile has a line for each kind of process: `web: gunicorn shop:app --bind 127.0.0.1:$PORT`.

`web` is the role app/web. `release` runs once before a deploy changes anything. All other names are workers.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from pathlib import Path

from primetime.core import inputs
from primetime.core.errors import UsageError
from primetime.core.text_files import decoded

NAME = "Procfile"
ENVIRONMENT = "environment"
_LINE = re.compile(r"([A-Za-z0-9_][A-Za-z0-9_-]{0,39})\s*:\s*(\S.*)")


def read(folder: Path) -> dict[str, str]:
    """Return {process: shell command}. UsageError if the Procfile is missing or wrong."""
    path = folder / NAME
    try:
        text = decoded(inputs.read_bytes(path, "a Procfile"), str(path))
    except OSError as error:
        like = "web: gunicorn shop:app --bind 127.0.0.1:$PORT"
        raise UsageError(
            f"{path} cannot be read ({error.strerror})", hint=f"write one with a line like {like}"
        ) from None
    found: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        written = line.strip()
        if not written or written.startswith("#"):
            continue
        match = _LINE.fullmatch(written)
        if not match:
            raise UsageError(
                f"{path}:{number}: {written[:60]!r} is not a process",
                hint="write a name and a command, for example web: ./serve",
            )
        if match[1] in found:
            raise UsageError(f"{path}:{number}: {match[1]} is defined twice", hint="remove one of the lines")
        found[match[1]] = match[2]
    if not found:
        raise UsageError(f"{path} is empty", hint="write a line for each process, for example web: ./serve")
    return found


def scripts(commands: Mapping[str, str], environment: Mapping[str, str]) -> dict[str, str]:
    """Return {name: text} of a release's scripts: `run/<process>` runs a process, `with` any command like a process.

    Each runs in its own release, also when the link to the current release changes later.
    """
    exports = "".join(f'export {key}="{value}"\n' for key, value in environment.items())
    found = {ENVIRONMENT: f'# $here is the release\n{exports}cd "$here/app" || exit\n', "with": _script(".", '"$@"')}
    return {**found, **{f"run/{name}": _script("..", _in_bash(command)) for name, command in commands.items()}}


def _in_bash(command: str) -> str:
    """As on Heroku. Bash replaces itself with a single command, also after `NAME=value`."""
    return f"/bin/bash -c {shlex.quote(command)}"


def _script(up: str, command: str) -> str:
    return f"""\
#!/bin/sh
here=$(cd "$(dirname "$0")/{up}" && pwd -P) || exit
. "$here/{ENVIRONMENT}"
exec {command}
"""
