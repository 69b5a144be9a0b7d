"""The Procfile has a line for each kind of process: `web: gunicorn shop:app --bind 127.0.0.1:$PORT`.

`web` is the role app/web. `build` runs in the build, and `release` once before a deploy changes anything. All other
names are workers.
"""

from __future__ import annotations

import codecs
import re
import shlex
from collections.abc import Iterator, Mapping
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import Problem, UsageError
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded

NAME = "Procfile"
ENVIRONMENT = "environment"
BUILD, MIGRATION = "build", "release"
_INSTALLER = re.compile(r"(?:^|[;&|])\s*(?:\w+=\S*\s+|exec\s+)*(uv|poetry|pipenv|yarn|pnpm)\s")
_LINE = re.compile(r"([A-Za-z0-9_][A-Za-z0-9_-]{0,39})\s*:\s*(\S.*)")
_QUOTED = re.compile(r"""('[^']*'|"(?:\\.|[^"\\])*"|\\.)""")
_SPACES = dict.fromkeys((0xA0, *range(0x2000, 0x200B), 0x202F, 0x205F, 0x3000), " ") | {0x200B: "", 0xFEFF: ""}
_TYPOGRAPHY = re.compile("[\u2013\u2014\u2212\u2018\u2019\u201c\u201d\u201e]")
_SCRIPT = re.compile(r"(?:^|[;&|])\s*(?:\w+=\S*\s+|exec\s+)*(?P<shell>(?:ba)?sh\s+)?(?P<file>[\w.][\w./-]{0,200})")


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
    commands: dict[str, str] = {}
    for number, line in enumerate(re.split(r"\r\n?|\n", text), 1):
        written = _with_plain_spaces(line).strip()
        if not written or written.startswith("#"):
            continue
        match = _LINE.fullmatch(written)
        if not match:
            raise UsageError(
                f"{path}:{number}: {written[:60]!r} is not a process",
                hint="write a name and a command, for example web: ./serve",
            )
        if match[1] in commands:
            raise UsageError(f"{path}:{number}: {match[1]} is defined twice", hint="remove one of the lines")
        commands[match[1]] = match[2]
        for problem in _find_traps(folder, match[2]):
            notices.send(f"warning: {path}:{number}: {problem}")
    if not commands:
        raise UsageError(f"{path} is empty", hint="write a line for each process, for example web: ./serve")
    return commands


def _with_plain_spaces(line: str) -> str:
    """Replace the spaces of web pages, at which a shell does not split. Quoted ones may be meant."""
    return "".join(part if index % 2 else part.translate(_SPACES) for index, part in enumerate(_QUOTED.split(line)))


def _find_traps(folder: Path, command: str) -> Iterator[Problem]:
    """Yield what will fail on a host: developers' tools, and the marks of word processors and Windows."""
    unquoted = _QUOTED.sub("", command).partition(" #")[0]
    if mark := _TYPOGRAPHY.search(unquoted):
        yield Problem(f"{mark[0]} is neither a quote nor a hyphen to a shell", "type it again in a text editor")
    if installer := _INSTALLER.search(unquoted):
        yield Problem(
            f"hosts have no {installer[1]}, unless the app brings it", "start the program itself, or use npm run"
        )
    for match in _SCRIPT.finditer(unquoted):
        name, script = match["file"], folder / match["file"]
        if not (match["shell"] or "/" in name) or not script.is_file():
            continue
        with script.open("rb") as file:
            first = file.readline(1000)
        if first.endswith(b"\r\n"):
            hint = "save it with LF, and give it eol=lf in .gitattributes"
            yield Problem(f"{name} has Windows line endings, with which it fails on a host", hint)
        if first.startswith(codecs.BOM_UTF8):
            yield Problem(f"{name} begins with a byte order mark, which hides its #! line", "save it without one")
        if not match["shell"] and not script.stat().st_mode & 0o100:
            yield Problem(f"{name} is not executable", f"run chmod +x {shlex.quote(str(script))}")


def scripts(commands: Mapping[str, str], path: str, defaults: Mapping[str, str]) -> dict[str, str]:
    """Return {name: text} of a release's scripts: `run/<process>` runs a process, `with` any command like a process.

    Each runs in its own release, also when the link to the current release changes later.
    """
    exports = f'export PATH="{path}"\n'
    exports += "".join(f'[ "${{{name}+declared}}" ] || export {name}="{value}"\n' for name, value in defaults.items())
    by_name = {ENVIRONMENT: f'# $here is the release\n{exports}cd "$here/app" || exit\n', "with": _script(".", '"$@"')}
    return {**by_name, **{f"run/{name}": _script("..", _in_bash(command)) for name, command in commands.items()}}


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
