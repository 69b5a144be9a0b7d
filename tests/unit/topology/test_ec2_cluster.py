"""Topologies on EC2 are validated like all others: every problem at once, with its line and the correction."""

import pytest

from primetime import topology
from primetime.core.errors import UsageError
from tests.support.aws.valid_topology import GOOD


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        (
            "region: eu-central-1\n",
            "region: europe\n",
            "3:9: region is 'europe': write for example region: eu-central-1",
        ),
        (
            "[eu-central-1a, eu-central-1b]",
            "[eu-central-1a]",
            "4:8: zones is a list: list 2 to 8, for example [eu-central-1a, eu-central-1b]",
        ),
        (
            "eu-central-1b]",
            "eu-west-1b]",
            "4:24: a zone is 'eu-west-1b': write the region and a letter, for example eu-central-1a",
        ),
        ("1b]", "1a]", "4:24: zone eu-central-1a is listed twice: keep one of them"),
        (
            "10.40.0.0/20",
            "10.40.0.0/28",
            "5:10: network is '10.40.0.0/28': write a private network from /16 to /24, for example 10.40.0.0/20",
        ),
        (
            "ami-0123456789abcdef0",
            "buster",
            "6:8: image is 'buster': write trixie or bookworm for Debian's newest image, or the id of a Debian image, "
            "such as ami-0123456789abcdef0",
        ),
        (
            "/32]",
            "/32]\npublic_controllers: yes please",
            "8:21: public_controllers is 'yes please': write one of ssh, all",
        ),
        ("203.0.113.7/32", "me", "7:15: a controller is 'me': write a network, for example 203.0.113.7/32"),
        (
            "Europe/Berlin",
            "Europe/Bonn",
            "9:56: time_zone of show quiz is 'Europe/Bonn': write for example time_zone: Europe/Berlin",
        ),
        (
            "Europe/Berlin",
            "Europe/Stokholm",
            "9:56: time_zone of show quiz is 'Europe/Stokholm', which is unknown: did you mean Europe/Stockholm?",
        ),
        (
            '"2026-11-28 20:35"',
            '"2026-11-31 20:35"',
            "9:25: start of show quiz is '2026-11-31 20:35': write for example start: \"2026-11-28 20:35\"",
        ),
        (
            "within: 5s",
            "in: 5s",
            "9:5: within of show quiz is missing: write for example within: 5s",
        ),
        ("5s}", "5s, lead: soon}", "9:126: lead of show quiz is 'soon': write for example lead: 30m"),
        (
            "5s}",
            "5s, lead: 15m}",
            "9:126: lead of show quiz is '15m': the last 15 minutes are reserved for repairs: write 20m to 12h",
        ),
        ("5s}", "5s, lead: 13h}", "9:126: lead of show quiz is '13h': the last 15 minutes"),
        ("5s}", "5s, repeat: yearly}", "9:128: repeat of show quiz is 'yearly': write for example repeat: weekly"),
        ("- quiz-20261121", "- quiz", "10:5: show quiz is listed twice: keep one of them"),
        (
            "min: 2, max: 6",
            "min: 2",
            "12:14: group collector has min: write count, or min and max if it scales",
        ),
        ("max: 6", "max: 1", "12:92: max of group collector is 1, but min is 2: write 2 or more"),
        (
            ", spool_gb: 20",
            "",
            "12:14: spool_gb of group collector is missing: write the size of the spool's volume, for example 20",
        ),
        (
            "count: 2",
            "count: 2, spot_share: 0.5",
            "13:95: spot_share of group cache: only groups with min and max can have spot machines: remove it",
        ),
        (
            "size: c6i.large",
            "size: large",
            "12:41: size of group collector is 'large': write an instance type, or several in order of preference",
        ),
        (
            "roles: [redis], size: [m6i.large], cores: 2, memory_mb: 8192, count: 2",
            "roles: [zookeeper], size: [m6i.large], cores: 2, memory_mb: 8192, min: 1, max: 3",
            "13:82: group cache scales, but zookeeper cannot: write count, or use different groups",
        ),
        (
            "roles: [redis], size: [m6i.large], cores: 2, memory_mb: 8192, count: 2",
            "roles: [hdfs/datanode], size: [m6i.large], cores: 2, memory_mb: 8192, min: 1, max: 3",
            "13:86: group cache scales, so hdfs/datanode would lose the data in /var/lib/hdfs: write count",
        ),
        (
            "spool_gb: 20",
            "spool_gb: 20, configured_within: 3h",
            "12:128: configured_within of group collector is '3h': write a time from 1m to 115m",
        ),
        (
            "cores: 2, memory_mb: 8192",
            "memory_mb: 8192, cpus: 2",
            "13:63: unknown key cpus: the keys of group cache are",
        ),
    ],
)
def test_a_bad_topology_on_ec2_is_reported_with_its_line(old: str, new: str, says: str) -> None:
    assert old in GOOD
    with pytest.raises(UsageError) as caught:
        topology.parse(GOOD.replace(old, new, 1), "t.yml")
    assert any(line.startswith(f"t.yml:{says}") for line in str(caught.value).splitlines()), str(caught.value)


def test_all_problems_are_reported_at_once_in_order_of_lines() -> None:
    bad = GOOD.replace("10.40.0.0/20", "8.8.8.0/24").replace("90m", "long").replace("count: 2", "count: none")
    with pytest.raises(UsageError) as caught:
        topology.parse(bad, "t.yml")
    assert [line.split(":")[1] for line in str(caught.value).splitlines()] == ["5", "9", "13"]


def test_scaling_groups_have_no_named_nodes() -> None:
    parsed = topology.parse(GOOD, "t.yml")
    assert parsed.cloud
    assert [node.name for node in parsed.nodes] == ["cache-1", "cache-2"]
    assert [(group.name, group.scales) for group in parsed.cloud.groups] == [("collector", True), ("cache", False)]


def test_shows_with_and_without_times_can_be_mixed() -> None:
    parsed = topology.parse(GOOD, "t.yml")
    assert parsed.cloud
    assert (parsed.shows, len(parsed.cloud.shows)) == (("quiz", "quiz-20261121"), 1)


def test_each_zone_has_its_own_part_of_the_network() -> None:
    parsed = topology.parse(GOOD, "t.yml")
    assert parsed.cloud
    assert parsed.cloud.subnets() == {"eu-central-1a": "10.40.0.0/23", "eu-central-1b": "10.40.2.0/23"}
