"""Entry point of the warehouse host's commands: `python -m primetime.agents.audience COMMAND`."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from pathlib import Path

import msgspec

from primetime.agents.audience import read
from primetime.agents.audience.read import FORMATS
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.data.storage.warehouse.audiences import Config, load


def main() -> int:
    parser = argparse.ArgumentParser(prog="primetime.agents.audience", description="Audiences and suggestions.")
    commands = parser.add_subparsers(dest="verb", required=True)
    settle = commands.add_parser("settle", help="write the shows' files and recompute the derived tables")
    settle.add_argument("shows", nargs="*", help="default: those that are over, if anything is new")
    settle.add_argument("--json", action="store_true", help="print the result as JSON")
    settle.add_argument(
        "--remove", action="append", metavar="SHOW", default=[], help="delete this show's file permanently"
    )
    export = commands.add_parser("export", help="write a show's events to standard output")
    export.add_argument("show")
    export.add_argument("--format", choices=FORMATS, default=FORMATS[0])
    ask = commands.add_parser("ask", help="run an SQL query on all settled shows and print CSV")
    ask.add_argument("sql", help="one SELECT of `events`")
    forget = commands.add_parser("forget", help="remove the viewer named on standard input")
    forget.add_argument("--list", action="store_true", help="standard input is a JSON array of names")
    for subparser in (settle, export, ask, forget):
        subparser.add_argument("--config", type=Path, default=Path("/etc/primetime/warehouse/audience.json"))
    serve = commands.add_parser("serve", help="serve viewer lookups over HTTP")
    serve.add_argument("--database", required=True, help="PostgreSQL connection string")
    serve.add_argument("--address", required=True)
    serve.add_argument("--port", type=int, required=True)
    serve.add_argument("--token", type=Path, required=True, help="the file with the bearer token")
    serve.add_argument("--workers", type=int, default=2)
    options = parser.parse_args()
    journal.log_to(sys.stderr)
    try:
        if options.verb == "serve":
            return _serve(options)
        config = load(options.config)
        if options.verb == "settle":
            return _settle(options, config)
        if options.verb == "forget":
            from primetime.agents.audience.forget import forget as remove

            text = sys.stdin.buffer.read().decode()
            viewers = json.loads(text) if options.list else [text]
            print(remove(config, *viewers))
        elif options.verb == "export":
            read.export(config, options.show, options.format, sys.stdout.buffer)
        else:
            read.run_query(config, options.sql, sys.stdout.buffer)
        return 0
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return error.exit_code


def _settle(options: argparse.Namespace, config: Config) -> int:
    """Run `settle`. Return 3 if a show or an audience's query failed."""
    import psycopg  # imported late: reading files does not need it

    from primetime.agents.audience.settle import settle

    shows = options.shows
    if not shows and not options.remove:
        shows = None  # those that are due
    try:
        result = settle(config, shows, logging.info, options.remove)
    except psycopg.OperationalError as error:
        reason = str(error).strip().splitlines()[-1]
        raise PrimetimeError(f"PostgreSQL: {reason}: nothing has changed, run this again when it answers") from error
    for audience, failure in result.wrong.items():
        logging.error("audience %s retains its previous viewers: %s", audience, failure)
    for message in (*result.warnings, *result.failed.values()):
        logging.warning("%s", message)
    if options.json:
        print(msgspec.json.encode(result).decode())
    return 3 if result.wrong or result.failed else 0


def _serve(options: argparse.Namespace) -> int:
    from primetime.agents.audience.serve import serve

    return serve(options.database, options.address, options.port, options.token, options.workers)


if __name__ == "__main__":
    sys.exit(main())
