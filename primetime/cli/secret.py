"""`secret`: lists, sets and rotates a topology's secrets. Values are never printed, or read from arguments."""

import argparse
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from primetime.cli import add_topology
from primetime.cli.host_options import add_during_show, overrides_of
from primetime.core.errors import UsageError
from primetime.core.parsing import inputs
from primetime.core.parsing.quantities import age
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.terminal import prompts
from primetime.core.terminal.console import Console, table
from primetime.providers.base import provider_for
from primetime.topology import Topology, load
from primetime.topology.secrets import topology as secrets
from primetime.workflows.credentials.secrets import accept, list_secrets, put_back, rotate, set_kept, set_secret
from primetime.workflows.data import kept_outside


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    listing = actions.add_parser("list", help="list names, owners and ages, without values")
    setting = actions.add_parser("set", help="set a value from standard input, or from a prompt without echo")
    source = setting.add_mutually_exclusive_group(required=True)
    source.add_argument("name", nargs="?", help="name from `secret list`")
    source.add_argument("--from", dest="folder", metavar="FOLDER", help="set all that `secret keep --to` has written")
    setting.add_argument(
        "--previous", action="store_true", help="put back the value that set has replaced within the last day"
    )
    rotating = actions.add_parser("rotate", help="generate new values, or a new encryption key")
    rotating.add_argument("name", nargs="*", help="name from `secret list`")
    rotating.add_argument("--all", action="store_true", help="every generated secret, unless your app holds it too")
    rotating.add_argument(
        "--key", action="store_true", help="encrypt the secrets with a new key, without changing their values"
    )
    keeping = actions.add_parser("keep", help="list what a lost cluster needs, so that you keep it elsewhere")
    keeping.add_argument("--to", metavar="FOLDER", help="write the keys and secrets there, without encryption")
    accepting = actions.add_parser("accept", help="keep new values that a restore has named")
    accepting.add_argument("name", nargs="+", help="name from the output of `restore` or `show ready`")
    add_during_show(setting)
    add_during_show(rotating)
    for action in (listing, setting, rotating, keeping, accepting):
        add_topology(action, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    actions = {"list": _list, "set": _set, "rotate": _rotate, "keep": _keep, "accept": _accept}
    result = actions[arguments.action](topology, arguments, console)
    console.result({"topology": topology.name, "file": str(secrets.store(topology).file), **result})
    return 3 if result.get("missing") else 0


def _list(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    listed = list_secrets(topology)
    rows = [(entry.name, entry.owner or "-", _age(entry.set), entry.purpose) for entry in listed]
    console.print(table(rows, ("name", "owner", "set", "for")))
    return {"secrets": [vars(entry) for entry in listed], "missing": secrets.missing(topology)}


def _age(since: str | None) -> str:
    return f"{age(datetime.now(UTC) - datetime.fromisoformat(since))} ago" if since else "not set"


def _set(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    if arguments.previous:
        if arguments.name is None:
            raise UsageError("--previous excludes --from", hint="name one secret")
        put_back(topology, arguments.name, console, overrides_of(arguments))
        return _print_next_steps(topology, [arguments.name], console, "set", "put back the previous value of")
    if arguments.name is None:
        names = set_kept(topology, Path(arguments.folder).expanduser(), console, overrides_of(arguments))
        if not names:
            console.print(f"nothing was set: {arguments.folder} has no secret of {topology.name}")
        return _print_next_steps(topology, names, console, "set")
    name = secrets.require_declared(topology, arguments.name)
    if sys.stdin.isatty():
        text = prompts.ask(f"{name}: ", is_secret=True)
    else:
        text = decoded(
            inputs.read_stream(sys.stdin.buffer, "standard input", "a file with the value"), "standard input"
        )
    set_secret(topology, name, text.removesuffix("\n").removesuffix("\r"), console, overrides_of(arguments))
    return _print_next_steps(topology, [name], console, "set")


def _rotate(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    rotation = rotate(
        topology,
        arguments.name,
        every=arguments.all,
        key=arguments.key,
        reporter=console,
        overrides=overrides_of(arguments),
    )
    result = _print_next_steps(topology, rotation.rotated, console, "rotated")
    for name, reason in rotation.not_rotated.items():
        console.print(f"not rotated: {name}, because {reason}", colour="yellow")
    if rotation.not_rotated:
        console.print(f"to replace these, see {page('run/security.md')}#rotate-secrets")
    return {"key": arguments.key, **result, "not_rotated": rotation.not_rotated}


def _keep(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    folder = Path(arguments.to).expanduser() if arguments.to else None
    written = kept_outside.write(topology, folder) if folder else []
    kept = list(kept_outside.list_kept(topology))

    def find(item: kept_outside.Kept) -> str:
        if not item.file:
            return item.how
        if not folder:
            return f"FOLDER/{item.file}"
        return str(folder / item.file) if item.file in written else "not set yet"

    console.print(table([(item.what, item.why, find(item)) for item in kept], ("keep", "because", "where")))
    if folder:
        console.print(f"wrote {plural(len(written), 'file')} without encryption: write them again after each change")
    else:
        console.print(f"to write these files, run {topology.command('secret', 'keep', '--to', 'FOLDER')}")
    return {"keep": [vars(item) for item in kept], "written": written}


def _accept(topology: Topology, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    accepted = accept(topology, arguments.name)
    for secret in accepted:
        console.print(f"accepted the new value of {secret.name}")
    if accepted:
        console.print(f"to give it to the other system, run {topology.command('secret', 'keep', '--to', 'FOLDER')}")
    else:
        console.print("nothing to accept: no restore has left these secrets replaced")
    return {"accepted": [secret.name for secret in accepted]}


def _print_next_steps(
    topology: Topology, names: list[str], console: Console, done: str, wording: str = ""
) -> dict[str, Any]:
    """Print the changes, and the command that installs them on the hosts."""
    wanted, provider = secrets.declared(topology), provider_for(topology)
    following = provider.applying_command() if names else None
    for name in names:
        console.print(f"{wording or done} {name}; at the next {provider.applied_by}: {wanted[name][1].rotation}")
    if following:
        console.print(f"nothing changes on the hosts until you run {following}")
    return {done: names, "next": following}
