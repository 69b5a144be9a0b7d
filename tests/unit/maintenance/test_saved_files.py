"""The files that `roll --back` restores on a fixed host have the present calendar and secrets."""

import json
import os
import tarfile

import jinja2
import pytest

from primetime.converge.removal.record import Record
from primetime.core.paths import REPO
from primetime.maintenance import saved_files
from roles.collector import values
from roles.collector.deploy import CONF, TLS
from roles.collector.settings import Collector
from roles.monitoring.deploy import SHOWS
from roles.redis.past_ballots import TIDY
from roles.shipper.deploy import POLLS

SECRET, SAVED_S = f"{TLS}/tokens.keys", 1_700_000_000


def files_of(show, setting, secret):
    render = lambda name, **given: jinja2.Template((REPO / name).read_text()).render(given)  # noqa: E731
    series = {show: {"first_day": 1, "repeat_days": 7}}
    config = values.config_lua(Collector(retry_after_s=setting), "shows.lua", "/run", TLS)
    ready = {"before_s": setting, "declared": {"shows": [show], "collectors": {show: 2}, "copies": setting}}
    return {
        f"{CONF}/lua/collector/config.lua": render("templates/collector/lua/config.lua.j2", **config),
        f"{CONF}/shows.lua": render("templates/collector/shows.lua.j2", shows=[show], series=series, origins=[setting]),
        f"{CONF}/nginx.conf": str(setting),
        f"{TIDY}.lua": render("primetime/agents/standalone/redis/tidy.lua.j2", last_days={show: 1}) + f"-- {setting}",
        "/etc/primetime/ready/config.json": json.dumps(ready, indent=1, sort_keys=True) + "\n",
        **{POLLS: show, SHOWS: show, SECRET: secret},
    }


@pytest.mark.parametrize(("set_s", "secret"), [(SAVED_S + 1, "present"), (SAVED_S - 1, "earlier")])
def test_settings_go_back_without_the_shows_or_a_rotated_secret(tmp_path, set_s, secret):
    def write(files):
        for name, text in files.items():
            (path := tmp_path / name.lstrip("/")).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            os.utime(path, (SAVED_S, SAVED_S))

    tar, record = tmp_path / "before.tar", tmp_path / "roles.json"
    write(files_of("quiz", 1, "earlier"))
    with tarfile.open(tar, "w") as saved:
        saved.add(tmp_path / "etc", "etc")
    write(files_of("final", 2, "present"))
    record.write_text(Record(secrets=(SECRET,)).text())
    saved_files.update(str(tmp_path), str(tar), str(record), set_s)
    with tarfile.open(tar) as saved:
        restored = {f"/{file.name}": saved.extractfile(file).read().decode() for file in saved if file.isfile()}
    assert restored == files_of("final", 1, secret) and not tar.stat().st_mode & 0o077
