"""A hint is code: following the advice of a refusal word for word leads to a valid topology."""

import json
import re
from dataclasses import fields

import pytest
import yaml

from primetime.core.messages.suggestions import key_suggestion
from primetime.core.paths import REPO
from primetime.rolespec import settings
from tests.support.advice import follow
from tests.support.edited_topologies import EC2, LOCAL, REMOVED, SERVERS, paths_in, problems, with_value
from tests.support.valid_topology import GOOD

pytestmark = pytest.mark.merge

# Refusals that name no value to write, because only the user knows it.
WITHOUT_A_VALUE = re.compile(
    r"the keys of |declare at least one|declare fewer|write roles, |write name and source|write another one"
    r"|list one for each host|a different address|a separate group|use different streams|begin with the name of a role"
    r"|write 1 to \d+ |write one line of text|write the name of a group|remove '2 of'|write a queue of"
    r"|that you give to ssh"
)


def assert_leads_on(data):
    left = [line for line in follow(data) if not WITHOUT_A_VALUE.search(line)]
    assert not left, "\n".join(left)


def bad_topologies():
    for case in yaml.safe_load((REPO / "tests/unit/topology/bad_topologies.yml").read_text()):
        is_about_yaml = "not YAML" in case["says"][0] or re.search(r"itself|file|a list$|sentence", case["claim"])
        if not is_about_yaml:
            text = case.get("text") or GOOD.replace(*case.get("replace", ["", ""]), 1) + case.get("append", "")
            yield pytest.param(text, id=case["claim"])


@pytest.mark.parametrize("text", list(bad_topologies()))
def test_the_advice_for_each_bad_topology(text):
    assert_leads_on(json.loads(json.dumps(yaml.safe_load(text), default=str)))


@pytest.mark.parametrize(
    ("base", "key"),
    [*((EC2, key) for key in EC2), (LOCAL, "groups"), (LOCAL, "seeded"), *((SERVERS, key) for key in SERVERS)],
    ids=lambda each: each if isinstance(each, str) else each["provider"],
)
def test_the_advice_for_a_wrong_value_in_every_place(base, key):
    for path in paths_in({key: base[key]}):
        if not re.search(r"^provider|^groups\.\w+(\.roles.*)?$|^(groups|app)$", path):  # the rest depends on these
            assert_leads_on(with_value(base, path, [["x"]]))


@pytest.mark.parametrize("key", ["name", "protect_data", "groups.cache.memory_mb", "app.health", "shows.0.time_zone"])
def test_a_misspelt_key_is_led_back(key):
    right = with_value(EC2, "protect_data", True)
    *parents, last = key.split(".")
    value = right
    for step in (*parents, last):
        value = value[int(step) if step.isdigit() else step]
    data = with_value(with_value(right, key, REMOVED), ".".join([*parents, last[1] + last[0] + last[2:]]), value)
    assert follow(data) == [] and data == right


@pytest.mark.parametrize(
    ("base", "path", "value"),
    [
        (LOCAL, "packages", ["htop"]),
        (LOCAL, "collector_connections", 36000),
        (LOCAL, "settings.keep_days", 30),
        (LOCAL, "settings.collector_public_port", 443),
        (LOCAL, "app.names", ["play.example.org"]),
        (LOCAL, "app.queues", REMOVED),
        (LOCAL, "app", REMOVED),
        (LOCAL, "groups.worker.roles", ["redis"]),
        (with_value(LOCAL, "partial", False), "settings.logs_archive_to", "/srv/archive"),
        (EC2, "hardened", True),
        (with_value(EC2, "hardened", True), "public_controllers", "all"),
        (EC2, "settings.collector_certificate", "own"),
        (with_value(EC2, "groups.cache.roles", ["monitoring"]), "settings.collector_renewal", "scheduled"),
        (EC2, "groups.collector.max", 1),
        (EC2, "groups.collector.spool_gb", REMOVED),
        (EC2, "groups.cache.spool_gb", 10),
        (EC2, "groups.cache.spot_share", 0.5),
        (EC2, "groups.worker.scale_by.queue", "other"),
        (EC2, "groups.worker.roles", ["app/web"]),
        (EC2, "zones.0", "us-east-1a"),
        (EC2, "shows.0.lasts", 90),
        (EC2, "notify", {"page": "slack"}),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_the_advice_for_keys_that_do_not_fit_together(base, path, value):
    data = with_value(base, path, value)
    assert problems(data)
    assert follow(data) == []


def every_setting():
    for group, cls in settings.settings_classes().items():
        yield from ((f"{group}_{field.name}", field) for field in fields(cls))


def test_each_example_for_a_setting_is_accepted():
    tried = set()
    for key, field in every_setting():
        is_list = isinstance(field.default, tuple)
        for wrong in (object(), ["? ,"] if is_list else "? ,"):
            hints = [problem.hint for problem in settings.problems({key: wrong}, "")]
            pattern = r"(?:for example|like|as in|one of) (\[.*\]|.+?)(?:,| or |$)"
            for example in re.findall(pattern, "".join(hints))[:1]:
                value = (
                    example if isinstance(field.default, str) and example[0] not in "'\"" else yaml.safe_load(example)
                )
                value = [value] if is_list and not isinstance(value, list) else value
                assert settings.problems({key: value}, "") == [], hints
                tried.add(key)
    assert len(tried) > 250


def test_a_typing_error_in_any_setting_is_led_back():
    for key, field in every_setting():
        misspelt = key.removesuffix(field.name) + field.name[0] + field.name
        [problem] = settings.problems({misspelt: 1}, "")
        assert re.search(rf"did you mean (\w+ or )*{key}\b", str(problem))


def test_a_single_value_is_led_into_a_list():
    data = with_value(LOCAL, "settings.base_extra_packages", "htop")
    assert follow(data) == [] and data["settings"]["base_extra_packages"] == ["htop"]


@pytest.mark.parametrize(
    ("key", "hint"),
    [
        ("monitoring_remote_write_url", "did you mean monitoring_remote_write?"),
        ("collector_http_port", "did you mean collector_port?"),
        ("redis_max_memory", "did you mean redis_maxmemory_mb?"),
        ("redis_maxmemory_gb", "did you mean redis_maxmemory_mb? Then convert the value from gb"),
        ("monitoring_retention", "did you mean monitoring_retention_days or monitoring_retention_mb?"),
        ("monitoring_retention_gb", "did you mean monitoring_retention_mb? Then"),
        ("base_open_ports", "did you mean base_allow?"),
        ("base_journal_min_mb", "choose from base_ssh_port, "),
        ("redis_password", "passwords are no settings"),
    ],
)
def test_a_setting_is_guessed_by_its_meaning(key, hint):
    [problem] = settings.problems({key: 1}, "")
    assert f"({hint}" in str(problem)


def test_a_similar_word_is_no_guess():
    assert key_suggestion("watch", ["cache"]) == key_suggestion("keep_weeks", ["keep_shows"]) == ""


@pytest.mark.parametrize(
    ("path", "value", "named"),
    [
        ("settings.base_extra_packages", ["tree", {"name": "htop"}], "entry 2 is a mapping: write text"),
        ("settings.base_package_ports", [80, 70000], "has the number 70000"),
        ("app.packages", ["ffmpeg", "no name"], "entry 2 of packages of the app is 'no name'"),
        ("groups.cache.size", ["m6i.large", 7], "entry 2 of size of group cache is the number 7"),
    ],
)
def test_the_wrong_entry_of_a_list_is_named(path, value, named):
    assert named in problems(with_value(EC2, path, value))
