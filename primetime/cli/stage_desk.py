"""`stage --desk`: serves the producer's desk, and gives out and withdraws its links."""

import argparse
import threading
from contextlib import suppress

from primetime.certificates import own_authority
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console, table
from primetime.inventory.records import extensions
from primetime.shows.polls.times import zone_of
from primetime.shows.stage.desk import links, session
from primetime.shows.stage.desk.links import Link
from primetime.topology import Topology


def run(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    topology = extensions.with_recorded(topology)
    if arguments.withdraw:
        _withdraw(topology, arguments.withdraw, console)
    elif arguments.producer or arguments.watcher:
        _give_out(topology, arguments, console)
    else:
        _serve(topology, arguments, console)
    return 0


def _serve(topology: Topology, arguments: argparse.Namespace, console: Console) -> None:
    show = session.choose_show(topology, arguments.desk)
    address = session.Address(arguments.port, arguments.share, arguments.public)
    with session.serving(topology, show, address, console) as desk:
        url = f"{desk.url}/#{desk.own_token}"
        console.print(f"desk of {show}, for you to watch: {url}")
        if desk.needs_trust:
            console.print(f"browsers warn of its certificate until their device trusts {own_authority.file()}")
        _print_links(topology, console)
        console.print(f"next, in another terminal: {topology.command('stage', '--desk', show, '--producer', 'NAME')}")
        console.print("press Ctrl-C to stop; votes and open polls go on without the desk")
        console.result({"topology": topology.name, "show": show, "url": url})
        with suppress(KeyboardInterrupt):
            _wait_for_ctrl_c()
    console.print("desk stopped")


def _wait_for_ctrl_c() -> None:
    threading.Event().wait()


def _give_out(topology: Topology, arguments: argparse.Namespace, console: Console) -> None:
    show, address = _find_desk(topology, arguments.desk)
    link, token = links.create(show, arguments.producer or arguments.watcher, may_run=bool(arguments.producer))
    if link.has_ended(topology):
        raise UsageError(f"{show} is over, and its links end with it", hint="start a desk for the next broadcast")
    links.store(topology, link)
    url = f"{address}/#{token}"
    console.history_note = f"{link.person} may {_right(link)} at the desk of {show}"
    console.print(f"{console.history_note} until {_end(topology, link)}, with this link:")
    console.print(url)
    console.result({"topology": topology.name, "show": show, "person": link.person, "url": url})


def _find_desk(topology: Topology, argument: str) -> tuple[str, str]:
    """The show and the address of the running desk that is meant."""
    running = links.running_desks(topology)
    shows = list(running)
    if argument:
        show = argument if argument in running else session.choose_show(topology, argument)
        shows = [show] if show in running else []
    if not shows:
        start = topology.command("stage", "--desk", *filter(None, [argument]))
        problem = f"no desk of {argument or topology.name} runs on this machine, so a link would lead nowhere"
        raise UsageError(problem, hint=f"start it in another terminal with {start}")
    if len(shows) > 1:
        raise UsageError(f"desks of {' and '.join(shows)} are running", hint="name the show after --desk")
    return shows[0], running[shows[0]]


def _withdraw(topology: Topology, person: str, console: Console) -> None:
    withdrawn = links.withdraw(topology, person)
    shows = sorted(link.show for link in withdrawn)
    console.history_note = f"withdrew the link of {withdrawn[0].person} for {', '.join(shows)}"
    console.print(console.history_note)
    _print_links(topology, console)
    console.result({"topology": topology.name, "person": withdrawn[0].person, "withdrawn": shows})


def _print_links(topology: Topology, console: Console) -> None:
    rows = [(link.person, _right(link), link.show, _end(topology, link)) for link in links.valid(topology)]
    if rows:
        console.print(table(rows, ("link of", "may", "show", "until")))


def _right(link: Link) -> str:
    return "run polls" if link.may_run else "watch"


def _end(topology: Topology, link: Link) -> str:
    return f"{link.end(topology).astimezone(zone_of(topology, link.show)):%Y-%m-%d %H:%M %Z}"
