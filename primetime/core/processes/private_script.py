"""Gives a script to a shell without making it an argument, which every account can read with `ps`.

A script of a role or a check may contain a secret, and only its author knows. So this is the way for all of them.
"""

from __future__ import annotations

import os
import shlex
from typing import NamedTuple

_VARIABLE = "PRIMETIME_SCRIPT"


class Piped(NamedTuple):
    """The command `line` runs the script that `text` contains."""

    line: str
    text: str


def piped(script: str, source: str = "") -> Piped:
    """For a shell behind ssh, sudo or su. `text` must begin its standard input, and the script gets the rest of that.

    With a `source`, that command prints the text instead. A text that arrives in part is a syntax error, because it
    lacks the closing brace. The line has no `$`, which `sudo -i` would expand too early.
    """
    text = f"eval {shlex.quote(script)}; }}\n"
    read = source or f"/bin/dd bs={len(os.fsencode(text))} count=1 iflag=fullblock status=none"
    return Piped(f'eval "{{ `{read}`"', text)


def in_variable(wrapper: str, script: str) -> str:
    """A line that runs a script in `sh` below a `wrapper` that keeps variables. The line itself must stay private."""
    run = shlex.quote(f'eval "unset {_VARIABLE}; ${_VARIABLE}"')
    return f"{_VARIABLE}={shlex.quote(script)} {wrapper} sh -c {run}"
