"""`poll`: opens and closes a vote, prints its result, and lists the polls."""

import argparse
from contextlib import nullcontext
from pathlib import Path

from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.hosts import urgency
from primetime.core.parsing import quantities
from primetime.core.terminal.console import Console
from primetime.inventory import early_logins

MAX_GRACE_S = 3600
_ACTIONS = {
    "open": "count the votes that collectors receive from now on",
    "close": "end the vote",
    "result": "count the votes; exit code 3 unless the result is final and proved",
    "list": "list the stored shows, and their polls with their state",
    "token": "print a new token with which graphics read secret counts",
}
_KEEP_VOTES = {
    "open": "let votes count that the poll has already, or that come before the broadcast",
    "close": "confirm a doubtful time that adds votes",
}
_DROP_VOTES = {
    "open": "leave out the votes of the open round, and begin a new one if it has any",
    "close": "confirm a doubtful time that leaves out votes",
}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    subparsers = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    actions = {name: subparsers.add_parser(name, help=text) for name, text in _ACTIONS.items()}
    for name, action in actions.items():
        add_topology(action, of_action=True)
        if name == "list":
            action.add_argument("show", nargs="?", help="only this show (default: all)")
            continue
        action.add_argument("show", help="show, for example quiz-20261121")
        if name != "token":
            # With one name, argparse would miss the poll, although the show is more often left out.
            action.add_argument("poll", help="a poll of the topology, for example final").required = False
            rounds = action.add_mutually_exclusive_group()
            rounds.add_argument(
                "--round", type=reading(quantities.count), metavar="N", help="a round (default: the latest)"
            )
        if name == "open":
            rounds.add_argument("--again", action="store_true", help="begin a new round, with the declared choices")
            action.add_argument(
                "--rehearsal",
                action="store_true",
                help="practise in a round that is never final, and ends on air",
            )
        if name in ("open", "close"):
            action.add_argument(
                "--at", metavar="TIME", help="set or move the time: 20:35:10 in the show's zone, now, 30s (ago) or +5m"
            )
            action.add_argument("--yes", action="store_true", help="confirm a doubtful name or time that moves no vote")
            votes = action.add_mutually_exclusive_group()
            votes.add_argument("--keep-votes", action="store_true", help=_KEEP_VOTES[name])
            votes.add_argument("--drop-votes", action="store_true", help=_DROP_VOTES[name])
    actions["close"].add_argument(
        "--grace", type=reading(_grace_s), default=0.0, metavar="TIME", help="let votes count so much longer, as in 10s"
    )
    actions["result"].add_argument(
        "--as-counted", action="store_true", help="record the result even if a doubt could change the winner"
    )
    actions["result"].add_argument("--yes", action="store_true", help="has no effect on the result: see --as-counted")
    actions["result"].add_argument("--wait", action="store_true", help="wait until the result is final")
    actions["result"].add_argument(
        "--timeout", type=reading(quantities.seconds), metavar="TIME", help="wait, but at most so long"
    )
    actions["result"].add_argument(
        "--output",
        type=Path,
        metavar="FOLDER",
        help="write a page for a notary and the ballots, if the result is final",
    )
    actions["token"].add_argument("--revoke", action="store_true", help="revoke the show's tokens instead")


def start_logins(arguments: argparse.Namespace) -> None:
    early_logins.start(arguments.topology)


def run(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.inventory.locator import locator_of  # these are imported during the logins
    from primetime.topology import load

    topology = load(arguments.topology)
    with urgency.urgent() if arguments.action in ("open", "close") else nullcontext():
        locator_of(topology).start_lookup()
        from primetime.cli import poll_actions  # the stores' clients are imported during the surveys

        return poll_actions.run_action(topology, arguments, console)


def _grace_s(text: str) -> float:
    seconds = 0.0 if text in ("0", "0s") else quantities.seconds(text)
    if seconds > MAX_GRACE_S:
        raise UsageError(f"{text} is more than an hour", hint="close the poll later instead")
    return seconds
