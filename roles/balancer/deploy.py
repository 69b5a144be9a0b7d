"""Balancer: Debian's HAProxy with a unit, a user and a configuration of primetime's."""

from typing import Any

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.operations import files

from primetime.converge import this_host
from primetime.rolespec.settings import from_data
from roles.app.settings import AppWeb
from roles.balancer.haproxy import install_haproxy, keep_haproxy
from roles.balancer.settings import Balancer
from roles.collector.settings import Collector

CONFIG = "/etc/primetime/balancer/haproxy.cfg"


@deploy("Balancer")
def balancer() -> None:
    settings = this_host.settings(Balancer)
    install_haproxy("balancer", "the balancer", this_host.packages(Balancer))
    config = files.template(
        name="Write haproxy.cfg",
        src="templates/balancer/haproxy.cfg.j2",
        dest=CONFIG,
        mode="644",
        balancer=settings,
        address=this_host.address(),
        run_path="/run/primetime-balancer",
        ways=_routes(settings),
    )
    keep_haproxy(
        "primetime-balancer",
        "the balancer",
        config,
        reads=CONFIG,
        user="balancer",
        does="Balancer: passes phones on to collectors",
        open_files=settings.open_files,
    )


def _routes(settings: Balancer) -> list[dict[str, Any]]:
    """Return the balancer's forwarded ports, each with its target port and hosts."""
    collector, app = from_data(Collector, host.data), from_data(AppWeb, host.data)
    found = []
    if "collector" in settings.passes_to:
        found.append(_route("collector", settings.port, collector.port, collector.port))
        if settings.certificate:
            found.append(_route("collector", settings.https_port, collector.https_port, collector.port, "_https"))
    if "app" in settings.passes_to:
        found.append(_route("app", settings.app_port, app.port, app.port))
    return found


def _route(called: str, port: int, to_port: int, ready_port: int, suffix: str = "") -> dict[str, Any]:
    front, back, none_ready, group = {
        "collector": ("phones", "collectors", "none_is_ready", "collector"),
        "app": ("visitors", "apps", "no_app_is_ready", "app_web"),
    }[called]
    return {
        **{"called": called, "port": port, "to_port": to_port, "ready_port": ready_port},
        **{"front": f"{front}{suffix}", "back": f"{back}{suffix}", "none_ready": f"{none_ready}{suffix}"},
        "hosts": this_host.peers(group),
    }
