"""`stage`: serves the live page from this machine until Ctrl-C, or with `--desk` the producer's desk."""

import argparse
import re

from primetime.cli import add_topology, stage_desk
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.core.terminal.visible import is_line_of_text
from primetime.shows.stage import background
from primetime.shows.stage.background import PORT
from primetime.shows.stage.desk.session import PORT as DESK_PORT
from primetime.shows.stage.server import EVERY_ADDRESS
from primetime.shows.stage.session import StageOptions, serve
from primetime.topology import load

MAX_NAME = 40
_LINK_OPTIONS = {
    "--producer": "print a link with which this person runs polls at the running desk",
    "--watcher": "print a link with which this person only watches",
    "--withdraw": "withdraw this person's links",
}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument(
        "--port",
        type=reading(_port),
        help=f"port to listen on (default: {PORT}; without --public, the next free one if it is in use; "
        f"with --desk: {DESK_PORT})",
    )
    parser.add_argument(
        "--share",
        nargs="?",
        const="",
        metavar="ADDRESS",
        help="also listen on this machine's network address, or on ADDRESS, so that phones can vote; "
        "the desk listens only there, with HTTPS",
    )
    parser.add_argument(
        "--public",
        type=reading(_public),
        metavar="URL",
        help="with --share: the address at which phones reach it through a forwarded port; for https://IP-ADDRESS it "
        "gets a certificate by ACME",
    )
    parser.add_argument(background.ATTEND, action="store_true", help=argparse.SUPPRESS)  # passed by `demo`
    parser.add_argument(background.PROVED, action="store_true", help=argparse.SUPPRESS)  # from `demo`, after its verify
    parser.add_argument(
        "--scale",
        type=reading(parsed_scale),
        help="size of a burst, 1:N of a million events in 5 s (default: 1:10, on EC2 1:1)",
    )
    _add_desk(parser)


def _add_desk(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--desk",
        nargs="?",
        const="",
        metavar="SHOW",
        help="serve the producer's desk instead, which runs the polls of SHOW (default: the one on air or next)",
    )
    links = parser.add_mutually_exclusive_group()
    for option, text in _LINK_OPTIONS.items():
        links.add_argument(option, type=reading(_person), metavar="NAME", help=f"with --desk: {text}")


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.public and arguments.share is None:
        raise UsageError("--public needs --share", hint="add it")
    if arguments.share == EVERY_ADDRESS and not arguments.public:
        raise UsageError(f"phones cannot open {EVERY_ADDRESS}", hint="name their address with --public")
    _check_desk_options(arguments)
    if arguments.desk is not None:
        return stage_desk.run(load(arguments.topology), arguments, console)
    options = StageOptions(
        arguments.port, arguments.share, arguments.public, arguments.scale, arguments.attend, arguments.proved
    )
    serve(load(arguments.topology), options, console, console.result)
    return 0


def _check_desk_options(arguments: argparse.Namespace) -> None:
    is_about_link = arguments.producer or arguments.watcher or arguments.withdraw
    if is_about_link and arguments.desk is None:
        raise UsageError("only the desk has links", hint="add --desk")
    if is_about_link and (arguments.port is not None or arguments.share is not None):
        raise UsageError("a link leads to the running desk", hint="give --port and --share only when you start that")
    if arguments.scale and arguments.desk is not None:
        raise UsageError("the desk sends no bursts", hint="leave out --scale")


def _person(text: str) -> str:
    name = " ".join(text.split())
    if not 0 < len(name) <= MAX_NAME:
        raise UsageError(f"{text!r} is not a name", hint=f"write 1 to {MAX_NAME} characters")
    if not is_line_of_text(name):
        raise UsageError(f"{text!r} is not a name", hint="leave out its control characters")
    return name


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise UsageError(f"{text!r} is not a port", hint=f"use a number up to 65535, for example {PORT}")
    return int(text)


def _public(text: str) -> str:
    """The URL as browsers write it in their requests."""
    match = re.fullmatch(r"(http://[a-z0-9.-]+|https://(?:\d{1,3}\.){3}\d{1,3})(:\d{1,5})?/?", text.lower())
    if not match:
        raise UsageError(f"--public {text}", hint="write it as http://HOST:PORT or https://IP-ADDRESS")
    return match[0].removesuffix("/").removesuffix(":443" if text.lower().startswith("https") else ":80")


def parsed_scale(text: str) -> int:
    """Parse N in `1:N`."""
    match = re.fullmatch(r"1:([1-9]\d{0,5})", text)
    if not match:
        raise UsageError(f"--scale {text}", hint="write it as 1:N, for example 1:10")
    return int(match[1])
