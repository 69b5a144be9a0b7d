"""No unit gives up, ignores its mounts or is unwatched. test_restarts.py has the units whose names roles compute."""

import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import Mock

import jinja2
import pytest

from primetime.core.paths import REPO, STATE, home
from primetime.jobs import relay
from primetime.maintenance import pause
from primetime.providers.ec2.demo import instance
from primetime.providers.local import expiry
from primetime.rolespec import RoleSettings
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import settings_classes
from roles.base import disk, watched_units
from roles.base.watched_units import OURS, declared_units, name_pattern
from roles.guard.adopting import REQUESTS_FOLDER
from tests.support import counter_role

FILES = [
    path for path in sorted(REPO.glob("templates/*/*")) if re.search(r"\.(service|timer|path|socket)\b", path.name)
]
TRIGGERS = [path for path in FILES if ".service" not in path.name]
SERVICES = [*(path for path in FILES if ".service" in path.name), counter_role.UNIT]
EARLY_TARGETS = {"sysinit.target", "basic.target", "paths.target", "sockets.target", "timers.target"}
WAITERS = ("primetime-retry@.service.j2", "primetime-disk-watch@.service.j2")


class AnyValue(jinja2.ChainableUndefined):
    """Stands for each value of a template, and is printed as a path with its name."""

    def __str__(self) -> str:
        return f"/{self._undefined_name}"

    def __int__(self) -> int:
        return 1

    def __lt__(self, _: object) -> bool:
        return False

    def __call__(self, *_: object) -> AnyValue:
        return self

    __add__ = __call__


def parse(text: str) -> dict[str, list[str]]:
    """`Section.Key` → its words. systemd ignores a key in the wrong section."""
    found, section = dict[str, list[str]](), ""
    for line in text.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif match := re.fullmatch(r"(\w+)=(.*)", line):
            found.setdefault(f"{section}.{match[1]}", []).extend(match[2].split())
    return found


def render_text(path: Path, root: Path = REPO) -> str:
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader(root), undefined=AnyValue)
    return templates.from_string(path.read_text()).render()


def render(path: Path, root: Path = REPO) -> dict[str, list[str]]:
    return parse(render_text(path, root))


def assert_keeps_trying(unit: dict[str, list[str]]) -> None:
    assert unit["Unit.StartLimitIntervalSec"] == ["0"]
    assert unit.get("Service.Type") == ["oneshot"] or unit["Service.Restart"] != ["no"]
    written = {folder.lstrip("-") for folder in unit.get("Service.ReadWritePaths", ())}
    assert written <= set(unit.get("Unit.RequiresMountsFor", ()))


def test_a_nightly_job_that_fails_is_repeated_before_the_next_night():
    timers = [path for path in FILES if re.search(r"^OnCalendar=(?!hourly|minutely)", path.read_text(), re.MULTILINE)]
    jobs = [render(REPO / f"{str(timer).partition('.timer')[0]}.service.j2") for timer in timers]
    assert len(jobs) >= 4 and [job.get("Service.Restart") for job in jobs] == [["on-failure"]] * len(jobs)


@pytest.mark.parametrize("path", SERVICES, ids=lambda path: path.name)
def test_a_service_waits_for_its_mounts_and_keeps_trying(path: Path) -> None:
    assert_keeps_trying(unit := render(path))
    if path.name not in WAITERS:
        assert unit["Unit.OnFailure"] == ["primetime-retry@%N.service"]
        assert "primetime-disk-watch@%N.service" in unit["Unit.Wants"]
    assert "basic.target" not in unit.get("Unit.Before", ())
    # Its data needs another PostgreSQL then, and each attempt could load a whole dump.
    assert "Service.RestartPreventExitStatus" not in unit or path.name == "primetime-warehouse.service.j2"


def test_a_rare_timer_catches_up_after_its_host_was_off() -> None:
    timers = {path.name: render(path) for path in FILES if ".timer" in path.name}
    frequent = (None, ["minutely"], ["hourly"])
    rare = [name for name, timer in timers.items() if timer.get("Timer.OnCalendar") not in frequent]
    assert rare and [name for name in rare if timers[name].get("Timer.Persistent") != ["true"]] == []


@pytest.mark.parametrize("path", TRIGGERS, ids=lambda path: path.name)
def test_no_trigger_of_the_early_boot_needs_a_data_disk(path: Path) -> None:
    """systemd makes a unit require the mount of each path that it watches, and sshd waits for basic.target."""
    text = render_text(path).replace("/wanted/", f"{REQUESTS_FOLDER}/")
    unit = parse(text)
    named = re.findall(r"^(?!Description|On)\w+=(/.*|.*\.mount)", text, re.MULTILINE)
    is_early = unit.get("Unit.DefaultDependencies") != ["no"] or EARLY_TARGETS & set(unit.get("Unit.Before", ()))
    if is_early:
        assert [word for word in named if not word.startswith("/run/")] == []


def test_the_volume_of_ec2_holds_up_the_services_with_data_and_no_others() -> None:
    groups = [group for group in settings_classes() if is_built_in(group)]
    units = disk.units_after_disk(groups)
    assert {"primetime-redis.service", "primetime-hdfs-datanode.service"} <= set(units)
    assert not {"basic.target", "ssh.service", "primetime-firewall.service"} & set(units)


@pytest.mark.parametrize(
    ("declared", "waiting"),
    [(("primetime-own",), "primetime-own.service"), (("postgresql",), "basic.target"), ((), "basic.target")],
)
def test_a_project_s_data_is_never_opened_before_the_volume_of_ec2(monkeypatch, declared, waiting: str) -> None:
    role = Mock(services=declared, data_dirs=("/var/lib/own",))
    monkeypatch.setattr(disk, "settings_classes", lambda: {"own": role})
    assert disk.units_after_disk(["own"]) == [waiting]


def test_the_unit_that_ends_a_maintenance_keeps_trying() -> None:
    assert_keeps_trying(unit := parse(pause.arm(["relay", "relay.timer"], 1)))
    assert (unit["Unit.RequiresMountsFor"], unit["Unit.Before"]) == ([pause.FOLDER], ["relay.service", "relay.timer"])


def test_the_units_that_end_a_demo_wait_for_their_folders(tmp_path, monkeypatch) -> None:
    on_ec2 = parse(instance._USER_DATA)
    assert (on_ec2["Unit.StartLimitIntervalSec"], on_ec2["Unit.RequiresMountsFor"]) == (["0"], ["$PWD"])
    monkeypatch.setattr(expiry, "_unit_files", lambda _: (tmp_path / "unit", tmp_path / "link"))
    expiry._start_at_boot("demo", [])
    assert {str(home()), str(STATE)} <= {*parse((tmp_path / "unit").read_text())["Unit.RequiresMountsFor"]}


def test_a_job_passes_neither_sections_nor_specifiers_to_systemd_run(tmp_path, monkeypatch) -> None:
    (file := tmp_path / "properties").write_text(render_text(REPO / "templates/hbase/job.properties.j2"))
    words: list[str] = []
    monkeypatch.setattr(subprocess, "run", lambda command, **_: subprocess.CompletedProcess(words.extend(command), 0))
    relay._start_unit(Path("job"), file)
    properties = [word.removeprefix("--property=") for word in words if word.startswith("--property=")]
    assert "ProtectSystem=strict" in properties
    assert [line for line in properties if not re.fullmatch(r"\w+=[^%]*", line)] == []


def test_only_instances_that_another_unit_follows_are_unwatched() -> None:
    names = [path.name.removesuffix(".j2") for path in FILES if path.name.startswith("primetime")]
    assert {name for name in names if not re.fullmatch(OURS, name)} == {
        "primetime-disk-watch@.service",
        "primetime-retry@.service",
        "primetime-shipper@.service",
    }


@pytest.mark.parametrize(("is_needed", "severity"), [(True, "page"), (False, "ticket")])
def test_a_project_s_units_are_watched_whatever_their_names(monkeypatch, is_needed: bool, severity: str) -> None:
    @dataclass(frozen=True)
    class Relay(RoleSettings):
        services = ("relay", "relay.service", "primetime-worker@1", "php8.2-fpm", "sweep.timer")
        needed_for_votes = is_needed

    classes = {**watched_units.settings_classes(), "relay": Relay}
    monkeypatch.setattr(watched_units, "settings_classes", lambda: classes)
    units = declared_units(["base", "relay"])
    own = ["php8.2-fpm.service", "primetime-worker@1.service", "relay.service", "sweep.timer"]
    assert units == [("primetime-firewall.service", "base", "ticket"), *((name, "relay", severity) for name in own)]
    assert all(re.fullmatch(name_pattern(units), name) for name in (*own, "sweep.service"))
    assert not re.fullmatch(name_pattern(units), "cron.service")
