"""Audiences: the job that computes them after each show, and the service that answers the app's requests."""

import json
from pathlib import Path
from typing import Any

import msgspec
from pyinfra import host
from pyinfra.api import deploy
from pyinfra.operations import apt, files

from primetime.converge import systemd_unit, this_host
from primetime.converge.operations import data_folder, remove_other_versions, secret_file, system_user, unpack_tar
from primetime.converge.restart import UNITS
from primetime.data.storage.warehouse.audiences import Config
from primetime.inventory.clients.warehouse import PROGRAM
from primetime.rolespec.settings import from_data
from primetime.topology import load
from primetime.topology.shows import series
from roles.java.deploy import install_java
from roles.warehouse.settings import Warehouse, WarehouseAudience, WarehouseSpark

CONFIG = "/etc/primetime/warehouse/audience.json"
TOKEN = "/etc/primetime/warehouse/audience.token"
SHOWS = "/var/lib/primetime-shows"  # Parquet files of shows
RUN = "/run/primetime-warehouse"  # PostgreSQL's socket
SERVICE, SETTLE = "primetime-audience", "primetime-settle"
JOB_USER, API_USER = "warehouse-jobs", "warehouse-answers"  # system users; pg_ident.conf maps them to logins


@deploy("Warehouse audience")
def warehouse_audience() -> None:
    settings = this_host.settings(WarehouseAudience)
    tar = this_host.artifacts("warehouse")
    bundle = f"/opt/primetime/{Path(tar).stem}"
    apt.packages(name="Install the warehouse's Python", packages=this_host.packages(WarehouseAudience))
    unpack_tar(name="Unpack the warehouse's programs", tar=tar, into=bundle)
    spark = _spark()
    system_user(name="Make the user that settles shows", user=JOB_USER)
    system_user(name="Make the user that answers the app", user=API_USER)
    data_folder(name="Make the folder of the shows' files", path=SHOWS, user=JOB_USER, mode="750")
    files.template(
        name="Write the launcher of the warehouse's programs",
        src="primetime/agents/standalone/warehouse/audience.sh.j2",
        dest=PROGRAM,
        mode="755",
        bundle=bundle,
        python=this_host.python(),
        runs_as=JOB_USER,
        config=CONFIG,
    )
    files.template(
        name="Write the configuration of the audience job",
        src="templates/warehouse/audience.json.j2",
        dest=CONFIG,
        mode="644",
        settings=_config(settings, spark).removeprefix("{"),  # the template adds a key before it
    )
    _schedule_settling(compiles=spark is not None)
    token = secret_file(
        name="Write the token of the app's servers",
        content=this_host.secret("warehouse_audience_token"),
        dest=TOKEN,
        user=API_USER,
        group=API_USER,
        mode="400",
    )
    systemd_unit.keep(
        SERVICE,
        "the program that answers the app",
        token,
        src=f"templates/warehouse/{SERVICE}.service.j2",
        new="token or unit",
        reads=TOKEN,
        audience=settings,
        bundle=bundle,
        python=this_host.python(),
        database=_connection_string("app"),
        address=this_host.address(),
        token=TOKEN,
        runs_as=API_USER,
        within=[*this_host.network(settings.port), *settings.outside()],
    )
    remove_other_versions(name="Remove earlier programs of the warehouse", current=bundle)


def _spark() -> Path | None:
    """Install Java and PySpark if the topology uses Spark, and return PySpark's folder."""
    if "warehouse_spark" not in host.groups:
        return None
    install_java(this_host.packages(WarehouseSpark))
    tar = this_host.artifacts("spark")
    folder = f"/opt/primetime/{Path(tar).stem}"
    unpack_tar(name="Unpack PySpark", tar=tar, into=folder)
    remove_other_versions(name="Remove earlier versions of PySpark", current=folder)
    return Path(folder)


def _config(settings: WarehouseAudience, spark: Path | None) -> str:
    """The configuration of the job and the service, from the topology."""
    topology = load(host.data.topology)
    config = Config(
        database=_connection_string("warehouse"),
        parquet=Path(SHOWS),
        threads=settings.threads,
        memory_mb=settings.job_mb(this_host.memory()[0]),
        quiet_s=settings.quiet_s,
        spark=spark,
        unverified=settings.unverified,
        audiences=dict(topology.audiences),
        suggestions=topology.suggestions,
        calendar=series.calendar_entries(topology),
    )
    plain: dict[str, Any] = msgspec.to_builtins(config, enc_hook=str)
    return json.dumps(plain, indent=1, sort_keys=True)


def _connection_string(login: str) -> str:
    return f"host={RUN} port={from_data(Warehouse, host.data).port} dbname=warehouse user={login} connect_timeout=5"


def _schedule_settling(compiles: bool) -> None:
    """Install the timer that settles finished shows."""
    service = files.template(
        name="Write the unit that settles shows",
        src=f"templates/warehouse/{SETTLE}.service.j2",
        dest=f"{UNITS}/{SETTLE}.service",
        mode="644",
        program=PROGRAM,
        runs_as=JOB_USER,
        shows=SHOWS,
        compiles=compiles,
    )
    systemd_unit.timer(SETTLE, "the settling of shows", service, src=f"templates/warehouse/{SETTLE}.timer")
