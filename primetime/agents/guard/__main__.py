"""Entry point of primetime-guard.service: `python -m primetime.agents.guard`."""

from __future__ import annotations

import argparse
import logging
import sys
from pathlib import Path
from threading import Event

from primetime.agents.guard.agent import Agent, HostPaths
from primetime.agents.guard.decision import CONNECTION_TAIL_S
from primetime.agents.guard.member import Member
from primetime.agents.signals import stop_at_sigterm
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.data.storage.spool.adoption import Folders
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.ebs_volumes import VolumesDriver
from primetime.drivers.aws.load_balancer import BalancingDriver
from primetime.drivers.aws.metadata import Metadata

WAIT_S = 10.0


def _region(metadata: Metadata, stop: Event) -> str:
    """Return this instance's region. Off EC2, log the error once and retry until stopped."""
    has_logged = False
    while not stop.is_set():
        try:
            region = metadata.get("placement/region")
            if region:
                return region.strip()
        except PrimetimeError as error:
            if not has_logged:
                logging.info("waiting: %s", error)
            has_logged = True
        stop.wait(WAIT_S)
    raise SystemExit(0)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="primetime.agents.guard", description="Keep an instance until its spool is shipped."
    )
    parser.add_argument("--spool", type=Path, required=True, help="the collector's spool")
    parser.add_argument("--draining", type=Path, required=True, help="the file that makes the collector drain")
    parser.add_argument("--status", type=Path, required=True, help="the shipper's status")
    parser.add_argument("--wanted", type=Path, required=True, help="the folder of requests to adopt a spool")
    parser.add_argument("--results", type=Path, required=True, help="the folder of their results")
    parser.add_argument("--metrics", type=Path, help="a file for the metrics of the guard")
    parser.add_argument("--logged", type=Path, help="a file that is touched while all logs are delivered")
    parser.add_argument(
        "--sent-on", type=float, default=CONNECTION_TAIL_S, help="seconds of traffic after deregistration"
    )
    options = parser.parse_args()
    journal.log_to(sys.stdout)
    stop = stop_at_sigterm()
    try:
        metadata = Metadata()
        region = _region(metadata, stop)
        member = Member(metadata, AutoScalingDriver(region=region), BalancingDriver(region=region))
        disks = VolumesDriver(region=region)
        channel = Folders(options.wanted, options.results)
        paths = HostPaths(options.spool, options.draining, options.status, channel, options.logged, options.metrics)
        Agent(paths, member, lambda: disks.volumes, connection_tail_s=options.sent_on).run(stop)
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
