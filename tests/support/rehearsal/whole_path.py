"""Runs a rehearsal through a real collector and a real shipper."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from primetime.shows.rehearsal.plan import Plan
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.shows.rehearsal.run import rehearse
from roles.shipper.settings import Shipper
from tests.support.hbase.gateway import GatewayServer
from tests.support.servers.collector_server import SHOW, Server, kill_group
from tests.support.shipping import shipper_config

PLAN = Plan(SHOW, 3000, 0.5, connections=8, stored_deadline_s=60)


def silent(text: str) -> None:
    pass


@contextmanager
def shipper(folder: Path, spool: Path, gateway: GatewayServer) -> Iterator[None]:
    """A shipper with its role's knobs from this spool to this gateway, without a Redis."""
    knobs = Shipper()
    hbase = knobs.of_sink("hbase") | {"hosts": ["127.0.0.1"], "port": gateway.port}
    path = folder / "shipper.toml"
    path.write_text(
        shipper_config(
            **{"spool": str(spool), "run": str(folder / "run"), "metrics_address": "", "metrics_port": 0},
            **{"poll_active_ms": knobs.poll_active_ms, "poll_idle_ms": knobs.poll_idle_ms},
            hbase=hbase | {"dead_letters": knobs.dead_letters},
        )
    )
    with (folder / "shipper.log").open("wb") as log:
        process = subprocess.Popen(
            [sys.executable, "-m", "primetime.agents.shipper", "--config", str(path)],
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    try:
        yield
    finally:
        kill_group(process)


def rehearse_on(server: Server, gateway: GatewayServer, folder: Path, plan: Plan = PLAN) -> RehearsalReport:
    collectors = [("127.0.0.1", server.settings.port)]
    return rehearse(plan, collectors, ("127.0.0.1", gateway.port), folder / "runs", silent)
