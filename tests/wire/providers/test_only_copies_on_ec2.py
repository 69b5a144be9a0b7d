"""`down` on EC2 keeps the secrets that a person has set and the objects of the app, until they have a copy."""

from functools import partial

import pytest

from primetime.inventory.only_copies import OnlyCopyAtRisk
from primetime.providers.base import DownOptions, UpOptions
from primetime.providers.ec2 import kinds, losses, up_down
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import load
from primetime.workflows.credentials import secrets
from primetime.workflows.data import kept_outside
from primetime.workflows.lifecycle.down import down
from primetime.workflows.lifecycle.up import up

TOPOLOGY = """\
name: evening
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.40.0.0/20
image: trixie
controllers: [203.0.113.7/32]
partial: true
groups:
  cache: {roles: [redis], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}
"""


@pytest.mark.usefixtures("moto", "small_bundle")
def test_a_given_secret_stops_down_until_it_is_kept(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    (tmp_path / "evening.yml").write_text(TOPOLOGY)
    topology = load(str(tmp_path / "evening.yml"))
    up(topology, UpOptions(yes=True, wait=False))
    name = secrets.list_secrets(topology)[0].name
    secrets.set_secret(topology, name, "correct-horse-battery")
    with pytest.raises(OnlyCopyAtRisk, match=f"only copy of the secret {name}: add --purge"):
        down(topology, DownOptions(yes=True))
    assert f"secrets/{name}" in kept_outside.write(topology, tmp_path / "kept")
    assert down(topology, DownOptions(yes=True)).left == []

    services = up_down.services(topology)
    bucket = services.storage.create_container("evening-uploads")
    found = {("app-bucket", "uploads"): ExistingResource("app-bucket", "uploads", bucket.name)}
    assert losses.list_only_copies(services, topology, found) == []
    (tmp_path / "photo").write_text("1")
    services.storage.upload_object(str(tmp_path / "photo"), bucket, "photo")
    [copy] = losses.list_only_copies(services, topology, found)
    assert copy.what == "the objects in the bucket evening-uploads"


@pytest.mark.usefixtures("moto", "small_bundle")
def test_messages_in_queues_and_an_archive_in_the_cluster_s_bucket_are_only_copies(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    (tmp_path / "evening.yml").write_text(TOPOLOGY)
    topology = load(str(tmp_path / "evening.yml"))
    up(topology, UpOptions(yes=True, wait=False))
    services = up_down.services(topology)
    urls = [services.queues.create_queue(name, 60, {}) for name in ("evening-jobs", "evening-jobs-dead")]
    found = find(services, topology.name) | {("queue", "jobs"): ExistingResource("queue", "jobs", urls[0])}
    assert losses.list_only_copies(services, topology, found) == []

    for url, delay_s in ((urls[0], 0), (urls[0], 0), (urls[0], 600), (urls[1], 0)):
        services.queues.connection.invoke("SendMessage", QueueUrl=url, MessageBody="1", DelaySeconds=delay_s)
    assert services.queues.connection.invoke("ReceiveMessage", QueueUrl=urls[0])["Messages"]
    services.keep(topology.name, "archive/quiz/events.gz", tmp_path / "evening.yml")
    assert [copy.what for copy in losses.list_only_copies(services, topology, found)] == [
        f"s3://{found['bucket', 'evening'].id}/archive",
        "3 messages in the queue evening-jobs",
        "1 message in the queue evening-jobs-dead",
    ]


@pytest.mark.usefixtures("moto", "small_bundle")
def test_a_replaced_secret_is_in_no_version_of_any_parameter(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    (tmp_path / "evening.yml").write_text(TOPOLOGY)
    topology = load(str(tmp_path / "evening.yml"))
    up(topology, UpOptions(yes=True, wait=False))
    driver = up_down.services(topology).parameters

    def list_versions():
        names = [each.name for each in driver.list_parameters("/primetime/evening/") if "redis_shipper" in each.name]
        pages = [history(Name=name, WithDecryption=True) for name in names]
        return {version["Value"] for page in pages for version in page["Parameters"]}

    history = partial(driver.connection.invoke, "GetParameterHistory")
    [first] = list_versions()
    secrets.set_secret(topology, "redis_shipper", "the second")
    assert list_versions() == {"the second", f'["{first}"]'}
    monkeypatch.setattr(secrets.kept_outside, "read_secrets", lambda _: {"redis_shipper": "a kept one\n"})
    secrets.set_kept(topology, tmp_path)
    assert list_versions() == {"a kept one", '["the second"]'}
    secrets.rotate(topology, ["redis_shipper"])
    [third] = list_versions()
    assert third not in (first, "the second", "a kept one")


def test_a_kind_of_resource_is_protected_until_it_is_listed_as_replaceable(monkeypatch):
    assert {kind.name for kind in kinds.in_deletion_order()} == {*losses.REPLACEABLE, *losses._CONTENTS}
    monkeypatch.setattr(losses, "REPLACEABLE", ())
    monkeypatch.setattr(losses.kept_secrets, "list_only_copies", lambda _: [])
    [copy] = losses.list_only_copies(None, None, {("image", "a"): ExistingResource("image", "a", "ami-1")})
    assert copy.what == "whatever is in the image a"
