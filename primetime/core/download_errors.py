"""Explains a failure of apt, pip or Maven: the lines that name its cause, and the next step."""

from __future__ import annotations

import re

from primetime.core.errors import PrimetimeError
from primetime.core.paths import page

MAX_LINES = 8
_HIDDEN = re.compile(r"\x1b\[[\d;]*m|(?<=//)[^/\s@]+@")  # colours, and the password in a mirror's URL
_NOISE = re.compile(r"\[ERROR\]( (To see the full|Re-run Maven|For more information|\[Help).*)?$|at \S+ ?\(|\[notice\]")
# The first match counts: pip reports a bad certificate as a broken connection.
_CAUSES = {
    r"No space left|enough free space|quota exceeded": "free some disk space, or set PRIMETIME_CACHE to another disk",
    r"certificate.verif|PKIX|trustAnchors|is NOT trusted": "add the mirror's authority to this machine's certificates",
    r"\b40[137]\W+(Unauthorized|Forbidden|Proxy|Client Error)|(HTTP error|status(?: code)?:) 40[137]\b": (
        "access was refused, so check the login for this source or proxy. If only root can read it, use sudo"
    ),
    r"Connection (refused|reset|failed)|timed out|(Could not|Unable to|Cannot) (connect|resolve ')|is unreachable"
    r"|failure (in name )?resol|Name or service not known|Unknown ?host|No route to host|NewConnectionError": (
        "connect this machine to its mirror, or copy a filled cache to it ({page})"
    ),
    r"Failed to stat|File not found": "mount the mirror's folder, or copy a filled cache to this machine ({page})",
}


def download_error(message: str, output: str) -> PrimetimeError:
    """An error with the end of the program's `output`, and with the line of a known cause wherever it stands."""
    lines = [line.strip() for line in _HIDDEN.sub("", output).splitlines()]
    lines = list(dict.fromkeys(line for line in lines if line and not _NOISE.match(line)))
    cause, hint = _find_cause(lines)
    shown = "; ".join(line for line in lines if line in (*cause, *lines[-MAX_LINES:]))
    return PrimetimeError(f"{message} ({shown})", hint.format(page=page("start/install.md")))


def _find_cause(lines: list[str]) -> tuple[list[str], str]:
    """The line of a known cause, or else the first line, and the hint for it."""
    for pattern, hint in _CAUSES.items():
        for line in lines:
            if re.search(pattern, line, re.I):
                return [line], hint
    return lines[:1], "fix this, and run the command again"
