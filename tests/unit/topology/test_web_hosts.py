"""The web hosts that a show's phones need, and the calendar of their group."""

import re
from datetime import UTC, datetime

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.providers.plan_warnings import plan_warnings
from primetime.topology import cloud_of, parse
from primetime.topology.ec2 import schedule as ec2_schedule
from tests.support.docs import first_show_page as page

NOW = datetime(2027, 3, 1, tzinfo=UTC)
SIZE = {"size": "c6i.large", "cores": 2, "memory_mb": 4096}


def production(rate=None, **web):
    data = yaml.safe_load(page.EC2)
    del data["operators"]
    data["app"] = {"name": "page", "source": "page"} | ({} if rate is None else {"phones_per_s": rate})
    data["groups"]["web"] = {"roles": ["app/web"], **SIZE, **(web or {"min": 2, "max": 90})}
    return data


def sizes(data, name="web"):
    cloud = cloud_of(parse(yaml.safe_dump(data), "t.yml"))
    [group] = [group for group in cloud.groups if group.name == name]
    return [(f"{each.start:%H:%M}", each.min_size, each.desired) for each in ec2_schedule.actions(cloud, group, NOW)]


@pytest.mark.parametrize(("rate", "wanted"), [(None, []), (200, [("18:45", 18, None), ("21:15", 2, 2)])])
def test_a_web_group_follows_the_calendar_only_with_a_stated_rate(rate, wanted):
    assert sizes(production(rate)) == wanted
    assert sizes(production(rate), "collector") == [("18:45", 42, None), ("21:15", 2, 2)]


def test_overlapping_shows_get_the_sum_up_to_the_maximum():
    data = production(200, min=2, max=30)
    data["shows"].append(data["shows"][0] | {"name": "late", "start": "2027-03-06 21:15"})
    assert [size for _, size, _ in sizes(data)] == [18, 30, 2]


@pytest.mark.parametrize("keys", [{}, {"acm_certificate": "request"}])
def test_a_sudden_crowd_needs_more_hosts_wherever_tls_ends(keys):
    data = production(200) | keys | {"hardened": False}
    data["shows"][0]["connecting"] = "5m"
    assert sizes(data)[0][1] == 36


@pytest.mark.parametrize(("rate", "wanted"), [(200, 42), (42, 87)])
def test_collectors_that_serve_the_page_get_the_larger_number(rate, wanted):
    data = production(rate) | {"hardened": False}
    data["groups"]["collector"]["roles"] += data["groups"].pop("web")["roles"]
    assert sizes(data, "collector")[0][1] == wanted


def test_workers_that_serve_the_page_get_only_a_minimum():
    data = production(200, min=1, max=90, roles=["app/web", "app/worker"], scale_by={"queue": "jobs"})
    data["app"]["queues"] = {"jobs": {}}
    assert sizes(data) == [("18:45", 18, None), ("21:15", 1, None)]


@pytest.mark.parametrize(
    ("data", "start", "part"),
    [
        (production(), "warning: 36", "an assumed 100 per host, but group web stays at 2: to let it follow"),
        (production(200), "18", "1,667 new phones a second, at 200 per host; group web follows the calendar"),
        (production(200, min=2, max=17), "warning: 18", "but group web allows 17: raise its max"),
        (production(200, count=11), "warning: 12", "but the topology has 11: add hosts"),
        (production(200, count=12), "12", "; the topology has 12"),
    ],
)
def test_plan_compares_the_hosts_with_the_phones(data, start, part):
    [line] = [line for line in plan_warnings(parse(yaml.safe_dump(data), "t.yml")) if "web hosts are" in line]
    assert line.startswith(re.sub(r"(\d+)", r"show quiz: \1 web hosts", start)) and part in line


@pytest.mark.parametrize("rate", [0, "200/s", True])
def test_a_rate_is_a_positive_number(rate):
    with pytest.raises(UsageError, match=r"phones_per_s.*such as 100"):
        sizes(production(rate))
