"""Log files through the real sender, receiver and journalctl, to the query of `logs` and to the archive."""

import base64
import json
import os
import random
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime

import boto3
import pytest

from bench.log_programs import RECEIVER, LogPrograms
from primetime.agents.standalone.logs.journal_entries import is_deleted
from primetime.agents.standalone.logs.sender import post
from primetime.data.archive import logs
from primetime.data.archive.places import Folder, open_destination
from primetime.logs import archive_job, query
from tests.support import seeds
from tests.support.waiting import stretch, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs(RECEIVER, "logrotate")]

SHOP = query.Query(datetime.fromtimestamp(0, UTC), units=("shop",), of_hosts=())
ODD = (b"", b" caf\xe9", b"\r", b" \x1b[31mred\x1b[0m", b"\0", b"\n\tat line\n\nMESSAGE=x", b"y" * 5000)


@pytest.fixture
def programs(tmp_path, monkeypatch):
    made = LogPrograms(tmp_path, {"shop": {"path": "*.log", "starts": r"^\d{4}-"}})
    monkeypatch.setattr(query, "STORE_FOLDER", str(made.store))
    return made


def write(programs, *records):
    with (programs.logs / "a.log").open("ab") as file:
        file.write(b"".join(record + b"\n" for record in records))


def log_to_journal(programs, at_s, *entries):
    start = f"__REALTIME_TIMESTAMP={at_s * 1e6:.0f}\n__MONOTONIC_TIMESTAMP={at_s:.0f}\n_BOOT_ID={'a' * 32}\n"
    text = "".join(f"{start}_HOSTNAME=web-1\nPRIORITY=6\n{entry}\n\n" for entry in entries)
    subprocess.run([RECEIVER, "-o", programs.journal / "system.journal", "-"], input=text.encode(), check=True)


def messages(lines):
    return [message(json.loads(line)) for line in lines]


def message(fields):
    if "MESSAGE_BASE64" in fields:
        return base64.b64decode(fields["MESSAGE_BASE64"])
    return fields["MESSAGE"].encode() if isinstance(fields["MESSAGE"], str) else bytes(fields["MESSAGE"])


def printed(**options):
    return messages(
        subprocess.run(["sh", "-c", replace(SHOP, **options).command()], stdout=subprocess.PIPE).stdout.splitlines()
    )


def archive(programs, **config):
    config = {"store": str(programs.store), "to": str(programs.root / "archive"), **config}
    (programs.root / "config.json").write_text(json.dumps(config))
    assert archive_job.run(programs.root, programs.root) == 0
    return messages(logs.read(Folder(programs.root / "archive")))


def send_all(programs):
    began_s = time.time()
    with programs.receiver(), programs.sender() as sender:
        wait_for(lambda: programs.is_caught_up(began_s), "the backlog is sent")
        sender.process.terminate()
        assert sender.process.wait(stretch(60)) == 0


def test_each_record_arrives_once_while_logrotate_runs_and_both_ends_are_killed(programs):
    chance, written, config = random.Random(seeds.seed), [], programs.root / "logrotate.conf"
    with ExitStack() as receiver, ExitStack() as sender:
        receiver.enter_context(programs.receiver())
        sender.enter_context(programs.sender())
        wait_for(lambda: programs.is_caught_up(0), "the sender has started")
        for step in range(24):
            records = [b"2027-%d-%d%b" % (step, n, chance.choice(ODD)) for n in range(chance.choice([1, 30, 900]))]
            written += (records := [*records, records[-1]])
            write(programs, *records)
            time.sleep(chance.random() / 2)
            stack, start = chance.choice(
                [(sender, programs.sender), (receiver, programs.receiver), (ExitStack(), ExitStack)]
            )
            stack.close()
            if method := chance.choice(["", "create", "copytruncate", "create\ndelaycompress"]):
                # Plain and packed files are numbered apart, so each rotation gets a name of its own.
                config.write_text(
                    f"{programs.logs}/a.log {{\nrotate 99\ncompress\ndateext\ndateformat -{step}\n{method}\n}}\n"
                )
                config.chmod(0o600)
                subprocess.run(["/usr/sbin/logrotate", "-f", "-s", programs.root / "rotated", config], check=True)
            stack.enter_context(start())
            if step % 8 == 7:
                archive(programs)
    send_all(programs)
    assert sorted(printed()) == sorted(archive(programs)) == sorted(written)


def test_a_repeated_request_is_read_once_and_equal_lines_twice(programs):
    log_to_journal(programs, time.time(), *["_SYSTEMD_UNIT=shop.service\nMESSAGE=same"] * 2)
    send_all(programs)
    write(programs, b"2027-same", b"2027-same")
    with programs.sender():  # the store is away
        unconfirmed = wait_for(lambda: b"MESSAGE" in (saved := (programs.root / "files").read_bytes()) and saved)
    with programs.receiver():
        post(f"http://127.0.0.1:{programs.port}/upload", unconfirmed.partition(b"\n")[2])  # its answer is lost
    (programs.root / "cursor").unlink()
    send_all(programs)
    assert printed() == archive(programs) == [b"same", b"same", b"2027-same", b"2027-same"]


def test_a_period_has_the_journal_s_lines_that_arrived_after_newer_records(programs):
    began_s = time.time()
    write(programs, b"2027-file")
    send_all(programs)
    log_to_journal(programs, began_s - 1, *["_SYSTEMD_UNIT=shop.service\nMESSAGE=late"] * 9)
    send_all(programs)
    began = datetime.fromtimestamp(began_s, UTC)
    assert (printed(since=began), printed(until=began)) == ([b"2027-file"], [b"late"] * 9)


def test_lines_that_the_journal_or_the_store_dropped_are_exported(programs):
    swept = "_SYSTEMD_UNIT=primetime-logs-store.service\nMESSAGE=gap: lines were deleted before they were archived"
    log_to_journal(
        programs, time.time(), "_TRANSPORT=driver\nMESSAGE=Suppressed 8750 messages from shop.service", swept
    )
    send_all(programs)
    assert printed(severity="warning") == [b"gap: the journal dropped 8750 lines above base_journal_burst"]
    assert (programs.run / "losses.prom").read_text().count("primetime_logs_lost_timestamp_seconds") == 2


def test_only_a_line_that_the_journal_lacks_counts_as_deleted(programs, monkeypatch):
    log_to_journal(programs, time.time(), "MESSAGE=one")
    send_all(programs)
    monkeypatch.setenv("PATH", str(programs.root / "program"), prepend=os.pathsep)
    assert not is_deleted(cursor := (programs.root / "cursor").read_bytes())
    (programs.journal / "system.journal").unlink()
    log_to_journal(programs, time.time() + 1, "MESSAGE=two")
    assert is_deleted(cursor)


def test_following_prints_new_records_and_a_stopping_sender_sends_its_last_ones(programs):
    command = replace(SHOP, follow=True, pattern="order").command()
    with (
        programs.receiver(),
        programs.sender() as sender,
        subprocess.Popen(["sh", "-c", command], stdout=subprocess.PIPE) as following,
    ):
        for number in range(3):
            write(programs, b"2027-order %d" % number, b"2027-other")
            if number == 2:
                sender.process.terminate()
            assert messages([following.stdout.readline()]) == [b"2027-order %d" % number]
            if number == 1:  # as the sweep does
                (programs.store / "remote-127.0.0.1.journal").rename(programs.store / "remote-127.0.0.1@day-1.journal")
        assert sender.process.wait(stretch(60)) == 0
    assert len(printed()) == 6


def test_another_place_gets_all_lines(programs, moto):
    write(programs, b"2027-one")
    send_all(programs)
    archive(programs)
    boto3.client("s3", region_name="us-east-1", endpoint_url=moto.url).create_bucket(Bucket="evenings")
    keys = "".join(f"{name.lower()} = {os.environ[name]}\n" for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))
    (programs.root / "keys").write_text(f"[default]\n{keys}")
    archive(programs, to="s3://evenings/tv", aws_keys="keys")
    assert messages(logs.read(open_destination("s3://evenings/tv", "us-east-1"))) == [b"2027-one"]
