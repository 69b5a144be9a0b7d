"""The options with which commands select hosts, and apply a checkout to them."""

from __future__ import annotations

import argparse

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.inventory import applied_commit, maintenance
from primetime.inventory.live import live
from primetime.inventory.selection import Selection
from primetime.topology import Topology
from primetime.topology.abilities import Ability


def add_selection(parser: argparse.ArgumentParser, role_help: str = "only hosts with these roles") -> None:
    """--node (or --limit), --role and --except."""
    parser.add_argument(
        "--node", "--limit", metavar="HOST,HOST", help="only these hosts: names, patterns like 'web-*', groups or roles"
    )
    parser.add_argument("--role", metavar="ROLE,ROLE", help=f"{role_help}, for example hdfs or hdfs/namenode")
    parser.add_argument("--except", dest="excepted", metavar="HOST,HOST", help="not these hosts, written as for --node")


def add_allow_behind(parser: argparse.ArgumentParser) -> None:
    """The option of commands that apply a checkout."""
    parser.add_argument(
        applied_commit.OPTION, action="store_true", help="go on although this checkout lacks the last applied commit"
    )


def selection_of(arguments: argparse.Namespace, *, empty_is_all: bool = False) -> Selection:
    """The selection of a command line. An empty option is an error unless `empty_is_all`: its variable may be unset."""

    def words(text: str | None) -> tuple[str, ...]:
        given = tuple(filter(None, (word.strip() for word in (text or "").split(","))))
        return given or (() if text is None or empty_is_all else (text,))

    return Selection(words(arguments.node), words(arguments.role), words(arguments.excepted or None))


def selected(topology: Topology, selection: Selection) -> list[str]:
    """The names of the selected hosts, or none if no host is left out. On EC2 this looks up the members of groups.

    A host in maintenance is only selected by its name. NotAsDeclared if no other host is left.
    """
    try:
        every = maintenance.windows(topology)
    except PrimetimeError:
        live(topology)  # if no host is up, its error has the better next step
        raise
    windows = {name: window for name, window in every.items() if name not in selection.hosts}
    if not (selection or windows):
        return []
    names = selection.names(live(topology).topology if topology.can(Ability.SCALE) else topology)
    maintenance.announce({name: window for name, window in windows.items() if name in names})
    if set(names) <= windows.keys():
        raise NotAsDeclared("all selected hosts are in maintenance", hint=f"name them with --node {','.join(names)}")
    return [name for name in names if name not in windows]


def as_options(selection: Selection) -> list[str]:
    """The selection as words of a command line."""
    options = {"--limit": selection.hosts, "--role": selection.roles, "--except": selection.excepted}
    return [word for option, words in options.items() if words for word in (option, ",".join(words))]
