"""Tests a unit's sandbox from inside an identical one.

No process can join a running unit with all of its restrictions, because systemd applies a system call filter only to
processes that it starts. So systemd starts a probe with the sandbox settings of the unit. The probe tries forbidden
actions and reports its own state, which must equal that of the unit's main process.

No packet for an outside address leaves the host, even if all filters are gone. The unit's own filter judges only the
address, so that packet is forced onto the loopback interface. The firewall accepts everything there, so it gets a
multicast with a TTL of 0 on a real interface. Linux drops that after the firewall, provided that the host is a member
of the group, and every host is a member of 224.0.0.1.

This takes more than half of a verify's CPU time. So a host remembers a good result until it restarts, for the same
settings, firewall rules and systemd.
"""

from __future__ import annotations

import json
import shlex
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

from primetime.core.paths import program_beside
from primetime.inventory.firewall import CLOSED
from primetime.verify.fact_cache import once
from primetime.verify.host import Host
from primetime.verify.literals import parse_literal
from primetime.verify.unit_survey import full_name, survey

# Settings that make up the sandbox. Not RuntimeDirectory=, since the end of the probe would remove the unit's folder.
SANDBOX = (
    *("User=", "Group=", "SupplementaryGroups=", "UMask=", "NoNewPrivileges=", "ReadWritePaths=", "Limit"),
    *("Protect", "Private", "Restrict", "Capability", "Ambient", "SystemCall", "IPAddress", "Lock", "MemoryDeny"),
)
NOT_SANDBOX = ("Restart",)
SYSTEM_FOLDERS = ("/", "/etc", "/opt", "/root", "/usr", "/var", "/var/lib", "/var/log")
OUTSIDE_ADDRESS = "198.51.100.1"  # TEST-NET-2 (RFC 5737), outside of every cluster
DNS_PORT = 53
RESULT_CACHE = "/run/primetime-verify"  # a file for each good result; only root can write there

PROBE = f"\n{program_beside(__file__, 'sandbox_program.py')}main(**asked)"


@dataclass(frozen=True)
class ProbeResult:
    """Forbidden actions that succeeded, as sentences, and the probe's state in /proc.

    `beyond` has those that the unit's own settings must prevent, because the host's firewall allows them.
    """

    did: list[str]
    beyond: list[str]
    state: dict[str, str]


def run_probe(host: Host, node: Any, unit: str, ssh_port: int) -> ProbeResult:
    """The result of the probe in a sandbox like the unit's. It runs once for units with the same sandbox."""

    wanted = {
        "system": SYSTEM_FOLDERS,
        "others": other_units_folders(host, node, unit),
        "beyond": [[OUTSIDE_ADDRESS, DNS_PORT]] if restricts_network(host, node, unit) else [],
        **forbidden_targets(node, ssh_port),
    }
    # Without a description, systemd would log the probe's whole source.
    start = ["systemd-run", "--pipe", "--wait", "--collect", "--quiet", "--description=A sandbox probe of primetime"]
    start += _after_resets(_properties(host, node, unit))
    command = shlex.join([*start, "/usr/bin/python3", "-IS", "-c", f"asked = {wanted}{PROBE}"])

    def probe() -> ProbeResult:
        valid_for = json.dumps([command, active_rules(host), survey(host, node).systemd])
        place = f"{RESULT_CACHE}/{sha256(valid_for.encode()).hexdigest()}"
        done = host.run("cat %s", place)
        is_new = done.rc != 0
        if is_new:
            done = host.run(command)
            assert done.rc == 0, f"the probe in its sandbox exited with code {done.rc}: {done.stderr.strip()}"
        did, beyond, state = parse_literal(done.stdout)
        if is_new and not did and not beyond:
            write = "install -dm 700 %s && printf %%s %s > %s.new && mv %s.new %s"
            host.run(write, RESULT_CACHE, done.stdout, place, place, place)
        return ProbeResult(did, beyond, _state(*state))

    return once(host, command, probe)


def active_rules(host: Host) -> str:
    """The host's firewall rules, read once per verify. Empty if the firewall is not loaded."""
    return once(host, "firewall", lambda: str(host.run("nft list table inet primetime").stdout.rstrip()))


def process(host: Host, node: Any, unit: str) -> dict[str, str] | None:
    """The state of a unit's main process, or None for a oneshot unit that has finished."""
    found = survey(host, node).unit(unit).process
    return _state(*found) if found else None


def restricts_network(host: Host, node: Any, unit: str) -> bool:
    """Whether the unit's own settings restrict its network access, apart from the host's firewall."""
    properties = _properties(host, node, unit)
    restrictions = [line.split("=")[1] for line in properties if "RestrictAddressFamilies=" in line]
    families = " ".join(restrictions).split()
    return "-pIPAddressDeny=any" in properties or "AF_INET" not in families


def other_units_folders(host: Host, node: Any, unit: str) -> list[str]:
    """Data folders of our other units on this host."""
    units = survey(host, node).units
    ours = [found for name, found in units.items() if name.startswith("primetime-")]
    return sorted({folder for found in ours for folder in found.writes} - set(units[full_name(unit)].writes))


def _properties(host: Host, node: Any, unit: str) -> list[str]:
    lines = survey(host, node).unit(unit).lines
    return [f"-p{line}" for line in lines if line.startswith(SANDBOX) and not line.startswith(NOT_SANDBOX)]


def _after_resets(properties: list[str]) -> list[str]:
    """Drop the address families that a drop-in has reset. To systemd-run, an empty list would forbid all of them."""
    reset = "-pRestrictAddressFamilies="
    last = max((place for place, each in enumerate(properties) if each == reset), default=-1)
    return [each for place, each in enumerate(properties) if place > last or not each.startswith(reset)]


def _state(status: str, mounts: str) -> dict[str, str]:
    kept = ("Uid", "Gid", "Groups", "NoNewPrivs", "Seccomp", "Cap")
    fields = dict(line.split(":", 1) for line in status.splitlines() if line.startswith(kept))
    (root,) = (fields[5] for fields in map(str.split, mounts.splitlines()) if fields[4] == "/")
    return {"/": root.split(",")[0], **{name: " ".join(value.split()) for name, value in fields.items()}}


def forbidden_targets(node: Any, ssh_port: int) -> dict[str, list[list[Any]]]:
    """Targets that no unit may reach: an outside address, and ssh of the other hosts."""
    peers = [peer.address for peer in node.peers("base") if peer.name != node.name]
    return {"send": [[OUTSIDE_ADDRESS, CLOSED]], "connect": [[address, ssh_port] for address in peers[:1]]}
