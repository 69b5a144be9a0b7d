"""Collector: Debian's nginx and Lua module, with its own unit, user and configuration."""

import json
import math
from dataclasses import replace
from pathlib import Path

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.operation import OperationMeta
from pyinfra.facts.server import Command
from pyinfra.operations import apt, files, systemd

from primetime.artifacts.bundle import LIBRARY
from primetime.converge import admissions, reloads, server_owner, systemd_unit, tested, this_host
from primetime.converge.operations import remove_other_versions, system_group, system_user, unpack_tar
from primetime.converge.restart import load_due
from primetime.core.poll_spec import PollSpec, most_votes
from primetime.rolespec import project_variables
from primetime.topology.collector_defaults import budget_on_disk_mb, disk_size_command
from roles.balancer.settings import Balancer
from roles.collector import accepted, certificate, values
from roles.collector.settings import Collector
from roles.collector.volume import SERVICE, mount_spool

CONF = "/etc/primetime/collector"
SHOWS = f"{CONF}/shows.lua"
RELOADER = f"{CONF}/reload.py"
TLS = "/etc/primetime/collector-tls"
RUN = "/run/primetime-collector"  # created by the unit, in memory, to keep nginx's own files off the spool's disk
RELOAD_STAMP = f"{RUN}/loaded"  # its mtime is the time of the last reload


@deploy("Collector")
def collector() -> None:
    settings = _with_budget_of_disk(this_host.settings(Collector))
    tar = this_host.artifacts("collector")
    bundle = f"/opt/primetime/{Path(tar).stem}"  # a folder for each version: overwriting a library crashes its users
    _install(settings)
    unpack_tar(name="Unpack the collector's library", tar=tar, into=bundle)
    for_restart = [*_configure(settings, bundle), *certificate.write_ticket_key(settings, TLS)]
    for_reload = [_write_shows(settings), *certificate.write_secrets(settings, TLS, RUN)]
    _activate(settings, for_restart, for_reload)
    remove_other_versions(name="Remove the collector's earlier libraries", current=bundle)


def _with_budget_of_disk(settings: Collector) -> Collector:
    """Local hosts keep the usual budget, because their disk is that of this machine."""
    if host.data.get("collector_spool_budget_mb") is not None or this_host.image_root():
        return settings
    printed = host.get_fact(Command, command=disk_size_command(settings.spool_path))
    return replace(settings, spool_budget_mb=budget_on_disk_mb(settings.spool_budget_mb, str(printed or "")))


def _install(settings: Collector) -> None:
    if not server_owner.keeps("nginx"):
        files.link(  # masked before the installation, so that it never opens port 80
            name="Mask the distribution's nginx",
            path="/etc/systemd/system/nginx.service",
            target="/dev/null",
        )
    apt.packages(name="Install nginx and its Lua module", packages=this_host.packages(Collector))
    if not server_owner.keeps("nginx"):
        systemd.service(name="Stop the distribution's nginx", service="nginx", running=False)
    system_group(name="Make the group that shares the spool", group="primetime-spool")
    system_user(name="Make the collector's user", user="collector")
    if this_host.spool_volume():
        mount_spool(settings)
    files.directory(
        name="Make the spool: its files belong to the group that the shipper is in",
        path=settings.spool_path,
        user="collector",
        group="primetime-spool",
        mode="2770",
    )


def _configure(settings: Collector, bundle: str) -> list[OperationMeta]:
    """Write the configuration, and return the operations whose changes need a restart."""
    lua = files.sync(
        name="Copy the Lua modules",
        src="primetime/agents/standalone/collector/lua",
        dest=f"{CONF}/lua/collector",
        user="root",
        group="root",
        mode="644",
        dir_mode="755",
    )
    files.put(
        name="Copy the reload program", src="primetime/agents/standalone/collector/reload.py", dest=RELOADER, mode="644"
    )
    lua_config = files.template(
        name="Write the Lua modules' settings",
        src="templates/collector/lua/config.lua.j2",
        dest=f"{CONF}/lua/collector/config.lua",
        mode="644",
        **values.config_lua(settings, SHOWS, RUN, TLS),
        library=f"{bundle}/{LIBRARY}",
    )
    config = tested.template(
        tested.NGINX,
        name="Write nginx.conf",
        src="templates/collector/nginx.conf.j2",
        dest=f"{CONF}/nginx.conf",
        mode="644",
        **values.nginx_conf(settings, this_host.address(), RUN, TLS, f"{CONF}/lua"),
        has_journal=True,
    )
    return [lua, lua_config, config]


def _write_shows(settings: Collector) -> OperationMeta:
    polls = json.loads(project_variables.own(host.data, "polls"))["polls"]
    series = project_variables.own(host.data, "series")
    lost = accepted.list_lost(admissions.read_file(SHOWS), host.data.accepted_shows, series, settings.origins)
    admissions.withdraw("primetime-collector", lost)
    return files.template(
        name="Write the declared shows",
        src="templates/collector/shows.lua.j2",
        dest=SHOWS,
        mode="644",
        shows=host.data.accepted_shows,
        series=series,
        origins=settings.origins,
        votes_per_viewer=most_votes(PollSpec(**poll) for poll in polls.values()),
    )


def _activate(settings: Collector, for_restart: list[OperationMeta], for_reload: list[OperationMeta]) -> None:
    systemd_unit.keep(
        "primetime-collector",
        "the collector",
        *for_restart,
        src="templates/collector/primetime-collector.service.j2",
        new="configuration",
        reads=(f"{CONF}/nginx.conf", f"{CONF}/lua", f"{TLS}/{certificate.TICKET_KEY}"),
        _serial=True,  # the others take its phones
        collector=settings,
        address=this_host.address(),
        config=f"{CONF}/nginx.conf",
        reloader=RELOADER,
        balancer_s=_balancer_s(),
        loaded=RELOAD_STAMP,
        after=f"{SERVICE}.service" if this_host.spool_volume() else "",
    )
    reloads.reload(
        "primetime-collector",
        *for_reload,
        name="Load the collector's changed shows and keys",
        is_due=load_due(reads=f"{SHOWS} {TLS}", loaded=RELOAD_STAMP),
    )


def _balancer_s() -> int:
    """The time in which the role balancer makes the two checks after which it uses a collector again."""
    if not this_host.peers("balancer"):
        return 0
    return math.ceil(2 * this_host.settings(Balancer).check_every_ms / 1000)
