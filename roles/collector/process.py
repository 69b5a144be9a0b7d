"""Collector as a process of this user (provider `processes`)."""

import os
import resource
import secrets
from dataclasses import replace

from primetime.artifacts import programs
from primetime.certificates import own_authority, pem
from primetime.core import architectures
from primetime.core.files import source_files
from primetime.core.native import loops
from primetime.core.paths import PACKAGE
from primetime.core.poll_spec import most_votes
from primetime.drivers.processes.node import SPOOL, Service
from primetime.providers.processes.setup import NodeSetup
from primetime.topology.shows import series
from roles.collector import values
from roles.collector.settings import Collector

RUN, TLS, SHOWS = "collector", "tls", "shows.lua"


def configure(node: NodeSetup) -> None:
    topology, settings = node.inventory.topology, node.settings(Collector)
    open_files = min(settings.open_files, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    settings = replace(settings, spool_path=SPOOL, open_files=open_files)
    for module in source_files(PACKAGE / "agents/standalone/collector/lua", "*.lua"):
        node.files[f"lua/collector/{module.name}"] = module.read_text()
    node.files[SHOWS] = node.render(
        "templates/collector/shows.lua.j2",
        shows=series.accepted_shows(topology),
        series=series.calendars(topology),
        votes_per_viewer=most_votes(topology.poll_specs.values()),
        origins=settings.origins,
    )
    node.files["lua/collector/config.lua"] = node.render(
        "templates/collector/lua/config.lua.j2",
        **values.config_lua(settings, SHOWS, RUN, TLS),
        library=f"./{loops.BUNDLED.name}",
    )
    node.files[loops.BUNDLED.name] = loops.cache_path(architectures.MACHINES[architectures.local()])
    node.files["nginx.conf"] = node.render(
        "templates/collector/nginx.conf.j2",
        **values.nginx_conf(settings, node.address, RUN, TLS, "lua"),
        modules_path="modules",
    )
    node.files["modules"] = programs.SERVERS.folder / programs.NGINX_MODULES
    _add_secrets(node, settings)
    node.folders.append(SPOOL)
    command = [str(programs.SERVERS.folder / "bin/nginx"), "-p", "./", "-c", "nginx.conf", "-e", "stderr"]
    as_root = [] if os.geteuid() else ["-g", "user root;"]  # its default, nobody, cannot read the folder
    node.services.append(Service("collector", [*command, *as_root], RUN))
    node.after_start.append(lambda: node.wait_for_port("collector", settings.port))


def _add_secrets(node: NodeSetup, settings: Collector) -> None:
    if settings.certificate_is_given:
        node.files[f"{TLS}/certificate.pem"] = pem.read(node.secret("collector_certificate").text).text
        node.files[f"{TLS}/tickets.key"] = lambda: secrets.token_hex(40)
    elif settings.certificate:
        names = [node.address, *settings.names]
        node.files[f"{TLS}/names"] = "\n".join(names)  # a change restarts the node
        node.files[f"{TLS}/certificate.pem"] = lambda: own_authority.authority().issue(names, settings.certificate_days)
    if settings.checks_tokens:
        keys = [node.secret(name).text for name in ("collector_token_key", "collector_token_key_2")]
        node.files[f"{TLS}/tokens.keys"] = "\n".join(keys) + "\n"
