"""Entry point of primetime-shipper.service: `python -m primetime.agents.shipper --config FILE [--drain]`."""

from __future__ import annotations

import argparse
import logging
import multiprocessing
import sys
from pathlib import Path

from primetime.agents.shipper.config import load
from primetime.agents.shipper.poll_publisher import DECLARED_FILE
from primetime.agents.shipper.supervisor import Supervisor
from primetime.agents.signals import stop_at_sigterm
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.data.storage.spool.directory import exclusive_lock


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="primetime.agents.shipper", description="Ship the spool to HBase and the other sinks."
    )
    parser.add_argument("--config", type=Path, required=True, help="the file that the shipper role writes")
    parser.add_argument(
        "--drain", action="store_true", help="exit when the spool is empty; code 3 if segments cannot be shipped"
    )
    options = parser.parse_args()
    multiprocessing.current_process().name = "shipper"  # log prefix; each lane uses its own name
    journal.log_to(sys.stdout, "%(processName)s: %(message)s")
    try:
        config = load(options.config)
        if not config.spool.is_dir():
            raise PrimetimeError(f"{config.spool}: no such directory", hint="converge the collector on this host")
        config.run.mkdir(parents=True, exist_ok=True)
        with exclusive_lock(config.spool):
            polls = None if options.drain else options.config.with_name(DECLARED_FILE)
            return Supervisor(config, polls, options.drain).run(stop_at_sigterm())
    except PrimetimeError as error:
        journal.write(str(error), logging.ERROR, sys.stderr)
        return error.exit_code


if __name__ == "__main__":
    sys.exit(main())
