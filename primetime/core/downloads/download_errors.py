"""Explains a failed download of any program in one line, with its cause and the next step.

As a program, it gets the message as its argument and that output on standard input.
"""

from __future__ import annotations

import re
import sys

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, page

MAX_LINES = 8  # for an unknown cause
MAX_CHARACTERS = 300  # of each line
_COPY_CACHE = "copy a filled cache to it, from `up --prepare` for this topology ({page})"
_BUILD_ELSEWHERE = "run `app build` on a connected one, and deploy its release"
# These parts differ in each of pip's retries.
_RETRY = re.compile(r"WARNING: Retrying \(Retry\(.*?\)\) |<[\w.]+ object at 0x\w+>(: |, )?")
_HIDDEN = re.compile(r"\x1b\[[\d;]*m|(?<=//)[^/\s@]+@")  # colours, and the password in a mirror's URL
_NOISE = re.compile(r"\[ERROR\]( (To see the full|Re-run Maven|For more information|\[Help).*)?$|at \S+ ?\(|\[notice\]")
_UNREACHABLE = (
    r"Connection (refused|reset|failed)|timed out|(Could not|Unable to|Cannot) (connect|resolve ')|is unreachable"
    r"|failure (in name )?resol|Name or service not known|Unknown ?host|No route to host|NewConnectionError"
    r"|ENOTFOUND|EAI_AGAIN|ECONN(REFUSED|RESET)|ENETUNREACH|Could not (resolve host|fetch specs)"
)
_REFUSED = (
    r"\b40[137]\W+(Unauthorized|Forbidden|Proxy|Client Error)|(HTTP error|status(?: code)?:) 40[137]\b"
    r"|in handle_401"  # pip asks for a name, and crashes because nothing answers
)
_DOWNLOADING = re.compile(r"Failed to fetch|Could not fetch|curl: \(6\)|npm (ERR!|error)|WARNING: Retrying")
# The first match counts: pip reports a bad certificate as a broken connection.
_CAUSES = {
    r"DO NOT MATCH THE HASHES": "the index serves another file than the locked one: find out why before you use it",
    r"No space left|enough free space|quota exceeded": "free some disk space, or set PRIMETIME_CACHE to another disk",
    r"certificate.verif|PKIX|trustAnchors|is NOT trusted": "add the mirror's authority to this machine's certificates",
    _REFUSED: "access was refused, so check the login for this source or proxy. If only root can read it, use sudo",
    _UNREACHABLE: ("connect this machine to its mirror, or {without_network}"),
    r"from versions: none": (  # all that pip says after the status 403, or if it makes no retries
        "no index has offered this package: check its name and the login for the index, connect this machine to its "
        "mirror, or {without_network}"
    ),
    r"Failed to stat|File not found": "mount the mirror's folder on this machine, or {without_network}",
}


def download_error(message: str, output: str, *, is_preparable: bool = True) -> PrimetimeError:
    """An error with the line of a known cause wherever it stands in `output`, or else with the output's end.

    `is_preparable` says that `up --prepare` fetches this download, which it does not for an app.
    """
    lines = [_RETRY.sub("", line).strip() for line in _HIDDEN.sub("", output).splitlines()]
    lines = list(dict.fromkeys(line for line in lines if line and not _NOISE.match(line)))
    cause, hint = _find_cause(lines)
    shown = [cause, *lines[-1:]] if cause else [*lines[:1], *lines[-MAX_LINES:]]
    text = "; ".join(_shorten(line) for line in dict.fromkeys(shown))
    without_network = _COPY_CACHE.format(page=page("start/install.md")) if is_preparable else _BUILD_ELSEWHERE
    return PrimetimeError(f"{message} ({text})", hint.format(without_network=without_network))


def is_network_failure(output: str) -> bool:
    """Whether a program that does more than downloading, such as a build, has failed to reach a server."""
    return bool(_DOWNLOADING.search(output) and re.search(_UNREACHABLE, output, re.I))


def _find_cause(lines: list[str]) -> tuple[str, str]:
    """The line of a known cause, which is empty if there is none, and the hint for it."""
    for pattern, hint in _CAUSES.items():
        for line in lines:
            if re.search(pattern, line, re.I):
                return line, hint
    return "", "fix this, and run the command again"


def _shorten(line: str) -> str:
    """Keep both ends, because Maven names the file first and the cause last."""
    half = MAX_CHARACTERS // 2
    return line if len(line) <= MAX_CHARACTERS else f"{line[:half]} ... {line[-half:]}"


if __name__ == "__main__":
    failure = str(download_error(sys.argv[1], sys.stdin.read()))
    sys.exit(f"primetime: {failure}".replace(page(""), f"{REPO}/docs/"))  # without its packages, `help` cannot run
