"""Values of the wrong kind, and keys that do not fit together: each is reported at its line, and none is a crash."""

from pathlib import Path
from typing import Any

import pytest

from primetime import topology
from primetime.core.errors import PrimetimeError, UsageError
from primetime.rolespec import file_settings
from primetime.topology import optional_groups, weak_spots
from primetime.topology.secrets.keys import VARIABLE, Key
from tests.support.edited_topologies import EC2, LOCAL, REMOVED, paths_in, problems, with_value
from tests.support.valid_topology import GOOD

FIXED_COLLECTORS = {
    **with_value(with_value(EC2["groups"], "collector.min", REMOVED), "collector.max", REMOVED)["collector"]
}

# (topology, path, value, part of the only problem)
REFUSED = [
    (LOCAL, "app", "film", "app is 'film'"),
    (LOCAL, "app.env.SHOW", ["quiz"], "SHOW in env of the app is a list"),
    (LOCAL, "app.env.SHOW", "two\nlines", "SHOW in env of the app is 'two\\nlines'"),
    (LOCAL, "app.queues", {"Resize": None, "resize": None}, "queue 'Resize'"),
    (LOCAL, "app.queues.resize", "often", "queue resize is 'often'"),
    (LOCAL, "app.queues.resize.group", ["worker"], "group of queue resize is a list"),
    (LOCAL, "audiences.loyal", ["vote"], "audience loyal is a list"),
    (LOCAL, "audiences.loyal", {}, "audience loyal is a mapping without entries"),
    (LOCAL, "suggestions", "open", "suggestions is 'open'"),
    (LOCAL, "groups.worker.addresses", "10.20.30.10", "addresses of group worker is '10.20.30.10'"),
    (LOCAL, "groups.worker.addresses", [], "addresses of group worker is a list without entries"),
    (EC2, "controllers", "203.0.113.7/32", "controllers is '203.0.113.7/32'"),
    (EC2, "controllers.0", "203.0.113.7/24", "a controller is '203.0.113.7/24'"),
    (EC2, "dns", "Vote.example.org", "dns is 'Vote.example.org'"),
    (EC2, "groups.collector", {**FIXED_COLLECTORS, "spot_share": 0, "count": 2}, "dns needs a load balancer"),
    (EC2, "groups.collector.spot_share", True, "spot_share of group collector is true"),
    (EC2, "groups.collector.spool_gb", REMOVED, "spool_gb of group collector is missing"),
    (EC2, "groups.collector.disk_gb", 10, "only groups with count have data disks"),
    (EC2, "groups.collector.configured_within", "soon", "configured_within of group collector is 'soon'"),
    (EC2, "groups.cache.spool_gb", 10, "only collectors have a spool"),
    (EC2, "groups.cache.spot_share", 0.5, "only groups with min and max can have spot machines"),
    (EC2, "groups.worker.scale_by.queue", ["resize"], "queue of scale_by of group worker is a list"),
    (EC2, "app.queues.resize", "often", "queue resize is 'often'"),
    (EC2, "app.queues.resize.group", "cache", "queue resize belongs to group cache"),
]


@pytest.mark.parametrize(("base", "path", "value", "problem"), REFUSED, ids=[case[-1] for case in REFUSED])
def test_a_wrong_value_is_the_only_problem(base: dict[str, Any], path: str, value: Any, problem: str) -> None:
    (line,) = problems(with_value(base, path, value)).splitlines()
    assert line.startswith("t.yml:") and problem in line


@pytest.mark.parametrize("key", [*EC2, "seeded"])
def test_a_list_of_lists_is_refused_in_place_of_any_value(key: str) -> None:
    """It is neither text nor a number, and cannot be a key of a mapping."""
    for base in (EC2, LOCAL) if key in ("groups", "seeded") else (EC2,):
        for path in paths_in({key: base[key]} if key in base else {}):
            assert problems(with_value(base, path, [["x"]])), path


@pytest.mark.release
@pytest.mark.parametrize("value", [None, True, 7, "x", [], ["x"], {"x": "y"}, REMOVED], ids=range(8))
def test_no_value_of_another_kind_crashes_the_validation(value: Any) -> None:
    for base in (EC2, LOCAL):
        for path in paths_in(base):
            assert all(line.startswith("t.yml:") for line in problems(with_value(base, path, value)).splitlines()), path


def test_settings_may_be_empty() -> None:
    assert problems(with_value(LOCAL, "settings", None)) == ""


def test_the_fence_of_a_web_page_is_named() -> None:
    with pytest.raises(UsageError, match=r"t\.yml:1:1: not YAML: a backtick"):
        topology.parse(f"```yaml\n{GOOD}```\n", "t.yml")


def test_a_number_as_key_is_not_taken_for_a_decimal_comma() -> None:
    with pytest.raises(UsageError) as refusal:
        topology.parse(f"{GOOD}5: five\n", "t.yml")
    assert str(refusal.value).startswith("t.yml:13:1: ") and "comma" not in str(refusal.value)


def test_a_local_topology_has_no_settings_for_ec2() -> None:
    with pytest.raises(UsageError, match="small is not on EC2"):
        topology.cloud_of(topology.parse(GOOD, "t.yml"))


def test_a_file_without_a_name_is_refused_where_only_its_name_is_read(tmp_path: Path) -> None:
    (tmp_path / "t.yml").write_text(GOOD.replace("name: small\n", ""))
    with pytest.raises(UsageError, match=r"t\.yml has no name"):
        topology.name_in(str(tmp_path / "t.yml"))


def test_a_spare_redis_ends_the_warning_only_with_sentinels_that_promote_it() -> None:
    assert "redis/sentinel (on 0, needs 3)" in weak_spots.warning(topology.parse(GOOD, "t.yml"))
    watched = GOOD.replace("groups:\n", "groups:\n  voters: {roles: [redis/sentinel], count: 3, memory_mb: 256}\n")
    assert weak_spots.warning(topology.parse(watched, "t.yml")) == ""


def test_an_existing_key_is_never_replaced_by_a_new_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(VARIABLE, raising=False)
    key = Key(tmp_path / "key")
    assert key.make()
    first = key.read()
    assert (key.make(), key.read()) == (False, first)


def test_a_key_from_the_environment_is_not_written_to_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, "given")
    key = Key(tmp_path / "key")
    assert not key.make()
    with pytest.raises(PrimetimeError, match=f"The key comes from {VARIABLE}"):
        key.write(["new"])
    assert not key.file.exists()


@pytest.mark.parametrize(("declared", "hint"), [(["watch"], "choose from watch"), ([], "remove --with, it has none")])
def test_no_optional_group_is_chosen_if_one_is_unknown(declared: list[str], hint: str) -> None:
    with pytest.raises(UsageError, match=f"small has no optional group cache: {hint}"):
        optional_groups.require_declared("small", declared, [*declared, "cache"])


def test_a_renewal_in_the_collectors_file_is_checked_like_any_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(file_settings, "group_data", lambda: {"collector": {"collector_renewal": "scheduled"}})
    assert "collector_renewal: scheduled " in problems(EC2)


def test_receivers_of_alerts_cannot_bypass_their_validation_as_a_setting() -> None:
    assert "monitoring_notify cannot be set: use the key notify" in problems(
        with_value(LOCAL, "settings.monitoring_notify", {})
    )


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("parked: true", "it needs the provider ec2"),
        ("settings: {base_proxy_password: x}", "it is a secret"),
        ("settings: {logs_sender_files: {ä: {path: /var/log/a[0-9].log}}}", "put that value in quotes"),
    ],
)
def test_a_refusal_names_its_cause(line, hint) -> None:
    with pytest.raises(UsageError, match=hint):
        topology.parse(f"{GOOD.partition('settings:')[0]}{line}\n", "t.yml")
