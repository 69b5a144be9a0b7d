"""The trial of a service's new files, in this process. test_put_back.py runs it through real operations."""

import os
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.converge.put_back import baseline, kept_files, on_host, outcome
from primetime.health import units
from tests.support.unit_states import answer_with

START = "systemctl start shop.service"
RESTART = "systemctl restart shop.service"
RUNS_AGAIN = f"{on_host.PUT_BACK}, and it runs on them. The change is still pending."
NEW_VERSION = "is a new version of the program"


class Service:
    """It refuses a `conf` with "broken". `shown` has further properties, and `age_s` is that of its process."""

    def __init__(self, folder, monkeypatch):
        self.conf = folder / "conf"
        self.conf.write_text("good")
        self.shown = ""
        self.age_s = 3600
        self.after_refusal = ""
        self.calls = []
        monkeypatch.setattr(os, "fsync", lambda _: None)  # tests/wire/durability has the power cuts
        monkeypatch.setattr(kept_files, "FOLDER", str(folder / "kept"))
        for name in ("LOCK", "AWAITS_LOGIN"):
            monkeypatch.setattr(on_host, name, str(folder / name))
        monkeypatch.setattr(baseline, "NOTE", str(folder / "trial-{}.json"))
        answer_with(monkeypatch, self._show)
        monkeypatch.setattr(outcome, "run", lambda words: self.calls.append(" ".join(words)))
        monkeypatch.setattr(outcome, "start", lambda _, command: self._load(command))
        monkeypatch.setattr(outcome, "Reload", lambda *_: SimpleNamespace(attempt=lambda: self._load("reload")))

    def _show(self, name):
        assert name == "shop.service"
        started = f"ExecMainStartTimestampMonotonic={(time.monotonic() - self.age_s) * 1e6:.0f}"
        return f"ActiveState=active InvocationID=first {started} {self.shown}".strip()

    def _load(self, command):
        self.calls.append(command)
        if "broken" not in self.conf.read_text():
            return []
        self.shown += f" {self.after_refusal}"
        return ["reading", "at line 1", f"cannot use {self.conf.read_text()}"]

    def write(self, text, path=None, risk="", secrets=None):
        path = path or self.conf
        on_host.save("shop", [str(path)], risk, secrets or {})
        path.write_text(text)

    def fail_to_start(self, versions=(), **options):
        with pytest.raises(SystemExit) as failure:
            on_host.start("shop", START, versions, **options)
        return failure.value.code

    def reload(self):
        on_host.reload("shop", "reload", [], [str(self.conf)], "", "")

    def kept(self):
        return [Path(key).name for key in kept_files.KeptFiles("shop").entries]


@pytest.fixture
def service(tmp_path, monkeypatch):
    return Service(tmp_path, monkeypatch)


def test_files_that_work_stay_and_leave_no_copy(service):
    service.write("better")
    on_host.start("shop", START, [])
    assert (service.conf.read_text(), service.calls, service.kept()) == ("better", [START], [])


@pytest.mark.parametrize(("folder", "reloads"), [("shop", []), ("systemd", ["systemctl daemon-reload"])])
def test_after_a_failed_start_it_is_restarted_on_its_earlier_files(service, tmp_path, folder, reloads):
    (tmp_path / folder).mkdir()
    service.write("broken")
    service.write("new", new := tmp_path / folder / "new")
    lines = service.fail_to_start().splitlines()
    assert lines[0] == f"shop does not start after the change of {service.conf}, {new}:"
    assert lines[-2:] == ["  cannot use broken", RUNS_AGAIN]
    assert (service.conf.read_text(), new.exists(), service.kept()) == ("good", False, [])
    assert service.calls == [START, *reloads, RESTART]


def test_the_copies_stay_if_it_fails_on_them_too(service):
    service.conf.write_text("broken by hand")
    service.write("broken")
    assert service.fail_to_start().endswith("but it fails with them too: cannot use broken by hand")
    assert service.kept() == ["conf"]


@pytest.mark.parametrize(("files", "end"), [(5, "/4:"), (7, "/4 and 2 more:")])
def test_a_failure_names_five_files(service, tmp_path, files, end):
    service.write("broken")
    for number in range(1, files):
        service.write("new", tmp_path / str(number))
    assert service.fail_to_start().splitlines()[0].endswith(end)


def test_a_service_that_did_not_run_has_no_files_to_go_back_to(service):
    service.shown = "ActiveState=failed"
    service.write("broken")
    lines = service.fail_to_start().splitlines()
    assert lines[0] == "shop does not start:" and "no earlier files" in lines[-1]


def test_files_are_kept_for_a_hung_service_and_for_one_that_a_change_has_stopped(service, tmp_path, monkeypatch):
    monkeypatch.setattr(units, "_list_suspended_groups", lambda: "0::/system.slice/shop.service\n")
    service.write("broken")
    service.shown = "ActiveState=failed"
    service.write("new", tmp_path / "new")
    assert service.kept() == ["conf", "new"]


def test_a_folder_is_not_kept_but_an_operation_with_its_name_is(service, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path.parent)
    on_host.save("shop", [str(tmp_path)], "", {})
    assert not (tmp_path / "kept").exists()
    on_host.save("shop", [str(tmp_path), tmp_path.name, str(service.conf)], "", {})
    assert list(kept_files.KeptFiles("shop").entries) == [tmp_path.name, str(service.conf)]


@pytest.mark.parametrize(
    ("earlier", "options", "because"),
    [
        ("good", {"risk": "the members are changing"}, "the members are changing"),
        ("old-password", {"secrets": {"new-password": "login"}}, "other hosts may already use the rotated login"),
        ("new-password", {"secrets": {"new-password": "login"}}, ""),
        ("", {"secrets": {"new-password": "login"}}, ""),
        ("/opt/shop-1", {}, f"/opt/shop-2 {NEW_VERSION}"),
        ("/opt/shop-2", {}, ""),
    ],
)
def test_nothing_is_put_back_at_a_risk_or_after_a_new_secret_or_version(service, earlier, options, because):
    service.conf.write_text(earlier)
    service.write("broken new-password" if options else "broken /opt/shop-2", **options)
    ending = service.fail_to_start(["/opt/other-1", "/opt/shop-2"]).splitlines()[-1]
    assert ending.startswith(f"Nothing was put back, because {because}" if because else RUNS_AGAIN)
    assert ("broken" in service.conf.read_text()) is bool(because)


def test_a_new_file_that_names_the_version_is_no_new_version(service, tmp_path):
    service.write("broken")
    service.write("/opt/shop-2", tmp_path / "new")
    assert service.fail_to_start(["/opt/shop-2"]).endswith(RUNS_AGAIN)


@pytest.mark.parametrize(
    ("shown", "mode", "is_put_back"),
    [
        ("ExecStart={ path=$ ; }", 0o755, False),
        ("ExecStart={ path=$ ; }", 0o644, True),
        ("ExecStart={ path=$.real ; }", 0o755, True),
        ("ExecStart={ path=$ ; } ProtectSystem=strict", 0o755, True),
        ("ExecStart={ path=$ ; } ProtectSystem=strict ReadWritePaths=/srv", 0o755, False),
        ("ExecStart={ path=$ ; } ProtectSystem=strict StateDirectory=shop", 0o755, False),
    ],
)
def test_a_program_is_put_back_only_if_it_cannot_have_stored_anything(service, shown, mode, is_put_back):
    service.shown = shown.replace("$", str(service.conf))
    service.conf.chmod(mode)
    service.write("broken")
    assert (RUNS_AGAIN if is_put_back else NEW_VERSION) in service.fail_to_start()


@pytest.mark.parametrize(
    ("path", "is_program"), [("/opt/primetime/a.py", True), ("/opt/primetime/a.json", False), ("/etc/a.py", False)]
)
def test_our_own_modules_are_programs_although_no_command_names_them(path, is_program):
    assert on_host._is_program(path, "") is is_program


@pytest.mark.parametrize(
    ("shown", "age_s", "text", "is_accepted"),
    [
        ("", 3600, "better", False),
        ("", 3600, "good", True),
        ("", 30, "better", True),
        ("NRestarts=0", 30, "better", True),
        ("NRestarts=1", 30, "better", False),
        ("NRestarts=1", 600, "better", True),
        ("ActiveState=failed", 30, "better", False),
    ],
)
def test_a_change_is_accepted_once_the_service_has_started_on_it(service, monkeypatch, shown, age_s, text, is_accepted):
    service.write(text)
    monkeypatch.setattr(on_host, "time", SimpleNamespace(time=lambda: time.time() + 1800))  # after the write
    service.shown, service.age_s = shown, age_s
    assert on_host.unfinished("shop") == ([] if is_accepted else [str(service.conf)])
    assert on_host.withdraw("shop", []) is not is_accepted
    assert (service.conf.read_text(), service.kept(), service.calls) == (text if is_accepted else "good", [], [])


@pytest.mark.parametrize(("login_at_s", "waited_s"), [(1, 1), (9, 2)])
def test_a_change_that_needs_a_login_is_undone_without_one(service, monkeypatch, login_at_s, waited_s):
    def sleep(_):
        slept.append(0.5)
        if sum(slept) == login_at_s:
            on_host.unfinished("other")

    slept = []
    monkeypatch.setattr(on_host, "time", SimpleNamespace(time=time.time, monotonic=lambda: sum(slept), sleep=sleep))
    on_host.start("shop", START, [], login_within_s=2)  # nothing has changed, so it does not wait
    service.write("better")
    if login_at_s == waited_s:
        on_host.start("shop", START, [], login_within_s=2)
    else:
        assert service.fail_to_start(login_within_s=2).startswith("shop admits no new login")
    assert (sum(slept), Path(on_host.AWAITS_LOGIN).exists()) == (waited_s, False)
    assert service.conf.read_text() == ("better" if login_at_s == waited_s else "good")


def test_a_service_that_does_not_start_waits_for_no_login(service):
    service.write("broken")
    assert "cannot use broken" in service.fail_to_start(login_within_s=0.01)


def test_a_reload_accepts_only_its_own_files(service):
    service.write("new", service.conf.with_suffix(".local"))
    service.write("better")
    service.reload()
    assert (service.kept(), service.calls) == (["conf.local"], ["reload"])


@pytest.mark.parametrize(
    ("after_refusal", "recovery"), [("", "reload"), ("ActiveState=failed", RESTART), ("InvocationID=second", RESTART)]
)
def test_after_a_refused_reload_it_is_restarted_only_if_its_process_has_ended(service, after_refusal, recovery):
    service.write("new", local := service.conf.with_suffix(".local"))
    service.write("broken")
    service.after_refusal = after_refusal
    with pytest.raises(SystemExit, match=RUNS_AGAIN):
        service.reload()
    assert (service.conf.read_text(), local.read_text(), service.calls) == ("good", "new", ["reload", recovery])
