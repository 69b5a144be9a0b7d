"""Overrides are checked before any host is touched."""

from dataclasses import fields

import pytest

from primetime.core.errors import UsageError
from primetime.rolespec.settings import from_data, problems, settings_classes
from roles.collector.settings import Collector
from roles.redis.settings import Redis


def test_defaults_hold_when_nothing_is_overridden() -> None:
    assert from_data(Redis, {}) == Redis()


def test_an_override_is_a_flat_key_with_the_group_s_prefix() -> None:
    assert from_data(Redis, {"redis_maxmemory_mb": 512}).maxmemory_mb == 512


def test_an_unknown_key_is_named_with_the_nearest_known_one() -> None:
    assert list(map(str, problems({"redis_maxmemoy_mb": 1}, "group_data/redis.py"))) == [
        "group_data/redis.py: redis_maxmemoy_mb: Redis has no such setting (did you mean redis_maxmemory_mb?)"
    ]


def test_a_wrong_type_says_what_to_write() -> None:
    says = "redis_port: this is '6379', which is text because of its quotes: write a whole number, for example 6379"
    with pytest.raises(UsageError, match=says):
        from_data(Redis, {"redis_port": "6379"})


def test_a_truth_value_is_not_a_number() -> None:
    assert problems({"redis_port": True}, "here") != []


def test_keys_of_no_role_are_left_alone() -> None:
    assert problems({"ssh_user": "root"}, "here", [Redis]) == []


@pytest.mark.parametrize("group", sorted(settings_classes()))
def test_every_settings_class_has_defaults_that_fit_its_own_types(group: str) -> None:
    cls = settings_classes()[group]
    defaults = {f"{group}_{field.name}": getattr(cls(), field.name) for field in fields(cls)}
    assert problems(defaults, group) == []


@pytest.mark.parametrize(
    "origin", ["https://vote.example.org/", "vote.example.org", 'https://a"b', "https://Vote.example", "htps://a"]
)
def test_an_origin_that_no_browser_sends_is_refused(origin: str) -> None:
    with pytest.raises(UsageError, match="write an origin like"):
        from_data(Collector, {"collector_origins": ["http://localhost:5173", origin]})


@pytest.mark.parametrize(
    ("key", "value", "says"),
    [
        ("jenkins_backup_path", "/srv/Tom's backups", "write an absolute path"),
        ("collector_spool_path", "spool", "write an absolute path"),
        ("jenkins_backup_at", "half past three", "write a time of day like 03:30, in quotes"),
        ("jenkins_jobs_from", "https://git.example/$team/x.git", "write a URL like https://"),
        ("jenkins_jobs_branch", "release-$5", "write a branch"),
        ("jenkins_war_sha256", "abc", "write the output of sha256sum"),
        (
            "jenkins_java_options",
            ["-Da=b\nExecStartPost=/bin/false"],
            "contains control characters: write one line of text",
        ),
        ("monitoring_webhook", "pager", "write a URL like https://"),
        ("redis_appendfsync", "sometimes", "write one of always, everysec, no"),
    ],
)
def test_text_that_would_break_a_unit_or_a_job_is_refused_before_any_host_is_touched(
    key: str, value: object, says: str
) -> None:
    [problem] = problems({key: value}, "t.yml")
    assert says in str(problem)


def test_what_yaml_reads_as_false_may_be_a_word() -> None:
    assert problems({"redis_appendfsync": False}, "t.yml") == []


@pytest.mark.parametrize(
    ("text", "word"),
    [
        ("-XX:ErrorFile=/var/log/java_error%p.log", "-XX:ErrorFile=/var/log/java_error%%p.log"),
        ("-Dtitle=Tom & Jerry", '"-Dtitle=Tom & Jerry"'),
        ("-Da=$b", "-Da=$$b"),
        ('-Da="b"', '"-Da=\\"b\\""'),
    ],
)
def test_an_option_reaches_java_as_it_was_written(text: str, word: str) -> None:
    from primetime.converge.systemd_unit import unit_word

    assert unit_word(text) == word


@pytest.mark.parametrize(
    ("key", "value", "hint"),
    [
        ("hdfs_replicaton", 1, "did you mean hdfs_replication?"),
        ("redis_timeout_s", 1, "any other directive in redis_extra_lines"),
        ("collector_gzip", 1, "replace a file of templates/collector/"),
        ("redis_extra_lines", ["maxmemory-samples 3", " Port 1"], "' Port 1': write a directive that the role does"),
        ("redis_extra_lines", ["hz 1\nport 1"], "write one line"),
    ],
)
def test_a_refused_setting_has_a_hint_that_can_be_followed(key, value, hint):
    [problem] = problems({key: value}, "t.yml")
    assert hint in str(problem)
