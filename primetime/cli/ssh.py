"""`ssh`: opens a shell on a host, or runs one command there and returns its exit code."""

import argparse
import shlex
from contextlib import suppress

from primetime.core import ssh
from primetime.core.errors import UsageError
from primetime.core.project_folder.project_file import default_topology
from primetime.core.terminal.console import Console
from primetime.inventory import early_logins

_TOPOLOGY = ("-t", "--topology")
_VOLUME = ("-q", "--quiet", "-v", "--verbose")  # of every command; this one prints no progress


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "-t",
        "--topology",
        default=default_topology(),
        help="name in inventories/, or path of a topology file (default: %(default)s)",
    )
    parser.add_argument("node", help="name of the host, from `status`")
    usage = "-- COMMAND...: run a command and return its exit code; -- 'A | B': run a shell command line"
    rest = parser.add_argument("command", nargs=argparse.REMAINDER, help=usage)
    rest.required = False  # else argparse would report it as missing, together with the host


def start_logins(arguments: argparse.Namespace) -> None:
    with suppress(UsageError):  # `run` reports it
        named, _ = _after_node(arguments.command, arguments.topology)
        early_logins.start(named, only=arguments.node)


def run(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.inventory.locator import locator_of  # imported during the login
    from primetime.topology import load

    named, words = _after_node(arguments.command, arguments.topology)
    topology = load(named)
    if arguments.node == "all" or set(arguments.node) & set(",*?"):
        on_many = topology.command("exec", "--node", arguments.node, "--", *(words or ["uptime"]))
        raise UsageError("ssh connects to one host", hint=f"for several, run {on_many}")
    config = locator_of(topology).ssh_config(arguments.node)
    return ssh.run_attached(ssh.plain_command(config, arguments.node, _line(words)))


def _line(words: list[str]) -> str:
    """The command for the remote shell. A single word with spaces is a command line, as with ssh itself.

    Several words are quoted, because ssh joins them with spaces and the remote shell splits them again.
    """
    return words[0] if len(words) == 1 and " " in words[0].strip() else shlex.join(words)


def _after_node(words: list[str], topology: str) -> tuple[str, list[str]]:
    """Split the words after NODE into (topology, command). `-t` is accepted there, before the command or `--`."""
    while words and words[0].startswith("-") and words[0] != "--":
        if words[0] in _VOLUME:
            words = words[1:]
            continue
        option, equals, value = words[0].partition("=")
        if option not in _TOPOLOGY:
            raise UsageError(f"unknown option {option} of ssh", hint="write ssh NODE -t TOPOLOGY -- COMMAND")
        if not equals and len(words) == 1:
            raise UsageError(f"ssh {option} needs a value", hint="write the name of a topology")
        topology, words = (value, words[1:]) if equals else (words[1], words[2:])
    return topology, words[1:] if words[:1] == ["--"] else words
