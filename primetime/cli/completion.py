"""`completion`: prints a shell script that completes commands, options, topologies, hosts, roles and secrets."""

import argparse
from collections.abc import Callable, Iterable

import argcomplete

from primetime.core import program
from primetime.core.project_folder.project_file import default_topology
from primetime.core.terminal.console import Console
from primetime.rolespec.dependencies import label
from primetime.topology import Topology, load, own_names
from primetime.topology.secrets import topology as secrets

SHELLS = ("bash", "zsh", "fish")
_WHERE = {
    "bash": "source <({command})",
    "zsh": "autoload -U compinit && compinit; source <({command})",
    "fish": "{command} | source",
}


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("shell", choices=SHELLS, help="shell to complete in")


def run(arguments: argparse.Namespace, console: Console) -> int:
    command = program.command_line(["completion", arguments.shell])
    console.print(str(argcomplete.shellcode(["primetime"], shell=arguments.shell)).strip())
    console.print(
        f"# Add this line to the startup file of {arguments.shell}: {_WHERE[arguments.shell].format(command=command)}"
    )
    console.result({"shell": arguments.shell})
    return 0


def complete(parser: argparse.ArgumentParser) -> None:
    """Print the completions that the shell asks for in the environment, then exit."""
    has_words = False  # positional arguments; options are then offered only after a dash
    for subparser in _parsers(parser):
        has_words = has_words or (
            subparser is not parser and any(not action.option_strings for action in subparser._actions)
        )
        for action in subparser._actions:
            if completer := _completer(action, "".join(subparser.prog.split()[1:2])):
                action.completer = completer  # type: ignore[attr-defined]
    argcomplete.autocomplete(parser, always_complete_options=False if has_words else "long")


def _parsers(parser: argparse.ArgumentParser) -> Iterable[argparse.ArgumentParser]:
    yield parser
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for subparser in action.choices.values():
                yield from _parsers(subparser)


def _completer(action: argparse.Action, verb: str) -> Callable[..., Iterable[str]] | None:
    """The completer for an argument of a command."""
    if action.dest == "topology":
        return _topologies
    selects_hosts = not {"--limit", "--except"}.isdisjoint(action.option_strings)
    if selects_hosts or (verb, action.dest) == ("export", "host"):
        return _listed(lambda topology: [*_hosts(topology), *map(topology.group_of, topology.nodes)])
    if action.dest in ("node", "host"):
        return _listed(_hosts)
    if (verb, action.dest) == ("secret", "name"):
        return _listed(secrets.declared)
    if action.dest == "role" and action.option_strings:
        return _listed(lambda topology: map(label, topology.all_groups()))
    if action.dest == "group" and not action.option_strings:
        return _listed(lambda topology: [group.name for group in topology.instance_groups])
    if action.dest == "show":
        return _listed(lambda topology: topology.shows)
    return None


def _hosts(topology: Topology) -> list[str]:
    return [node.name for node in topology.nodes]


def _topologies(prefix: str, **_: object) -> list[str]:
    return [*own_names(), *argcomplete.FilesCompleter(("yml", "yaml"))(prefix)]


def _listed(names: Callable[[Topology], Iterable[str]]) -> Callable[..., Iterable[str]]:
    """A completer for names in the topology, which also completes the last of several names between commas."""

    def found(prefix: str, parsed_args: argparse.Namespace, **_: object) -> list[str]:
        before, comma, _last = prefix.rpartition(",")
        topology = load(getattr(parsed_args, "topology", None) or default_topology())
        return [f"{before}{comma}{name}" for name in dict.fromkeys(names(topology))]

    return found
