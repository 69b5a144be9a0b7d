"""The sums of `plan`, with round prices."""

from dataclasses import replace

import pytest

from primetime.providers.ec2.billing.costs import estimate
from primetime.topology import parse
from primetime.topology.ec2 import prices
from primetime.workflows.ec2 import show_calendar
from tests.support.aws.topologies import NOW, topology, world

PRICES = {"c6i.large": 1, "c6i.4xlarge": 8, "m6i.large": 2, "balancer": 0.5, "public address": 0.1, "gp3 disk": 7.3}
PRICES["reserved unit"] = 0.01
RESERVATION = 5500 * 4.5 * 0.01  # the minimum for two zones, from two hours before the lead
EXTRAS = 0.1 + 40 * 0.01  # of each host here: an address, and two disks of 20 GB
BALANCER = 0.5 + 2 * 0.1
IDLE = 2 * (1 + EXTRAS) + 2 * (2 + EXTRAS) + BALANCER
SHOW = 4 * (1 + EXTRAS) * 2.5  # four more collectors, with lead and overrun


@pytest.fixture(autouse=True)
def round_prices(monkeypatch):
    monkeypatch.setattr(prices, "price", lambda thing, region: prices.Price(thing, region, PRICES.get(thing), "", ""))


def sums(*edit, found=None):
    return estimate(topology(*edit), found or world(), NOW).to_json()


def test_a_month_has_the_idle_cluster_and_each_broadcast():
    assert sums() | {"prices": {}} == {
        "now_per_hour": pytest.approx(IDLE),
        "idle_per_hour": pytest.approx(IDLE),
        "month": pytest.approx(730 * IDLE + 5 * SHOW),
        "month_kept": 0,
        "month_reservations": 5 * RESERVATION,
        "parked_month": pytest.approx(730 * (80 * 0.01 + BALANCER)),
        "shows": {"quiz": SHOW},
        "reservations": {"quiz": {"units": 5500, "hours": 4.5, "cost": RESERVATION}},
        "vcpus": {"on-demand": {"peak": 2 * (6 + 2), "most": 2 * (12 + 2)}},
        "prices": {},
        "unknown": [],
    }


def test_the_declared_type_and_minimum_are_priced_instead_of_the_running_ones():
    larger = sums("c6i.large", "c6i.4xlarge")
    assert (larger["now_per_hour"], larger["shows"]["quiz"]) == pytest.approx((IDLE, 4 * (8 + EXTRAS) * 2.5))
    more = sums("min: 2", "min: 6")
    assert (more["idle_per_hour"], more["shows"]["quiz"]) == pytest.approx((IDLE + 4 * (1 + EXTRAS), 0))


def test_the_month_is_one_of_the_season_however_distant():
    distant = sums("2026-11-28", "2028-11-28")
    assert (distant["month"], distant["shows"]["quiz"]) == pytest.approx((730 * IDLE + 5 * SHOW, SHOW))


def test_a_parked_cluster_costs_what_was_predicted():
    changes = {"node": {"extra": "stopped"}, "group": {"sizes": ()}}
    found = {key: replace(thing, **changes.get(thing.kind, {})) for key, thing in world().items()}
    assert 730 * sums(found=found)["now_per_hour"] == pytest.approx(sums()["parked_month"])


def test_an_unknown_price_is_named(monkeypatch):
    monkeypatch.delitem(PRICES, "gp3 disk")
    text = "\n".join(estimate(topology(), {}, NOW).text_lines())
    assert "a month parked: unknown" in text and "unknown for gp3 disk" in text and "not included: traffic" in text
    assert text.count(": about ") == 4  # the month and the show, without and with the reservation
    assert sums()["parked_month"] is None and sums()["prices"]["gp3 disk"]["price"] is None


def test_an_unknown_instance_type_is_never_free(monkeypatch):
    monkeypatch.delitem(PRICES, "c6i.large")
    found = sums()
    assert [found[name] for name in ("now_per_hour", "idle_per_hour", "month", "month_kept")] == [None] * 4
    assert found["shows"]["quiz"] is show_calendar.upcoming(topology(), NOW, 7)[0][0]["cost"] is None
    assert "show quiz: unknown" in "\n".join(estimate(topology(), {}, NOW).text_lines())


def test_a_show_has_a_price_without_that_of_the_hosts_that_do_not_grow(monkeypatch):
    monkeypatch.delitem(PRICES, "m6i.large")
    found = sums()
    assert found["month"] is None
    assert found["shows"]["quiz"] == show_calendar.upcoming(topology(), NOW, 7)[0][0]["cost"] == SHOW
    text = "\n".join(estimate(topology(), {}, NOW).text_lines())
    assert f"show quiz: about {SHOW:.2f} more (for 2.5 h; " in text


def test_spot_members_and_other_families_have_their_own_quotas():
    assert sums("min: 2", "min: 2, spot_share: 0.5")["vcpus"] == {
        "on-demand": {"peak": 2 * (2 + 2 + 2), "most": 2 * (2 + 5 + 2)},
        "spot": {"peak": 2 * 2, "most": 2 * 5},
    }
    assert sums("c6i.large", "g5.xlarge")["vcpus"]["g5.xlarge of group collector"] == {"peak": 12, "most": 24}


def test_the_cost_of_a_show_has_its_web_hosts():
    web = "  web: {roles: [app/web], size: c6i.4xlarge, cores: 2, memory_mb: 4096, min: 1, max: 3}\n"
    declared = topology("partial:", web + "app: {name: page, source: page, phones_per_s: 1}\npartial:")
    declared = parse(declared.text.replace("within: 5s,", "within: 5s, phones: 1e5,"), "t.yml")
    [show], *_ = show_calendar.upcoming(declared, NOW, 7)
    assert show["cost"] == pytest.approx(((show["collectors"] - 2) * (1 + EXTRAS) + 2 * (8 + 0.3)) * 2.5)
    assert show["cost"] == estimate(declared, {}, NOW).to_json()["shows"]["quiz"]
    assert estimate(declared, {}, NOW).shows[0].members == {"collector": show["collectors"], "web": 3}


def test_members_that_stay_for_a_following_show_are_priced():
    talk = '{name: talk, start: "2026-11-28 23:05", time_zone: Europe/Berlin, lasts: 1h, updates: 9, within: 5s}'
    costs, kept = estimate(topology("groups:", f"  - {talk}\ngroups:"), world(), NOW), 4 * (1 + EXTRAS) * 2
    assert costs.to_json()["month"] == pytest.approx(730 * IDLE + 5 * SHOW + kept)
    assert f"    of that, for members that stay until no show is on air: {kept:.2f}" in costs.text_lines()


def test_overlapping_shows_share_the_cost_of_their_common_time():
    talk = '{name: talk, start: "2026-11-28 22:05", time_zone: Europe/Berlin, lasts: 1h, updates: 9, within: 5s}'
    shows, changes, _ = show_calendar.upcoming(topology("groups:", f"  - {talk}\ngroups:"), NOW, 7)
    assert [change.collectors for change in changes] == [6, 8, 8, 2]  # for 90, 60 and 60 minutes
    assert [show["cost"] for show in shows] == pytest.approx([(4 * 1.5 + 4.5) * 1.5, (1.5 + 6) * 1.5])
