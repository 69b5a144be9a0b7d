"""`python -m primetime.agents.audience VERB`: the programs of the warehouse's host, for its units and for ours."""

from __future__ import annotations

import argparse
import logging
import sys
from pathlib import Path

import msgspec

from primetime.agents.audience import read
from primetime.agents.audience.read import FORMATS
from primetime.core.errors import PrimetimeError
from primetime.storage.warehouse.audiences import Config, load


def main() -> int:
    parser = argparse.ArgumentParser(prog="primetime.agents.audience", description="Audiences and suggestions.")
    verbs = parser.add_subparsers(dest="verb", required=True)
    settle = verbs.add_parser("settle", help="write shows' files, and the tables that are made of them")
    settle.add_argument("shows", nargs="*", help="default: those that are over, if anything is new")
    settle.add_argument("--json", action="store_true", help="end standard output with what was done")
    settle.add_argument("--remove", action="append", metavar="SHOW", default=[], help="remove its file for good")
    export = verbs.add_parser("export", help="a show's events, to standard output")
    export.add_argument("show")
    export.add_argument("--format", choices=FORMATS, default=FORMATS[0])
    ask = verbs.add_parser("ask", help="a question in SQL about all shows that were settled, answered as CSV")
    ask.add_argument("sql", help="one SELECT of `events`")
    forget = verbs.add_parser("forget", help="remove the viewer whose name comes by standard input")
    for reads in (settle, export, ask, forget):
        reads.add_argument("--config", type=Path, default=Path("/etc/primetime/warehouse/audience.json"))
    serve = verbs.add_parser("serve", help="answer the app's servers")
    serve.add_argument("--database", required=True, help="how PostgreSQL is reached")
    serve.add_argument("--address", required=True)
    serve.add_argument("--port", type=int, required=True)
    serve.add_argument("--token", type=Path, required=True, help="the file that has it")
    serve.add_argument("--workers", type=int, default=2)
    options = parser.parse_args()
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    try:
        if options.verb == "serve":
            return _serve(options)
        config = load(options.config)
        if options.verb == "settle":
            return _settle(options, config)
        if options.verb == "forget":
            from primetime.agents.audience.forget import forget as remove

            print(remove(config, sys.stdin.read()))
        elif options.verb == "export":
            read.export(config, options.show, options.format, sys.stdout.buffer)
        else:
            read.ask(config, options.sql, sys.stdout.buffer)
        return 0
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return error.exit_code


def _settle(options: argparse.Namespace, config: Config) -> int:
    """3 when an audience's query failed."""
    import psycopg  # imported late: files are read without it

    from primetime.agents.audience.settle import settle

    try:
        done = settle(config, options.shows or ([] if options.remove else None), logging.info, options.remove)
    except psycopg.OperationalError as error:
        said = str(error).strip().splitlines()[-1]
        raise PrimetimeError(f"PostgreSQL: {said}: nothing has changed, run this again when it answers") from error
    for audience, why in done.wrong.items():
        logging.error("audience %s has the viewers that it had before: %s", audience, why)
    if options.json:
        print(msgspec.json.encode(done).decode())
    return 3 if done.wrong else 0


def _serve(options: argparse.Namespace) -> int:
    from primetime.agents.audience.serve import serve

    return serve(options.database, options.address, options.port, options.token, options.workers)


if __name__ == "__main__":
    sys.exit(main())
