"""Computes the steps from existing to declared resources: steps, differences that are no drift, and conflicts."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.planning.plan import fingerprint
from primetime.providers.ec2.preflight.limits import crowded_balancers
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.existing import ExistingResource, Key
from primetime.providers.ec2.resources.resource import Resource
from primetime.providers.ec2.resources.traffic import ingress
from primetime.topology import parse
from tests.support.aws.topologies import NOW, TEXT, steps, topology, world

pytestmark = pytest.mark.merge

HTTPS = "{collector_certificate: given, collector_plain: on}"


def test_a_new_topology_is_created_in_the_order_of_dependencies() -> None:
    made = steps({})
    names = [kind for _, kind, _ in made]
    assert {verb for verb, _, _ in made} == {"make"}
    assert names == sorted(names, key=kinds.position)
    assert ("make", "node", "cache-2") in made


def test_unchanged_resources_need_no_steps() -> None:
    assert steps(world()) == []


@pytest.mark.parametrize(
    "key", [each.key for each in desired_resources(topology(), NOW) if each.details.get("due", True)]
)
def test_only_missing_resources_are_created(key: Key) -> None:
    found = world()
    del found[key]
    assert steps(found) == [("make", *key)]


@pytest.mark.parametrize(
    ("edit", "changed"),
    [
        (("min: 2", "min: 3"), {("change", "group", "collector")}),
        (("max: 12", "max: 9"), {("change", "group", "collector")}),
        (("size: c6i.large", "size: [c6i.large, c5.large]"), {("change", "group", "collector")}),
        (
            ("ami-0123456789abcdef0", "ami-0123456789abcdef1"),
            {("change", "template", "collector"), ("change", "template", "cache")},
        ),
        (
            ("203.0.113.7/32", "203.0.113.8/32"),
            {("change", "rules", "collector"), ("change", "rules", "cache")},
        ),
        (
            ("count: 2", "count: 3"),
            {("make", kind, "cache-3") for kind in ("node", "disk", "attachment", "protection")},
        ),
        (("disk_gb: 20", "disk_gb: 40"), {("change", "disk", "cache-1"), ("change", "disk", "cache-2")}),
    ],
)
def test_an_edit_changes_only_the_resources_that_it_affects(
    edit: tuple[str, str], changed: set[Any], monkeypatch
) -> None:
    monkeypatch.setattr(
        "primetime.providers.ec2.boot.config_bundle.version", lambda _: "1"
    )  # every edit changes the bundle
    made = {step for step in steps(world(), *edit) if step[1] != "action"}
    assert made == changed


def test_what_the_autoscaler_sets_is_never_drift() -> None:
    group = world()["group", "collector"]
    assert {"desired", "members"}.isdisjoint(group.values)


@pytest.mark.parametrize(
    ("edit", "says"),
    [
        (("10.40.0.0/20", "10.41.0.0/20"), 'network evening has cidr "10.40.0.0/20", not "10.41.0.0/20"'),
        (("size: m6i.large", "size: r7g.large"), 'node cache-1 has size "m6i.large", not "r7g.large"'),
        (("disk_gb: 20", "disk_gb: 19"), "disk cache-1 has gb 20, not 19, and a volume cannot shrink"),
    ],
)
def test_changes_that_need_a_new_resource_are_refused(edit: tuple[str, str], says: str) -> None:
    with pytest.raises(NotAsDeclared, match=says):
        steps(world(), *edit)


def test_running_nodes_are_resized_last_and_a_stopped_one_before_them() -> None:
    found = world()
    found["node", "cache-2"] = replace(found["node", "cache-2"], extra="stopped")
    del found["protection", "cache-2"]
    assert steps(found, "size: m6i.large", "size: r6i.large")[-3:] == [
        ("change", "node", "cache-2"),
        ("make", "protection", "cache-2"),
        ("change", "node", "cache-1"),
    ]


def test_undeclared_resources_are_reported_but_not_changed() -> None:
    with pytest.raises(NotAsDeclared, match=r"are not declared: node cache-2 \(id-cache-2\)"):
        steps(world(), "count: 2", "count: 1")


def test_removing_a_show_removes_its_actions() -> None:
    found = world()
    edited = steps(found, "2026-11-28", "2026-11-27")
    removed = [name for verb, _, name in edited if verb == "remove"]
    assert "collector/show-20261128T1905Z" in removed
    assert ("make", "action", "collector/show-20261127T1905Z") in edited


def test_a_plan_on_another_day_is_empty_until_a_show_is_near() -> None:
    found = world()
    assert [len(steps(found, now=NOW + timedelta(days=day))) for day in (1, 7, 340)] == [0, 0, 0]
    assert len(steps(found, now=NOW + timedelta(days=360))) > 0


def test_a_gap_between_distant_actions_is_drift() -> None:
    found = world()
    del found[key := ("action", "collector/show-20270227T2135Z")]
    assert steps(found) == [("make", *key)]


def test_an_executed_action_is_not_missing() -> None:
    found = world()
    later = NOW + timedelta(days=3, hours=20)  # after the first show has begun
    del found["action", "collector/show-20261128T1905Z"]
    assert steps(found, now=later) == []


def test_rules_follow_from_endpoints_with_groups_as_sources() -> None:
    declared = topology()
    assert declared.cloud
    rules = ingress(declared, declared.cloud)
    assert ("tcp", 8080, "0.0.0.0/0") in rules["collector"]
    assert {source for _, port, source in rules["cache"] if port == 6379} == {"collector"}
    assert {source for _, port, source in rules["cache"] if port == 22} == {"203.0.113.7/32"}


@pytest.mark.parametrize(
    ("key", "is_open"), [("", False), ("public_controllers: all", True)], ids=["by default", "all"]
)
def test_controllers_get_only_ssh_also_in_a_private_network(key: str, is_open: bool) -> None:
    private = {"10.9.0.0/24", "100.100.1.1/32"}
    declared = topology("[203.0.113.7/32]", f"[203.0.113.7/32, {', '.join(private)}]\n{key}")
    rules = ingress(declared, declared.cloud)["cache"]
    assert {source for _, port, source in rules if port == 22} == {"203.0.113.7/32", *private}
    clients = {"203.0.113.7/32", *private} if is_open else set()
    assert {source for _, port, source in rules if port == 6379} == {"collector", *clients}


def test_a_role_with_reaches_as_gets_the_ports_of_that_group() -> None:
    size = "size: m6i.large, cores: 2, memory_mb: 8192, count: 1"
    declared = topology(
        "groups:", f"groups:\n  watch: {{roles: [monitoring], {size}}}\n  old: {{roles: [nagios], {size}}}"
    )
    rules = ingress(declared, declared.cloud)["cache"]
    of_monitoring = {port for _, port, source in rules if source == "watch"}
    of_nagios = {port for _, port, source in rules if source == "old"}
    assert {6379} < of_monitoring <= of_nagios


def test_the_health_check_of_https_does_not_go_to_the_node_exporter() -> None:
    """Its endpoint has the same name as the collector's."""
    watch = "  watch: {roles: [monitoring], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}"
    found = desired_resources(topology("groups:", f"settings: {HTTPS}\ngroups:\n{watch}"), NOW)
    assert [each.values["health_port"] for each in found if each.key == ("target-group", "collector/https")] == ["8080"]


def test_https_has_a_separate_listener() -> None:
    secure = {
        each.key: each
        for each in desired_resources(topology("partial: true", f"settings: {HTTPS}\npartial: true"), NOW)
    }
    both = {name: each.details["health_port"] for (kind, name), each in secure.items() if kind == "target-group"}
    assert both == {"collector": None, "collector/https": 8080}  # which answers whether the member takes traffic
    assert secure["listener", "collector/https"].values == {"port": 8443}
    assert secure["group", "collector"].values["targets"] == ("collector", "collector/https")
    plain_off = "{collector_certificate: given}"
    declared = topology("partial: true", f"settings: {plain_off}\npartial: true")
    assert declared.cloud
    keys = [each.key for each in desired_resources(declared, NOW)]
    alone = [name for kind, name in keys if kind == "listener"]
    assert alone == ["collector/https", "collector/https:443"]
    assert ("tcp", 8080, "10.40.0.0/20") in ingress(declared, declared.cloud)["collector"]


def test_a_fingerprint_does_not_depend_on_the_number_of_members() -> None:
    found = world()
    group = found["group", "collector"]
    grown = {**found, group.key: ExistingResource("group", "collector", group.id, group.values, ("c6i.large",) * 6)}
    fewer = {key: thing for key, thing in found.items() if key[0] != "node"}
    assert fingerprint(found) == fingerprint(grown) != fingerprint(fewer)


def test_a_resource_has_a_readable_description() -> None:
    assert str(Resource("subnet", "eu-central-1a", {"cidr": "10.40.0.0/23"})) == (
        "subnet eu-central-1a (cidr 10.40.0.0/23)"
    )


@pytest.mark.parametrize(
    ("most", "settings", "warnings"), [(500, "{}", 0), (501, "{}", 1), (250, HTTPS, 0), (251, HTTPS, 1)]
)
def test_a_member_counts_at_its_balancer_once_for_each_port(most: int, settings: str, warnings: int) -> None:
    declared = parse(f"{TEXT}settings: {settings}".replace("max: 12", f"max: {most}"), "t.yml")
    assert len(list(crowded_balancers(declared))) == warnings
