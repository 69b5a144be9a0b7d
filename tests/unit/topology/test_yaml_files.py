"""Topology files as people write them: clear values are accepted, ambiguous ones are refused with the correction."""

from datetime import datetime
from pathlib import Path

import pytest

from primetime import topology
from primetime.core.errors import UsageError
from primetime.core.project_folder import project_file
from primetime.rolespec import group_data

GOOD = """\
name: small
provider: nspawn
image: bookworm
network: 10.20.30.0/24
shows:
  - name: quiz
    start: "2026-12-28 20:35"
    time_zone: Europe/Berlin
    lasts: 90m
    overrun: 30m
    updates: 1e6
    within: 5s
    repeat: weekly
partial: true
groups:
  cache: {roles: [redis], count: 1, memory_mb: 128, cpus: 0.5, cpu_weight: 200}
settings:
  redis_maxmemory_mb: 64
"""


def edited(old: str, new: str) -> str:
    assert old in GOOD
    return GOOD.replace(old, new, 1)


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        (
            "lasts: 90m",
            "lasts: 90",
            "t.yml:9:12: lasts of show quiz is the number 90, which is 90 seconds, but a show lasts at least five "
            "minutes: write 90m for 90 minutes",
        ),
        ("lasts: 90m", "lasts: 299s", "which is 299 seconds, but a show lasts at least five minutes"),
        ("lasts: 90m", "lasts: 2m", "at least five minutes: write at least 5m"),
        ("lasts: 90m", "lasts: 2", "at least five minutes: write at least 5m"),
        ("lasts: 90m", "lasts: 1:30", "t.yml:9:12: 1:30 is the number 90 to YAML: write a time like 90m, or put it in"),
        ("overrun: 30m", "overrun: 30", "overrun of show quiz: 30 has no unit: write 30m or 30h, or 30s"),
        ("1e6", "500.000", "t.yml:11:14: updates of show quiz: 500.000 may mean 500 or 500000: write 500 or "),
        ("1e6", "1.000", ": 1.000 may mean 1 or 1000: write 1 or 1000"),
        ("1e6", "500,000", ": 500,000 may mean 500 or 500000: write 500 or 500000"),
        ("1e6", "1.000.000", ": 1.000.000 has separators: write 1000000"),
        ("1e6", "1 000 000", ": 1 000 000 has separators: write 1000000"),
        ("128", "0400", "t.yml:16:48: 0400 is 256 to YAML, where a leading 0 means octal: write 400"),
        ("count: 1", "count: 01", 'write 1 for a number, or "01" in quotes'),
        ("count: 1", "count: 010", "010 is 8 to YAML, where a leading 0 means octal: write 10"),
        ("_mb: 64", "_mb: 0100", "0100 is 64 to YAML, where a leading 0 means octal: write 100"),
        (
            "_mb: 64",
            "_mb: yes",
            "redis_maxmemory_mb: this is true (YAML reads yes, no, on and off as true or false)",
        ),
        ("0.5", "0,5", "t.yml:16:61: key 5 is not a string in YAML: a comma ends a value here: write 0.5"),
        (
            "count: 1",
            'count: "1"',
            "count of group cache is '1', which is text because of its quotes: write a whole number",
        ),
        ("128", "1,024", "a comma ends a value here: write 1024"),
        ("0.5", "0,125", "a comma ends a value here: write 0.125"),
        (
            "start: ",
            "start:\u00a0",
            "t.yml:7:11: not YAML: this space is the character U+00A0, probably copied from a web page",
        ),
        (
            '"2026-12-28 20:35"',
            "2026-12-28T20:35:00+01:00",
            "the zone belongs in time_zone: write the local time without a zone: start: ",
        ),
        ('"2026-12-28 20:35"', "28.12.2026 20:35", "is '28.12.2026 20:35': write for example start: "),
        ("name: quiz", f"name: {'q' * 64}", ", which has 64 letters (at most 63): write lower-case letters"),
    ],
)
def test_an_ambiguous_value_is_refused_with_the_correction(old: str, new: str, says: str) -> None:
    with pytest.raises(UsageError) as caught:
        topology.parse(edited(old, new), "t.yml")
    assert says in str(caught.value).splitlines()[0]


@pytest.mark.parametrize(
    "written",
    [
        '"2026-12-28T20:35"',
        "2026-12-28T20:35",
        "2026-12-28 20:35",
        "2026-12-28 20:35:00",
        "2026/12/28 20:35",
        "2026-12-28T20:35:00",
        '"2026-12-28T20:35:00"',
    ],
)
def test_a_start_may_be_in_iso_8601_format(written: str) -> None:
    [show] = topology.parse(edited('"2026-12-28 20:35"', written), "t.yml").timed
    assert show.start == datetime(2026, 12, 28, 20, 35)


@pytest.mark.parametrize(("written", "lasts_s"), [("300", 300), ("5400", 5400), ("5m", 300), ("1h30m", 5400)])
def test_bare_seconds_and_units_are_taken(written: str, lasts_s: int) -> None:
    assert topology.parse(edited("lasts: 90m", f"lasts: {written}"), "t.yml").timed[0].lasts_s == lasts_s


@pytest.mark.parametrize(("written", "updates"), [("500000", 500_000), ("5e5", 500_000), ("500_000", 500_000)])
def test_a_number_of_updates_is_taken_without_separators(written: str, updates: int) -> None:
    assert topology.parse(edited("1e6", written), "t.yml").timed[0].updates == updates


def test_weekly_may_have_a_capital() -> None:
    assert topology.parse(edited("weekly", "Weekly"), "t.yml").timed[0].repeat_days == 7


def test_a_file_may_be_utf_16(tmp_path: Path) -> None:
    path = tmp_path / "t.yml"
    path.write_bytes(GOOD.encode("utf-16"))
    assert topology.load(str(path)).name == "small"


def test_a_huge_file_is_refused_immediately(tmp_path: Path) -> None:
    path = tmp_path / "disk.yml"
    with path.open("wb") as file:
        file.truncate(1 << 40)
    with pytest.raises(UsageError, match="more than 10 MB"):
        topology.load(str(path))


@pytest.mark.parametrize("deep", ["[" * 200_000, "- " * 200_000, "{a: " * 200_000])
def test_deeply_nested_yaml_does_not_crash_the_process(deep: str) -> None:
    with pytest.raises(UsageError, match="nested too deeply"):
        topology.parse(deep, "t.yml")


@pytest.mark.parametrize("mark", [b"\xef\xbb\xbf", b""])
def test_a_project_file_and_group_data_may_come_from_windows(
    mark: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "primetime.toml").write_bytes(mark + b'topology = "demo"\r\n')
    monkeypatch.setattr(project_file, "project", lambda: tmp_path)
    assert project_file.read() == {"topology": "demo"}
    (tmp_path / "redis.py").write_bytes("redis_port = 6380\r\n".encode("utf-16") if mark else b"redis_port = 6380\r\n")
    assert group_data.values_in(tmp_path / "redis.py") == {"redis_port": 6380}


def test_the_content_of_another_file_is_not_shown() -> None:
    with pytest.raises(UsageError) as caught:
        topology.parse("AWS_SECRET_ACCESS_KEY: abc\nroot:$y$j9T: 1\n", "/etc/secrets")
    assert str(caught.value).startswith("/etc/secrets:1:1: this is not a topology: a topology has the keys name, ")


def test_deep_nesting_is_refused_without_the_slow_parser(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("yaml.SafeLoader", None)
    with pytest.raises(UsageError, match="nested too deeply"):
        topology.parse("name: " + "[" * 2000 + "]" * 2000, "t.yml")
