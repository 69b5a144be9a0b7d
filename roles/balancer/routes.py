"""The balancer's ports, and the hosts to which each leads."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from primetime.converge.this_host import Peer
from roles.app.settings import AppWeb
from roles.balancer.settings import Balancer
from roles.collector.settings import Collector

_SECTIONS = {"collector": ("phones", "collectors", "none_is_ready"), "app": ("visitors", "apps", "no_app_is_ready")}


@dataclass(frozen=True)
class Route:
    """A frontend with its two backends. With `port` 0, only the frontend of another route leads to them."""

    called: str
    front: str
    back: str
    none_ready: str
    hosts: Sequence[Peer]
    port: int
    to_port: int
    ready_port: int
    is_tls: bool = False
    proxied_port: int = 0  # the hosts' port with the PROXY protocol
    proxied_ready_port: int = 0
    names: Sequence[str] = ()  # connections for these host names take the route `named`
    named: Route | None = None
    only_from: Sequence[str] = ()  # if set, other sources may connect only for `names`


def routes(
    settings: Balancer,
    collector: Collector,
    web: AppWeb,
    hosts: Mapping[str, Sequence[Peer]],
    names: Sequence[str],
    watchers: Sequence[str],
) -> list[Route]:
    """`names` are the app's. `watchers` may reach the collectors by plain HTTP even if phones may not."""
    phones = Route(
        "collector", *_SECTIONS["collector"], hosts["collector"], settings.port, collector.port, collector.port
    )
    phones_tls = _with_tls(phones, settings.https_port, collector.https_port)
    app = Route("app", *_SECTIONS["app"], hosts["app_web"], settings.app_port, web.port, web.port)
    if web.has_balancer or web.tls:
        app = replace(app, proxied_port=web.proxied_port, proxied_ready_port=web.proxied_port)
    app_tls = replace(_with_tls(app, settings.https_port, web.https_port), proxied_port=web.proxied_https_port)
    has_collectors = "collector" in settings.passes_to
    if not settings.serves_names:
        of_phones = [phones, phones_tls] if settings.certificate else [phones]
        return [*(of_phones if has_collectors else []), *([app] if settings.has_app_port else [])]
    if not has_collectors:
        redirect = replace(_with_suffix(app, "_http"), port=settings.port)
        return [app, app_tls, *([redirect] if settings.has_app_port else [])]
    return [
        replace(phones, names=names, named=app, only_from=watchers if settings.refuses_plain else ()),
        replace(phones_tls, names=names, named=app_tls),
        app if settings.has_app_port else replace(app, port=0),
        replace(app_tls, port=0),
    ]


def list_lost(config: str, ways: Sequence[Route]) -> Iterator[str]:
    """The things that the text of a haproxy.cfg passes on, and one with these routes does not."""
    names = {name for way in ways for name in way.names}
    for name in re.findall(r"req\.ssl_sni -i (\S+)", config):
        if name not in names:
            yield f"the name {name}"
    if "frontend phones\n" in config and "is_watcher" not in config and any(way.only_from for way in ways):
        yield "plain HTTP"


def _with_tls(route: Route, port: int, to_port: int) -> Route:
    return replace(_with_suffix(route, "_https"), port=port, to_port=to_port, is_tls=True)


def _with_suffix(route: Route, suffix: str) -> Route:
    return replace(route, front=route.front + suffix, back=route.back + suffix, none_ready=route.none_ready + suffix)
