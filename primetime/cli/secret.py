"""`secret`: lists, sets and rotates a topology's secrets. Values are never printed, or read from arguments."""

from __future__ import annotations

import argparse
import getpass
import sys
from datetime import UTC, datetime
from typing import Any

from primetime.cli import add_topology
from primetime.core import program
from primetime.core.console import Console, table
from primetime.core.errors import UsageError
from primetime.core.quantities import age
from primetime.core.text_files import decoded
from primetime.inventory import backup_places
from primetime.topology import Topology, load
from primetime.topology.secrets import topology as secrets


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    listing = actions.add_parser("list", help="list names, owners and ages, without values")
    setting = actions.add_parser("set", help="set a value from standard input, or from a prompt without echo")
    setting.add_argument("name", help="name from `secret list`")
    rotating = actions.add_parser("rotate", help="generate new values, or a new encryption key")
    rotating.add_argument("name", nargs="*", help="name from `secret list`")
    rotating.add_argument("--all", action="store_true", help="every secret that can be generated")
    rotating.add_argument(
        "--key", action="store_true", help="encrypt the secrets with a new key, without changing their values"
    )
    for action in (listing, setting, rotating):
        add_topology(action, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    result = {"list": _list, "set": _set, "rotate": _rotate}[arguments.action](topology, arguments, console)
    console.result({"topology": topology.name, "file": str(secrets.store(topology).file), **result})
    return 3 if result.get("missing") else 0


def _list(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    entries, wanted = secrets.store(topology).entries(), secrets.declared(topology)
    found = []
    for name, (owner, secret) in wanted.items():
        since = entries[name].since if name in entries else None
        found.append({"name": name, "owner": owner, "purpose": secret.purpose, "set": since})
    for name in sorted(entries.keys() - wanted.keys()):
        found.append({"name": name, "owner": None, "purpose": "not used by any role", "set": entries[name].since})
    rows = [(str(row["name"]), row["owner"] or "-", _age(row["set"]), str(row["purpose"])) for row in found]
    console.print(table(rows, ("name", "owner", "set", "for")))
    return {"secrets": found, "missing": secrets.missing(topology)}


def _age(since: str | None) -> str:
    return f"{age(datetime.now(UTC) - datetime.fromisoformat(since))} ago" if since else "not set"


def _set(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    name = secrets.require_declared(topology, arguments.name)
    text = getpass.getpass(f"{name}: ") if sys.stdin.isatty() else decoded(sys.stdin.buffer.read(), "standard input")
    text = text.removesuffix("\n").removesuffix("\r")
    if not text or not text.isprintable():
        raise UsageError(f"{name} was not set", hint="pass one line of printable characters on standard input")
    _, secret = secrets.declared(topology)[name]
    if secret.most_bytes and len(text.encode()) > secret.most_bytes:
        size = f"{len(text.encode())} bytes are too long for its hash function, which takes {secret.most_bytes}"
        raise UsageError(f"{name} was not set: {size}", hint="use a shorter value")
    secrets.store(topology).set({name: text})
    if name == backup_places.SECRET and (saved := backup_places.keep_copy(topology)):
        console.print(saved)
    return _print_next_steps(topology, [name], arguments, console, "set")


def _rotate(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    wanted = secrets.declared(topology)
    given = [secrets.require_declared(topology, name) for name in arguments.name]
    names = [name for name in wanted if wanted[name][1].random_bytes] if arguments.all else list(dict.fromkeys(given))
    if not names and not arguments.key:
        raise UsageError(
            "nothing to rotate", hint=f"name secrets from {topology.command('secret', 'list')}, or add --all or --key"
        )
    for name in names:
        if not wanted[name][1].random_bytes:
            raise UsageError(
                f"{name} cannot be generated", hint=f"set a new value with {topology.command('secret', 'set', name)}"
            )
    store = secrets.store(topology)
    if arguments.key:
        console.print(f"{store.change_key()}; the old key no longer works")
    if names:
        store.set({name: wanted[name][1].make() for name in names})
    return {"key": arguments.key, **_print_next_steps(topology, names, arguments, console, "rotated")}


def _print_next_steps(
    topology: Topology, names: list[str], arguments: argparse.Namespace, console: Console, done: str
) -> dict[str, Any]:
    """Print the changes, and the converge that installs them on the hosts."""
    wanted = secrets.declared(topology)
    following = program.command("converge", topology=arguments.topology) if names else None
    for name in names:
        console.print(f"{done} {name}; at the next converge: {wanted[name][1].rotation}")
    if following:
        console.print(f"nothing changes on the hosts until you run {following}")
    return {done: names, "next": following}
