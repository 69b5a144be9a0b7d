"""Lets the packets of one bridge pass this machine's firewall, and removes these exceptions again.

A packet must be accepted by every table, so an accept rule in a table of our own would not help. Docker and ufw filter
with iptables, and firewalld has zones. Tables that an administrator wrote for nftables are never changed.
"""

from __future__ import annotations

import contextlib
import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from primetime.drivers.nspawn import commands
from primetime.drivers.nspawn.state import Network

_ZONE = "trusted"
_ANSWERS = "-m conntrack --ctstate RELATED,ESTABLISHED"
# Hosts may connect to each other and to the outside, and this machine may connect to them.
_RULES = (
    "FORWARD -i {bridge}",
    f"FORWARD -o {{bridge}} {_ANSWERS}",
    "OUTPUT -o {bridge}",
    f"INPUT -i {{bridge}} {_ANSWERS}",
)
_HOOKS = {"forward": ("iifname", "oifname"), "input": ("iifname",), "output": ("oifname",)}
_OUR_TABLES = "primetime_"


def open_for(network: Network) -> None:
    """Add the missing exceptions for a network's bridge, until the next reboot."""
    for program in _iptables():
        listed = commands.attempt(program, "-w", "-S").stdout
        for rule in _rules(network):
            is_open = f"-P {rule[0]} ACCEPT" in listed and f"-A {rule[0]} " not in listed
            if not is_open and commands.attempt(program, "-w", "-C", *rule).returncode:
                commands.attempt(program, "-w", "-I", *rule)
    if _zone(network) not in (None, _ZONE):
        commands.attempt("firewall-cmd", f"--zone={_ZONE}", f"--change-interface={network.bridge}")


def close_for(network: Network) -> None:
    """Remove the exceptions of `open_for`."""
    for program in _iptables():
        for rule in _rules(network):
            while commands.attempt(program, "-w", "-D", *rule).returncode == 0:  # a saved ruleset may repeat it
                pass
    if _zone(network) == _ZONE:
        commands.attempt("firewall-cmd", f"--zone={_ZONE}", f"--remove-interface={network.bridge}")


def exceptions(network: Network) -> Iterator[str]:
    """A sentence for each firewall that has an exception for the network."""
    for program in _iptables():
        if f" {network.bridge} " in commands.attempt(program, "-w", "-S").stdout:
            yield f"{program} has rules for {network.bridge}"
    if _zone(network) == _ZONE:
        yield f"firewalld has {network.bridge} in the zone {_ZONE}"


def is_any_active() -> bool:
    """Whether another program has installed packet filters on this machine."""
    return bool(foreign_chains() or _legacy_tables())


def foreign_chains() -> list[dict[str, Any]]:
    """The base chains of other programs' nft tables, as in `nft -j list chains`. Empty without root."""
    done = commands.attempt("nft", "-j", "list", "chains") if commands.has("nft") else None
    entries = json.loads(done.stdout)["nftables"] if done and done.returncode == 0 else []
    chains = (entry["chain"] for entry in entries if "chain" in entry)
    return [chain for chain in chains if "hook" in chain and not chain["table"].startswith(_OUR_TABLES)]


def nat_tables() -> set[str]:
    """Other programs' tables that translate addresses."""
    tables = {f"{chain['family']} {chain['table']}" for chain in foreign_chains() if chain["type"] == "nat"}
    return tables | ({"iptables-legacy nat"} if "nat" in _legacy_tables() else set())


def fix(chains: list[dict[str, Any]], hooks: set[str]) -> str:
    """The command that lets all our bridges pass those of `chains` that filter at one of `hooks`.

    Chains of iptables and firewalld are left out: they have their exceptions, and their programs overwrite them.
    """
    inserts = []
    for chain in chains:
        is_filter = chain["type"] == "filter" and chain["hook"] in hooks and chain["family"] in ("ip", "inet")
        if not is_filter or chain["table"] == "firewalld":
            continue
        if _iptables() and chain["name"] == chain["hook"].upper():
            continue
        insert = f"nft insert rule {chain['family']} {chain['table']} {chain['name']}"
        inserts += [f"{insert} {interface} '\"pt-*\"' accept" for interface in _HOOKS[chain["hook"]]]
    return " && ".join(inserts) or "allow the interfaces pt-* in this machine's firewall (see nft list ruleset)"


def _rules(network: Network) -> list[list[str]]:
    end = ["-m", "comment", "--comment", f"primetime {network.name}", "-j", "ACCEPT"]
    return [[*shlex.split(rule.format(bridge=network.bridge)), *end] for rule in _RULES]


def _iptables() -> list[str]:
    """The variants of iptables whose filter table is in use. Calling another one would create its table."""
    programs = []
    if commands.has("iptables-nft") and any((c["family"], c["table"]) == ("ip", "filter") for c in foreign_chains()):
        programs.append("iptables-nft")
    if commands.has("iptables-legacy") and "filter" in _legacy_tables():
        programs.append("iptables-legacy")
    return programs


def _legacy_tables() -> list[str]:
    with contextlib.suppress(OSError):
        return Path("/proc/net/ip_tables_names").read_text().split()
    return []


def _zone(network: Network) -> str | None:
    """firewalld's zone of the bridge, empty if it has none. None if firewalld is not running."""
    if not commands.has("firewall-cmd"):
        return None
    done = commands.attempt("firewall-cmd", f"--get-zone-of-interface={network.bridge}")
    if done.returncode == 0:
        return done.stdout.strip()
    return "" if "no zone" in done.stdout + done.stderr else None
