"""The options with which commands select hosts, and set guards aside."""

import argparse
import re

from primetime.core import notices
from primetime.core.guards.confirmation import ACCEPT, Answer
from primetime.inventory.selection import Selection
from primetime.workflows.guards.policy import Overrides


def add_selection(parser: argparse.ArgumentParser, role_help: str = "only hosts with these roles") -> None:
    """--node (or --limit), --role and --except."""
    parser.add_argument(
        "--node", "--limit", metavar="HOST,HOST", help="only these hosts: names, patterns like 'web-*', groups or roles"
    )
    parser.add_argument("--role", metavar="ROLE,ROLE", help=f"{role_help}, for example hdfs or hdfs/namenode")
    parser.add_argument("--except", dest="excepted", metavar="HOST,HOST", help="not these hosts, written as for --node")


def add_allow_behind(parser: argparse.ArgumentParser, *, hotfix: bool = False) -> None:
    """The options of commands that apply a checkout."""
    behind = "go on although this checkout lacks an applied change"
    parser.add_argument("--allow-behind", action="store_true", help=f"{behind}, and undo it, even a key's revocation")
    if hotfix:
        kept = "the applied keys, protections, shows and retention"
        parser.add_argument("--hotfix", action="store_true", help=f"{behind}, but keep {kept}")


def add_hotfix(parser: argparse.ArgumentParser) -> None:
    """The option of actions that follow a checkout, but apply no topology."""
    parser.add_argument("--hotfix", action="store_true", help="go on although this checkout lacks an applied change")


def add_during_show(parser: argparse.ArgumentParser) -> None:
    """The option of actions that can stop something that votes need."""
    parser.add_argument("--during-show", action="store_true", help="allow it during a show or a freeze")


def add_accept(parser: argparse.ArgumentParser) -> None:
    """The option of actions with a question that loses something."""
    parser.add_argument(
        ACCEPT,
        action="append",
        default=[],
        choices=list(map(str, Answer)),
        metavar="ANSWER",
        help="answer one question without a terminal; the refusal names the answer, such as lower-limit",
    )


def add_dry_run(parser: argparse.ArgumentParser, shows: str = "what would be deleted") -> None:
    """The option of actions that destroy."""
    parser.add_argument("--dry-run", dest="dry", action="store_true", help=f"only show {shows}")


def overrides_of(arguments: argparse.Namespace) -> Overrides:
    """The guards that a command line sets aside."""
    return Overrides(**{name: value for name, value in vars(arguments).items() if name in Overrides._fields})


def selection_of(arguments: argparse.Namespace, *, empty_is_all: bool = False) -> Selection:
    """The selection of a command line. An empty option is an error unless `empty_is_all`: its variable may be unset."""

    def words(text: str | None) -> tuple[str, ...]:
        given = tuple(filter(None, (word.strip() for word in re.split("[,:]", text or ""))))
        return given or (() if text is None or empty_is_all else (text,))

    if arguments.excepted == "":
        notices.send("warning: --except is empty, so no host is left out")
    negated = [word for word in words(arguments.node) if re.match("!.", word)]  # as in Ansible's `all:!store-1`
    hosts = tuple(word for word in words(arguments.node) if word not in negated)
    excepted = (*words(arguments.excepted or None), *(word.removeprefix("!") for word in negated))
    return Selection(hosts, words(arguments.role), excepted)


def as_options(selection: Selection) -> list[str]:
    """The selection as arguments of a command line."""
    options = {"--node": selection.hosts, "--role": selection.roles, "--except": selection.excepted}
    arguments = []
    for option, names in options.items():
        if names:
            arguments += [option, ",".join(names)]
    return arguments
