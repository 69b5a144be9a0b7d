"""The certificate of a rehearsal with 200 events, which this test stores, deletes, changes, or adds as dead letters."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.machine_load import MachineLoad
from primetime.shows.rehearsal.plan import BYTES_VERSION, Burst, Plan
from primetime.shows.rehearsal.read_back import StoredEvents
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport, certify, check
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, UNANSWERED, Tally
from tests.support.hbase.memory_hbase import ReadHbase

BURST = Burst("01M7YFS0TCSDYY42QP", Plan("quiz-20261121", 200, 5, batch=10))
EVERYTHING = range(200)


def record_of(outcomes: bytes) -> Record:
    tally = Tally(outcomes, 10.0, 15.25, [40] * 5, {12: 10, 57: 9, 80: 1}, {"400 no": 1}, 3, [(15.25, 19)])
    return Record.of(BURST, tally)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The record of a run in which everything was acknowledged."""
    record_of(bytes([ACKED] * 20)).save(tmp_path / BURST.run)
    return tmp_path / BURST.run


@pytest.fixture
def hbase() -> ReadHbase:
    """An HBase in which the whole run is stored, among others' events."""
    hbase = ReadHbase()
    hbase.store_numbers(BURST, EVERYTHING)
    hbase.store_numbers(Burst("01M7YFS0TCZZZZZZZZ", BURST.plan), range(50))
    return hbase


def altered(number: int) -> bytes:
    return BURST.event(number).replace(b'"viewer-', b'"Viewer-')


def test_a_completely_stored_run_passes(folder: Path, hbase: ReadHbase) -> None:
    certificate = check(folder, hbase)
    assert certificate.passed
    assert (certificate.sent, certificate.acked, certificate.stored, certificate.missing) == (200, 200, 200, 0)


def test_one_lost_cell_is_named_and_fails(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(123))
    certificate = check(folder, hbase)
    assert not certificate.passed
    assert (certificate.stored, certificate.missing) == (199, 1)
    assert certificate.missing_ids == [json.loads(BURST.event(123))["id"]]


def test_additional_events_do_not_replace_a_lost_one(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(7))
    hbase.store(BURST.event(8).replace(BURST.run.encode(), b"01M7YFS0TCZZZZZZZZ"))
    assert check(folder, hbase).missing == 1


def test_altered_bytes_are_a_conflict_and_not_the_event(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(5))
    hbase.store(altered(5))
    certificate = check(folder, hbase)
    assert (certificate.stored, certificate.conflicts, certificate.missing) == (199, 1, 1)


def test_an_id_stored_twice_with_other_bytes_is_one_conflict_and_nothing_is_missing(
    folder: Path, hbase: ReadHbase
) -> None:
    hbase.store(altered(5))
    hbase.store(altered(5).replace(b"Viewer", b"VIEWER"))
    certificate = check(folder, hbase)
    assert (certificate.stored, certificate.conflicts, certificate.missing) == (200, 1, 0)


def test_a_dead_letter_is_not_missing_but_fails_the_run(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(0))
    hbase.bury(BURST.event(0))
    certificate = check(folder, hbase)
    assert (certificate.passed, certificate.missing) == (False, 0)
    assert (certificate.stored, certificate.dead_lettered) == (199, 1)


def test_a_dead_letter_with_other_bytes_does_not_count(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(0))
    hbase.bury(altered(0))
    certificate = check(folder, hbase)
    assert (certificate.dead_lettered, certificate.conflicts, certificate.missing) == (0, 1, 1)


def test_dead_letters_of_others_are_not_the_run_s(folder: Path, hbase: ReadHbase) -> None:
    hbase.bury(b'{"id":"01M7YFS0TCZZZZZZZZ00000001","show":"quiz-20261121","pos_ms":1}')
    hbase.bury(b"not json at all")
    assert check(folder, hbase).dead_lettered == 0


def test_what_was_not_acknowledged_may_be_stored(tmp_path: Path, hbase: ReadHbase) -> None:
    record_of(bytes([ACKED] * 17 + [REFUSED, UNANSWERED, ACKED])).save(tmp_path)
    for number in (0, *BURST.numbers(17)):
        hbase.lose(BURST.event(number))
    certificate = check(tmp_path, hbase)
    assert (certificate.acked, certificate.refused, certificate.unanswered) == (180, 10, 10)
    assert (certificate.stored, certificate.unacked_stored, certificate.missing) == (189, 10, 1)


def test_an_unanswered_update_fails_the_run(tmp_path: Path, hbase: ReadHbase) -> None:
    record_of(bytes([ACKED] * 19 + [UNANSWERED])).save(tmp_path)
    assert not check(tmp_path, hbase).passed


def test_a_refused_update_fails_the_run(tmp_path: Path, hbase: ReadHbase) -> None:
    record_of(bytes([ACKED] * 19 + [REFUSED])).save(tmp_path)
    assert check(tmp_path, hbase).text_lines()[-1].startswith("FAILED: 10 of 200 refused")


@pytest.mark.parametrize(
    ("measured", "connections", "limit"),
    [
        ({"busy_s": 48.0}, 64, "generator"),
        ({"busy_s": 48.0, "cpu_share": 0.75}, 64, "generator"),
        ({"busy_s": 48.0, "cpu_share": 0.74}, 64, "machine"),
        ({"busy_s": 0.3, "cpu_share": 0.01, "p50_ms": 40_000.0}, 64, "cluster"),
        ({"busy_s": 0.3, "p50_ms": 2500.0}, 1, "generator"),
        ({"busy_s": 0.3, "p50_ms": 40_000.0}, 64, "cluster"),
        ({"busy_s": 0.3, "resends": 900}, 1, "cluster"),
    ],
)
def test_a_slow_burst_is_never_called_passed_and_names_its_limit(tmp_path, hbase, measured, connections, limit):
    burst = replace(BURST, plan=replace(BURST.plan, connections=connections))
    record = replace(record_of(bytes([ACKED] * 20)), burst=burst, accept_seconds=51.0, resends=0)
    replace(record, **measured).save(tmp_path)
    certificate = check(tmp_path, hbase)
    last = certificate.text_lines()[-1]
    assert "passed" not in last and f"took 51 s, longer than the planned 5 s, and the {limit} was the limit" in last
    assert (certificate.to_json()["in_time"], certificate.to_json()["limit"]) == (False, limit)
    assert certificate.verdict.exit_code() == 3


@pytest.mark.parametrize(("idle", "share"), [(90, 0.4), (110, None)])
def test_the_generator_has_a_share_only_of_usable_cpus_that_were_full(tmp_path, monkeypatch, idle, share):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: {1}, raising=False)
    (stat := tmp_path / "stat").write_text("cpu0 0 0 0 0 0 0 0 0 0 0\ncpu1 500 0 0 0 0 0 0 0 0 0\n")
    load = MachineLoad(stat)
    stat.write_text(f"cpu0 0 0 0 999 0 0 0 0 0 0\ncpu1 900 0 400 {idle} 0 0 100 0 70 0\n")
    assert load.share_if_full(3.6) == share
    assert MachineLoad(tmp_path / "none").share_if_full(3.6) is None


def test_a_burst_in_time_is_proved(tmp_path, hbase):
    replace(record_of(bytes([ACKED] * 20)), accept_seconds=4.9, busy_s=4.8).save(tmp_path)
    certificate = check(tmp_path, hbase)
    assert (certificate.verdict.is_proved, certificate.in_time, certificate.limit) == (True, True, None)
    assert certificate.text_lines()[-1] == "passed: all 200 acknowledged updates are stored"


def test_twenty_of_many_missing_are_named(folder: Path) -> None:
    certificate = check(folder, ReadHbase())
    assert certificate.missing == 200
    assert certificate.missing_ids == [json.loads(BURST.event(number))["id"] for number in range(20)]


def test_a_check_keeps_the_times_and_duplicates_of_the_run(tmp_path: Path, hbase: ReadHbase) -> None:
    replace(record_of(bytes([ACKED] * 20)), stored_seconds=6.5, duplicates=4).save(tmp_path)
    hbase.lose(BURST.event(1))
    certificate = check(tmp_path, hbase)
    assert (certificate.accept_seconds, certificate.stored_seconds, certificate.duplicates) == (5.25, 6.5, 4)
    assert (certificate.p50_ms, certificate.p99_ms, certificate.per_second) == (1.2, 8.0, [40] * 5)


def test_the_json_has_the_fields_of_the_contract(folder: Path, hbase: ReadHbase) -> None:
    contract = (
        "run batch connections sent acked refused unanswered stored unacked_stored duplicates conflicts dead_lettered "
        "missing accept_seconds stored_seconds p50_ms p99_ms per_second missing_ids show started https "
        "unopened planned_seconds in_time limit faults verdict"
    )
    assert set(check(folder, hbase).to_json()) == {*contract.split(), "viewer_tokens"}


def unanswered(burst: Burst) -> RehearsalReport:
    tally = Tally(bytes([UNANSWERED] * 20), None, None, [], {}, {}, 0, [])
    return certify(Record.of(burst, tally), StoredEvents(burst))


def test_a_run_says_when_it_started() -> None:
    assert unanswered(Burst(new_run(1_763_670_400_000), BURST.plan)).started == "2025-11-20T20:26:40.000+00:00"


def test_a_run_without_any_answer_has_no_times() -> None:
    certificate = unanswered(BURST)
    assert (certificate.accept_seconds, certificate.p50_ms) == (None, None)
    assert certificate.text_lines()[-1] == "FAILED: no update was acknowledged, 200 not answered"


def test_missing_ids_are_listed(folder: Path, hbase: ReadHbase) -> None:
    hbase.lose(BURST.event(123))
    text = "\n".join(check(folder, hbase).text_lines())
    assert json.loads(BURST.event(123))["id"] in text
    assert "FAILED: 1 acknowledged but missing" in text


def test_a_saved_certificate_is_its_json(folder: Path, hbase: ReadHbase) -> None:
    certificate = check(folder, hbase)
    certificate.save(folder / "certificate.json")
    assert json.loads((folder / "certificate.json").read_text()) == certificate.to_json()


def test_an_unknown_run_is_a_sentence(tmp_path: Path, hbase: ReadHbase) -> None:
    with pytest.raises(PrimetimeError, match="no run"):
        check(tmp_path / "01M7YFS0TCSDYY42QQ", hbase)


def test_a_run_of_another_format_version_is_refused(folder: Path, hbase: ReadHbase) -> None:
    fields = json.loads((folder / "run.json").read_text())
    (folder / "run.json").write_text(json.dumps(fields | {"bytes_version": BYTES_VERSION + 1}))
    with pytest.raises(PrimetimeError, match="an incompatible version"):
        check(folder, hbase)


def test_a_run_without_acknowledged_events_fails() -> None:
    assert not certify(record_of(bytes([REFUSED] * 20)), StoredEvents(BURST)).passed
