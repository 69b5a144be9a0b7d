"""`exec`: runs one command on many hosts, and prints equal output once."""

import argparse
import array
import fcntl
import shlex
import sys
import termios
from contextlib import suppress

from primetime.cli import add_topology
from primetime.cli.host_options import add_selection, selection_of
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import count
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.inventory.selection import Selection
from primetime.topology import Topology, load
from primetime.workflows.hosts.remote_command import Outcome, run_on_hosts

PARALLEL = 32
NOT_FOUND = 127  # the shell's exit code


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_selection(parser)
    parser.add_argument(
        "--parallel", type=reading(count), default=PARALLEL, metavar="N", help="hosts at a time (default: %(default)s)"
    )
    parser.add_argument("command", nargs="+", help="after --: the command, or a shell command line as one word")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    argv = arguments.command
    is_shell_line = len(argv) == 1 and " " in argv[0].strip()
    line = argv[0] if is_shell_line else shlex.join(argv)
    if not any(argument.strip() for argument in argv):
        raise UsageError("the command is empty", hint="write it after --")
    hosts_of, down = run_on_hosts(topology, selection_of(arguments), line, arguments.parallel)
    failed: list[str] = []
    for outcome, hosts in hosts_of.items():
        _print_outcome(outcome, hosts, console)
        if outcome.code:
            failed += hosts
    if failed:
        console.print_error(f"primetime: failed on {plural(len(failed), 'host')}: {', '.join(failed)}")
    if hosts_of and all(outcome.code == NOT_FOUND for outcome in hosts_of):
        _suggest_selection(topology, argv, console)
    if _has_unread_input():
        one_host = topology.command("ssh", "HOST", "--", *argv)
        console.print_error(f"primetime: warning: exec gives its standard input to no host: for that, use {one_host}")
    if down:
        console.print_error(f"primetime: not run on {', '.join(down)}")
    results = [{"nodes": hosts, **outcome._asdict()} for outcome, hosts in hosts_of.items()]
    console.result({"topology": topology.name, "results": results, "down": down})
    if failed:
        return 1
    return 3 if down else 0


def _has_unread_input() -> bool:
    """Whether bytes wait in a pipe or file. They stay there, for the loop of a script that may be reading them."""
    waiting = array.array("i", [0])
    if sys.stdin and not sys.stdin.isatty():
        with suppress(OSError):
            fcntl.ioctl(sys.stdin.fileno(), termios.FIONREAD, waiting)
    return waiting[0] > 0


def _suggest_selection(topology: Topology, words: list[str], console: Console) -> None:
    """Ansible takes the hosts as its first word."""
    hosts, *command = words
    try:
        Selection((hosts,)).names(topology)
    except UsageError:
        return
    if command:
        console.print_error(f"primetime: did you mean {topology.command('exec', '--node', hosts, '--', *command)}?")


def _print_outcome(outcome: Outcome, hosts: list[str], console: Console) -> None:
    remark = f" (exit code {outcome.code})" if outcome.code else ""
    console.print(f"{', '.join(hosts)}{remark}:", colour="red" if outcome.code else "green")
    for text in (*outcome.stdout.splitlines(), *outcome.stderr.splitlines()):
        console.print(f"    {text}")
