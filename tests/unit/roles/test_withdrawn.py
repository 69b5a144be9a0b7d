"""What a new configuration takes away from phones, by the text of the real templates."""

import json

import jinja2
import pytest

from primetime.converge.this_host import Peer
from primetime.core.paths import REPO
from roles.app.settings import AppWeb
from roles.balancer import routes
from roles.balancer.settings import Balancer
from roles.collector import accepted
from roles.collector.settings import Collector
from roles.shipper.values import list_lost_polls

WEEKLY = {"quiz": {"first_day": 100, "repeat_days": 7}}
APPLIED = {"shows": ["quiz", "drill"], "series": WEEKLY, "origins": ["https://a.test:443"]}


def render(name, **values):
    return jinja2.Template((REPO / "templates" / name).read_text()).render(values)


@pytest.mark.parametrize(
    ("declared", "lost"),
    [
        ({"shows": ["gala", "quiz"]}, []),
        ({"shows": ["gala"], "series": {}}, ["the show quiz"]),
        ({"series": {"quiz": {"first_day": 93, "repeat_days": 7}}}, []),
        ({"series": {"quiz": {"first_day": 99, "repeat_days": 1}}}, []),
        ({"series": {"quiz": {"first_day": 99, "repeat_days": 7}}}, ["dates of the show quiz"]),
        ({"series": {"quiz": {"first_day": 107, "repeat_days": 7}}}, ["dates of the show quiz"]),
        ({"series": {}}, ["dates of the show quiz"]),
        ({"origins": ["https://a.test"]}, []),
        ({"origins": ["*"]}, []),
        ({"origins": ["http://a.test"]}, ["the origin https://a.test:443"]),
    ],
)
def test_a_collector_loses_only_what_the_new_file_does_not_cover(declared, lost):
    applied = render("collector/shows.lua.j2", **APPLIED)
    assert list(accepted.list_lost(applied, **APPLIED | declared)) == lost
    assert list(accepted.list_lost("", **APPLIED | declared)) == []


@pytest.mark.parametrize(
    ("names", "plain", "lost"),
    [
        (["a.test", "b.test"], True, []),
        (["b.test"], True, ["the name a.test"]),
        (["a.test"], False, ["plain HTTP"]),
    ],
)
def test_a_balancer_loses_a_name_of_the_app_or_plain_http(names, plain, lost):
    def configure(names, plain):
        settings = Balancer(certificate="given", plain=plain, passes_to=("collector", "app"), app_tls="proxy")
        hosts = dict.fromkeys(("collector", "app_web"), (Peer("edge-1", "10.0.0.5"),))
        return settings, routes.routes(settings, Collector(), AppWeb(), hosts, names, ["10.0.0.9"])

    settings, ways = configure(["a.test"], True)
    applied = render("balancer/haproxy.cfg.j2", balancer=settings, ways=ways)
    assert list(routes.list_lost(applied, configure(names, plain)[1])) == lost


@pytest.mark.parametrize(
    ("choices", "lost"),
    [
        ({"a": "Team Berlin", "b": "Hamburg", "c": "Bonn"}, []),
        ({"a": "Berlin"}, ["the choice b of the poll final"]),
        (
            {"a": "Hamburg", "b": "Berlin"},
            [f"the votes for {city} in the poll final" for city in ("Berlin", "Hamburg")],
        ),
    ],
)
def test_a_label_may_be_corrected_but_not_given_to_another_choice(choices, lost):
    before = {"a": "Berlin", "b": "Hamburg"}
    applied, declared = (json.dumps({"polls": {"final": {"choices": each}}}) for each in (before, choices))
    assert list(list_lost_polls(applied, declared)) == lost
