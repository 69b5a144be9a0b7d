"""Commands and the scheduled job reach the bucket of backups by the topology and its secrets, in any shell."""

import os

import msgspec
import pytest

from primetime.converge import aws_keys
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.data.backup import scheduled
from primetime.inventory import backup_places
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from primetime.workflows.data import backup, backup_key
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.backups import KEY, SHOWS, Store

PLACE, KEYS = f"s3://{NAME}/shows", "tv-backups:p%ss_w-rd#1"
KMS_KEY = f"arn:aws:kms:{HOME}:123456789012:key/1234abcd"


@pytest.fixture
def s3(tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name in ("PRIMETIME_HOME", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / name))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with bucket_server() as server, bucket_server() as of_the_shell:
        monkeypatch.setenv("AWS_ENDPOINT_URL", of_the_shell.url)
        server.key_id = "tv-backups"
        yield server
        assert of_the_shell.seen == []


def declare(keys, **more):
    declared = {"to": PLACE, "every": "1d", **more}
    topology = parse(f"{(REPO / 'inventories' / 'demo.yml').read_text()}backup: {declared}\n", "t.yml")
    if keys:
        secrets.store(topology).set({"backup_aws_keys": keys})
    return topology


def log_in(monkeypatch, key_id):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", key_id)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "personal")


@pytest.mark.parametrize("own_key", ["", "of-another-account"])
def test_commands_use_the_declared_endpoint_and_the_secret(s3, monkeypatch, own_key):
    if own_key:
        log_in(monkeypatch, own_key)
    topology = declare(KEYS, endpoint=s3.url)
    file, _ = backup_key.set_key(topology, PLACE)
    file.unlink()  # a colleague has only the secrets
    assert backup.list_backups(topology, PLACE) == {}
    assert s3.seen


@pytest.mark.parametrize(("keys", "cause"), [("", "is not set"), ("revoked:long-ago", "refuses the secret")])
def test_an_unusable_secret_is_named(s3, keys, cause):
    with pytest.raises(PrimetimeError, match=f"{cause}.* secret set backup_aws_keys"):
        backup_key.set_key(declare(keys, endpoint=s3.url), PLACE)


@pytest.mark.parametrize(("keys", "warnings"), [("", 0), ("revoked:long-ago", 1)])
def test_the_released_variables_still_work(s3, monkeypatch, keys, warnings):
    log_in(monkeypatch, s3.key_id)
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", s3.url)
    monkeypatch.setattr(notices, "send", (sent := []).append)
    backup_places.open_place(declare(keys), PLACE, "").write("a", b"events")
    assert (s3.objects, len(sent)) == ({"shows/a": b"events"}, warnings)


def test_objects_are_written_with_the_kms_key(s3):
    s3.kms_key = KMS_KEY
    with pytest.raises(PrimetimeError, match="AccessDenied"):
        backup_places.open_place(declare(KEYS, endpoint=s3.url), PLACE, "").write("a", b"events")
    backup_places.open_place(declare(KEYS, endpoint=s3.url, kms_key=KMS_KEY), PLACE, "").write("a", b"events")
    assert s3.objects == {"shows/a": b"events"}


def test_the_scheduled_job_uses_all_three(s3, tmp_path, monkeypatch):
    s3.kms_key, store = KMS_KEY, Store()
    store.ship(SHOWS[0], "anna")
    access = {"endpoint": s3.url, "kms_key": KMS_KEY, "aws_keys": "aws.credentials"}
    config = scheduled.Config("demo", PLACE, HOME, 900, 14, 14, [("store-1", 1)], {}, "", [], **access)
    (tmp_path / "config.json").write_bytes(msgspec.json.encode(config))
    (tmp_path / scheduled.KEY).write_text(KEY)
    (tmp_path / "aws.credentials").write_text(aws_keys.profile(Value("backup_aws_keys", KEYS)).text)
    monkeypatch.setattr(scheduled, "ReadingHbase", lambda *_: store)
    assert scheduled.run(tmp_path, tmp_path / "metrics.prom") == 0
    assert scheduled.SUCCESS in (tmp_path / "metrics.prom").read_text()
