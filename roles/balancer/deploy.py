"""Balancer: Debian's HAProxy with a unit, a user and a configuration of primetime's."""

from pyinfra import host
from pyinfra.api import deploy

from primetime.converge import admissions, tested, this_host
from primetime.rolespec.settings import from_data
from roles.app.settings import AppWeb
from roles.balancer.haproxy import install_haproxy, keep_haproxy
from roles.balancer.routes import Route, list_lost, routes
from roles.balancer.settings import Balancer
from roles.collector.settings import Collector

CONFIG = "/etc/primetime/balancer/haproxy.cfg"


@deploy("Balancer")
def balancer() -> None:
    settings = this_host.settings(Balancer)
    install_haproxy("balancer", "the balancer", this_host.packages(Balancer))
    ways = _routes(settings)
    admissions.withdraw("primetime-balancer", list_lost(admissions.read_file(CONFIG), ways))
    config = tested.template(
        tested.HAPROXY,
        name="Write haproxy.cfg",
        src="templates/balancer/haproxy.cfg.j2",
        dest=CONFIG,
        mode="644",
        balancer=settings,
        address=this_host.address(),
        run_path="/run/primetime-balancer",
        ways=ways,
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


def _routes(settings: Balancer) -> list[Route]:
    [watchers] = (flow["sources"] for flow in host.data.flows_in if flow["name"] == "balancer metrics")
    return routes(
        settings,
        from_data(Collector, host.data),
        from_data(AppWeb, host.data),
        {group: this_host.peers(group) for group in ("collector", "app_web")},
        this_host.app().names if settings.serves_names else (),
        [this_host.address(), *watchers],
    )
