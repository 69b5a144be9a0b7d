"""`up` leaves the hosts' files with a calendar as a converge of the new schedule would write them."""

import json
import subprocess
import sys
from types import SimpleNamespace

import jinja2
import msgspec

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.inventory.show_schedule import showtimes
from primetime.maintenance import saved_files
from primetime.shows.ready.declared import declared_by
from primetime.topology.shows import series
from primetime.workflows.ec2 import host_calendars
from tests.support.aws.topologies import topology

FINAL = (
    '  - {name: final-20261129, start: "%s", time_zone: UTC, lasts: 1h, updates: 1e6, batch: 10, within: 5s}\ngroups:'
)
BEFORE, AFTER = (topology("groups:", FINAL % start) for start in ("2026-11-29 20:00", "2026-11-29 23:30"))


def converged_files(declared) -> dict[str, str]:
    def dump(**data):
        return json.dumps(msgspec.to_builtins(data), indent=1, sort_keys=True)

    def render(name, **values):
        return jinja2.Template((REPO / name).read_text(), keep_trailing_newline=True).render(values)

    calendar = dump(calendar=series.calendar_entries(declared), other=1)
    return {
        "monitoring/calendar/shows.json": dump(**showtimes(declared)) + "\n",
        "renewer/config.json": dump(**showtimes(declared), acme={"names": []}) + "\n",
        "certificate/config.json": dump(**showtimes(declared), port=443) + "\n",
        "ready/config.json": dump(declared=declared_by(declared), before_s=3600) + "\n",
        "ages/config.json": calendar + "\n",
        "warehouse/audience.json": render("templates/warehouse/audience.json.j2", settings=calendar.removeprefix("{")),
        "redis/tidy.lua": render("primetime/agents/standalone/redis/tidy.lua.j2", last_days=series.last_days(declared)),
    }


def test_hosts_that_answer_get_the_new_times_and_the_others_are_named(tmp_path, monkeypatch):
    for name, text in converged_files(BEFORE).items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)

    def run(script, stdin):
        return subprocess.check_output([sys.executable, *script.split()[1:]], input=stdin, text=True)

    def fail(script, stdin):
        raise PrimetimeError("watch-2: no answer")

    hosts = {"watch-1": SimpleNamespace(run=run), "watch-2": SimpleNamespace(run=fail)}
    inventory, lines = SimpleNamespace(down={}, located=hosts, host=hosts.get), []
    monkeypatch.setattr(host_calendars, "FOLDER", str(tmp_path))
    monkeypatch.setattr(host_calendars, "_find_readers", lambda _: list(hosts))
    monkeypatch.setattr(host_calendars, "locator_of", lambda _: SimpleNamespace(inventory=lambda _: inventory))
    with notices.copied_to(lines.append), host_calendars.updating(AFTER, True, lines.append) as update_now:
        update_now()
    written = {name: (tmp_path / name).read_text() for name in converged_files(AFTER)}
    assert written == converged_files(AFTER) and not written.items() & converged_files(BEFORE).items()
    assert written.keys() >= saved_files.KEYS.keys()
    assert "on 1 host follow" in lines[0] and lines[1].endswith("converge -t t.yml --node watch-2")
