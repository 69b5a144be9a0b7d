"""Quotes the output of a failed command, and the journal of a failed unit, without secrets."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Sequence
from contextlib import suppress

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked_output
from primetime.inventory.model import Inventory
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets

STREAM_LINES = 10
JOURNAL_LINES = 20
LAST_ERROR_S = 10.0  # time for a host's answer
MAX_QUOTED = 300  # characters of an error in a line of progress
_FAILED_JOB = re.compile(r"\b[Jj]ob for (\S+\.\w+) failed")  # from systemctl, whichever program has called it
_JOURNAL_ADVICE = re.compile(r"""See ["'](systemctl|journalctl) """)


def read_secrets(topology: Topology) -> None:
    """Call this before quoting, since only the secrets that this process has read are masked."""
    from primetime.drivers.aws.errors import PermissionMissing  # imported late: only a failure needs it

    for name in secrets.declared(topology):
        with suppress(PermissionMissing):  # an instance cannot read the secrets of other groups, nor log them
            secrets.store(topology).get(name)


def streams(stdout: Sequence[str], stderr: Sequence[str]) -> list[str]:
    """The end of both streams. If both have lines, each line names its stream."""
    out = _readable(stdout)[-STREAM_LINES:]
    err = _readable(stderr)[-STREAM_LINES:]
    if not (out and err):
        return out or err
    return [*(f"stdout: {line}" for line in out), *(f"stderr: {line}" for line in err)]


def failed_units(output: Iterable[str]) -> list[str]:
    """The units that systemd could not start or reload, according to a command's output."""
    return list(dict.fromkeys(_FAILED_JOB.findall("\n".join(output))))


def journal_command(unit: str) -> str:
    return f"journalctl --quiet --output=cat --lines={JOURNAL_LINES} --unit={shlex.quote(unit)}"


def read_last_error(inventory: Inventory, node: str, within_s: float) -> str:
    """The last error that one of our services on a host has logged lately; empty if there is none, or no answer."""
    access = inventory.located.get(node)
    if not (access and access.ssh_config):  # the host converges itself
        return ""
    since = f"--since=-{round(within_s)}s"
    command = f"journalctl --quiet --output=json --priority=err --lines=1 --reverse {since} --unit='primetime-*'"
    with suppress(PrimetimeError, OSError, ValueError, KeyError):
        entry = json.loads(ssh.Host(access.ssh_config, node).run(command, LAST_ERROR_S))
        unit = entry.get("UNIT") or entry["_SYSTEMD_UNIT"]  # systemd's own messages have the first
        read_secrets(inventory.topology)
        for line in _readable([str(entry["MESSAGE"])])[:1]:
            return f"{unit.removesuffix('.service')}: {line[:MAX_QUOTED]}"
    return ""


def journal(output: Sequence[str]) -> list[str]:
    """The output of `journal_command`, without the repetitions of a service that crashes again and again."""
    return list(dict.fromkeys(_readable(output)))


def _readable(lines: Sequence[str]) -> list[str]:
    masked = masked_output("\n".join(lines)).splitlines()
    return [line for line in masked if line.strip() and not _JOURNAL_ADVICE.match(line)]
