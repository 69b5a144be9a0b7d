"""How units.py reads systemd and /proc, and when a start is decided. test_judge.py has the verdicts on real states."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.health import units
from tests.support.unit_states import answer_with, verdict

RUNNING = "ActiveState=active SubState=running MainPID=7"
WAITING = "ActiveState=activating SubState=auto-restart Result=exit-code"
ENDED = "ActiveState=inactive UnitFileState=enabled"


@pytest.mark.parametrize(
    ("shown", "state", "is_due", "has_failed"),
    [
        (f"{RUNNING} NRestarts=1 ExecMainStartTimestampMonotonic=999000000", "up", False, False),
        (f"{RUNNING} NRestarts=2 ExecMainStartTimestampMonotonic=995000001", "crashing", False, True),
        (f"{RUNNING} NRestarts=2 ExecMainStartTimestampMonotonic=995000000", "up", False, False),
        (f"{WAITING} RestartUSec=1min", "crashing", False, True),
        (f"{WAITING} SubState=failed-before-auto-restart", "crashing", False, True),
        ("ActiveState=failed", "down", True, True),
        (f"{ENDED} Type=oneshot RemainAfterExit=yes", "down", True, False),
        (f"{ENDED} ConditionResult=no ConditionTimestampMonotonic=0", "down", True, False),
        (f"{ENDED} ConditionResult=no ConditionTimestampMonotonic=5", "down", False, False),
        (f"{ENDED} ConditionResult=yes ConditionTimestampMonotonic=5", "down", True, False),
    ],
)
def test_each_property_counts_in_a_verdict(shown, state, is_due, has_failed):
    unit = verdict("it", shown)
    assert (unit.state, unit.is_due, unit.has_failed) == (state, is_due, has_failed)


@pytest.mark.parametrize(("started", "age_s"), [("", 1000), ("997500000", 2.5)])
def test_the_age_is_that_of_the_main_process(started, age_s):
    assert verdict("it", f"{RUNNING} ExecMainStartTimestampMonotonic={started}").age_s == age_s


@pytest.mark.parametrize(
    ("states", "options", "polls"),
    [
        pytest.param([RUNNING], {}, 3, id="idle three times"),
        pytest.param([RUNNING, RUNNING, f"{RUNNING} MainPID=busy", RUNNING], {}, 6, id="three times in a row"),
        pytest.param([f"{RUNNING} MainPID=busy"], {}, 41, id="computing for 20 s"),
        pytest.param([f"{RUNNING} MainPID=busy Type=notify"], {}, 3, id="ready by its own word, and 1 s old"),
        pytest.param([f"{RUNNING} MainPID=busy ExecStartPost=probe"], {}, 3, id="ready by its probe"),
        pytest.param([f"{RUNNING} NRestarts=1"], {}, 11, id="5 s old after a crash"),
        pytest.param([f"{RUNNING} MainPID=0"], {}, 1, id="no process"),
        pytest.param(["ActiveState=failed MainPID=7"], {}, 1, id="down"),
        pytest.param([WAITING], {}, 7, id="crashing for 3 s"),
        pytest.param([WAITING], {"crashing_s": 1}, 3, id="crashing for a given time"),
        pytest.param([f"{RUNNING} NRestarts=2 InvocationID=a"], {"crashing_s": 0}, 13, id="earlier crashes"),
        pytest.param(
            [f"{RUNNING} NRestarts=2 InvocationID={each}" for each in "aab"], {"crashing_s": 0}, 3, id="a further crash"
        ),
        pytest.param(["ActiveState=activating"], {"within_s": 2}, 5, id="the limit"),
    ],
)
def test_a_start_is_decided_neither_early_nor_late(monkeypatch, states, options, polls):
    """`states` has the answer to each poll, and the last one stays. The clock moves by 0.5 s between them."""
    slept = []
    started = "ExecMainStartTimestampMonotonic=1000000000"
    answer_with(monkeypatch, lambda _: f"{started} {states[min(len(slept), len(states) - 1)]}")
    monkeypatch.setattr(units, "time", SimpleNamespace(monotonic=lambda: 1000 + len(slept) / 2, sleep=slept.append))
    monkeypatch.setattr(units, "is_computing", lambda pid: pid == "busy")
    assert [unit.name for unit in units.settle(["it"], **options)] == ["it"]
    assert len(slept) + 1 == polls


@pytest.fixture
def process(tmp_path, monkeypatch):
    """Adds a process of shop.service to a stand-in for /proc. Its name has the end of a name in it."""

    def add(state, *threads):
        for folder, letter in {"7": state, **{f"7/task/{n}": each for n, each in enumerate(threads)}}.items():
            (tmp_path / folder).mkdir(parents=True)
            (tmp_path / folder / "stat").write_text(f"7 (a) R (b) {letter} 1 7")
        (tmp_path / "7/cgroup").write_text("0::/system.slice/shop.service\n")

    (tmp_path / "6").mkdir()  # it has just ended
    monkeypatch.setattr(units, "Path", lambda _, *parts: Path(tmp_path, *parts))
    return add


@pytest.mark.parametrize(
    ("letter", "name", "shown", "state"),
    [
        ("T", "shop", "active", "hung"),
        ("T", "shop.service", "active", "hung"),
        ("S", "shop", "active", "up"),
        ("T", "hop", "active", "up"),
        ("T", "shop", "failed", "down"),
    ],
)
def test_a_service_with_a_suspended_process_is_hung(process, monkeypatch, letter, name, shown, state):
    process(letter)
    monkeypatch.setattr(units, "run", lambda *_: f"ActiveState={shown}")
    [unit] = units.read([name])
    assert (unit.state, unit.has_failed) == (state, state != "up")


def test_each_of_several_suspended_services_is_hung(process, tmp_path, monkeypatch):
    process("T")
    (tmp_path / "6/stat").write_text("6 (mail) T 1 6")
    (tmp_path / "6/cgroup").write_text("0::/system.slice/mail.service\n")
    monkeypatch.setattr(units, "run", lambda *_: "ActiveState=active\n\nActiveState=active")
    assert [unit.state for unit in units.read(["shop", "mail"])] == ["hung", "hung"]


@pytest.mark.parametrize(("threads", "is_computing"), [("SS", False), ("SR", True), ("DS", True), ("", False)])
def test_a_process_computes_while_any_thread_runs_or_waits_for_a_disk(process, threads, is_computing):
    process("S", *threads)
    assert units.is_computing("7") is is_computing


def test_a_failed_job_is_not_due_also_while_its_timer_is_stopped(monkeypatch):
    answer_with(monkeypatch, {"it": "ActiveState=failed TriggeredBy=it.timer", "it.timer": "ActiveState=inactive"}.get)
    assert not units.read(["it"])[0].is_due


@pytest.mark.parametrize("name", ["it", "it.service"])
def test_a_unit_waits_for_its_disk_while_its_retry_runs(monkeypatch, name):
    shown = {
        name: "ActiveState=failed Requires=srv.mount",
        "srv.mount": "Where=/srv What=/dev/sdb",
        "primetime-retry@it.service": "ActiveState=activating",
    }
    answer_with(monkeypatch, shown.get)
    assert units.read([name])[0].state == "starting"


@pytest.fixture
def loaded(monkeypatch):
    shown = {
        "enabled.service": f"{RUNNING} UnitFileState=enabled FragmentPath=/lib/systemd/system/enabled.service",
        "own.service": f"{RUNNING} UnitFileState=static FragmentPath=/etc/systemd/system/own.service",
        "postgresql@15-main.service": f"{RUNNING} UnitFileState=enabled-runtime",
        "init-script.service": f"{RUNNING} UnitFileState=generated",
        "on-demand.service": f"{RUNNING} UnitFileState=static FragmentPath=/lib/systemd/system/on-demand.service",
        "getty@tty1.service": f"{RUNNING} UnitFileState=enabled",
        "ended.service": ENDED,
        "job.service": f"{ENDED} Type=oneshot",
        "gone.service": "LoadState=not-found",
    }
    answer_with(monkeypatch, shown.get)
    show = units.run
    listing = "".join(f"{name} loaded active running A service\n \n" for name in shown)
    monkeypatch.setattr(units, "run", lambda *words: listing if "list-units" in words else show(*words))
    return list(shown)


def test_daemons_are_the_running_services_that_a_role_or_person_has_installed(loaded):
    assert units.list_daemons() == [
        "enabled.service",
        "own.service",
        "postgresql@15-main.service",
        "init-script.service",
    ]


def test_a_unit_that_is_not_installed_neither_matches_nor_is_stopped(loaded):
    assert [unit.name for unit in units.read_matching("*")] == loaded[:-1]
    assert units.name_stopped(loaded) == "ended.service"


def test_a_value_may_have_equals_signs_and_other_lines_are_skipped():
    assert units.parse("a warning\nExecStart={ path=/bin/a }", ["ExecStart", "Job"]) == {
        "ExecStart": "{ path=/bin/a }",
        "Job": "",
    }


def test_systemd_is_not_asked_about_no_unit_since_it_would_describe_itself(monkeypatch):
    monkeypatch.setattr(units, "run", pytest.fail)
    assert units.read([]) == []


def test_the_output_of_a_program_is_text_whatever_its_bytes_are():
    assert units.run("printf", r"a\377") == "a\N{REPLACEMENT CHARACTER}"


def test_only_a_service_that_ran_before_is_due_without_being_enabled(monkeypatch):
    answer_with(monkeypatch, lambda _: "ActiveState=inactive")
    assert [unit.is_due for unit in units.read(["ran", "other"], ran_before=["ran"])] == [True, False]
