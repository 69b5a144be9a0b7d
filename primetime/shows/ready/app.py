"""Checks of the app's page: its hosts, and its health path under each public name."""

from __future__ import annotations

import http.client
from contextlib import closing
from datetime import datetime, timedelta

from cryptography.hazmat.primitives.serialization import Encoding

from primetime.certificates import pem, roots, serving
from primetime.certificates.trust import Trust
from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.waiting import stretch
from primetime.shows.ready import calendar, entrance
from primetime.shows.ready.declared import Occasion, Web
from primetime.shows.ready.gauges import Gauges
from primetime.shows.ready.result import NotApplicable, NotChecked, Warned, listed
from primetime.shows.rehearsal import probe

_SERVING = 'haproxy_backend_status{job="app_web",proxy="app",state="UP"} == 1'


def check_hosts(gauges: Gauges) -> str:
    """Too few hosts are a no-go only if the topology states their rate."""
    occasion, web = gauges.occasion, _web(gauges.occasion)
    if (broadcast := occasion.broadcast) is None:
        raise NotChecked(f"the show has no declared audience ({page('hosts/topology.md')})")

    def shows_at(at: datetime) -> list[str]:
        return [each.show.name for each in occasion.on_air(at)]

    def needed_at(at: datetime) -> int:
        return web.hosts.needed(shows_at(at))

    def shortage(text: str, hint: str) -> Exception:
        return PrimetimeError(text, hint) if web.hosts.arrivals.per_host else Warned("", text, hint)

    peak = shows_at(max(occasion.instants(), key=needed_at))
    if problem := web.hosts.shortage(peak):
        raise shortage(problem.message, problem.hint)
    evidence = [web.hosts.demand(peak)]
    if gauges.prometheus:
        count = len(gauges.prometheus.now(_SERVING))
        evidence.append(f"{plural(count, 'serves', 'serve')} the app")
        due = broadcast.begins - timedelta(minutes=occasion.declared.thresholds["ShowSoon"])
        shows = occasion.due_shows() if web.scaling else shows_at(max(occasion.now, broadcast.begins))
        if count < (1 if web.scaling and occasion.now < due else web.hosts.needed(shows)):
            raise shortage(", but ".join(evidence), f"run {occasion.command('app', 'status')}")
    if web.scaling:
        try:
            evidence.append(calendar.check_group(occasion, web.scaling, needed_at, "web host"))
        except Warned as warning:
            evidence.append(f"{warning}: {warning.next_step}")
    if not gauges.prometheus:
        raise NotChecked(f"{'; '.join(evidence)}; the running ones were not counted: {gauges.why_not}")
    return "; ".join(evidence)


def check_page(occasion: Occasion, is_direct: bool = False) -> str:
    """`is_direct`: this machine has no way to the public addresses."""
    web, urls, doubt = _web(occasion), [], None
    if not web.addresses:
        raise NotChecked(f"the app has no names, and so no HTTPS ({page('develop/apps.md')})")
    if is_direct:
        raise NotChecked("monitoring_ready_direct is on, so the public names are not tried")
    status = occasion.command("app", "status")
    for name, port in web.addresses:
        entrance.resolve(name, "point the name at the app's load balancer")
        if not (chain := serving.served_chain(name, port)):
            hint = f"check that the name and your load balancer lead to the web hosts, and run {status}"
            raise PrimetimeError(f"{name}:{port} presents no certificate", hint)
        entrance.check_certificate(occasion, name, chain[0], [name])
        entrance.check_expiry(occasion, name, chain[0].not_valid_after_utc, [chain])
        doubt = doubt or pem.browser_problem(chain[0]) or roots.problem_of(chain)
        site = probe.Entrance(name, port, Trust(chain[0].public_bytes(Encoding.PEM).decode(), pinned=True))
        urls.append(f"{site}{web.health}")
        if problem := _fetch_problem(site, web.health):
            raise PrimetimeError(f"{urls[-1]} {problem}", f"run {status}, and check that the name leads to the app")
    evidence = listed(f"{url} answers 200" for url in urls)
    if doubt:
        raise Warned(evidence, doubt.message, doubt.hint)
    return evidence


def _fetch_problem(site: probe.Entrance, path: str) -> str:
    try:
        with closing(site.connection(stretch(probe.RESPONSE_TIMEOUT_S))) as connection:
            connection.request("GET", path)
            status = connection.getresponse().status
    except (OSError, http.client.HTTPException) as error:
        return f"does not answer: {error_text.describe(error)}"
    return "" if status == http.client.OK else f"answers {status}"


def _web(occasion: Occasion) -> Web:
    if occasion.declared.web is None:
        raise NotApplicable("the topology has no app/web")
    return occasion.declared.web
