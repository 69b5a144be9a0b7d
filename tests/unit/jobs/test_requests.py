"""The hosts that run jobs, and the values that may travel."""

import pickle
import socket
import subprocess
import sys
from dataclasses import replace
from importlib import import_module
from types import SimpleNamespace
from typing import get_type_hints

import msgspec
import pytest
import yaml

from primetime import artifacts
from primetime.core.paths import PACKAGE
from primetime.core.processes import job_calls
from primetime.data.archive.places import BucketAccess, open_destination
from primetime.drivers.aws.errors import PermissionMissing, Refusal
from primetime.inventory.model import HostAccess, Inventory
from primetime.jobs import arguments, channel, host_inventory, host_process, marker, messages
from primetime.jobs.host_inventory import HostInventory, UnfitHost
from primetime.topology import load, parse
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.bucket_server import HOME, NAME, bucket_server

MODULES = [
    f"primetime.workflows.{name}"
    for name in (
        *("data.archive", "data.backup", "data.delete_shows", "data.forget", "data.ledger", "data.restore"),
        *("data.warehouse", "shows.show_report", "guards.unsaved_tables"),
    )
] + ["primetime.shows.polls.count.count_jobs", "primetime.shows.ready.services"]


def hosts_of(topology):
    return [node.name for node in topology.in_group("hbase_jobs")]


def test_only_a_distant_cluster_gets_the_programs_of_jobs():
    production = load("production")
    assert hosts_of(production) == ["master-1", "master-2"]
    declared = yaml.safe_load(production.text) | {"settings": {"hbase_jobs_run_on": "controller"}}
    assert hosts_of(parse(yaml.safe_dump(declared), "p.yml")) == []
    assert set(load("demo").all_groups()).isdisjoint(artifacts.KINDS["jobs"][0])


def test_the_bundle_has_all_code_that_jobs_import(tmp_path):
    (tmp_path / "primetime").mkdir()
    for name in artifacts.JOBS.code:
        (tmp_path / "primetime" / name).parent.mkdir(exist_ok=True)
        (tmp_path / "primetime" / name).symlink_to(PACKAGE / name)
    script = f"import sys; sys.modules['roles'] = None; import primetime.jobs.host_process, {', '.join(MODULES)}"
    subprocess.run([sys.executable, "-B", "-c", script], cwd=tmp_path, check=True)


def test_all_that_a_host_sends_has_a_type_that_can_be_decoded():
    list(map(import_module, MODULES))
    types = [get_type_hints(function)["return"] for function in marker.FUNCTIONS]
    for function in job_calls.CONTROLLER_FUNCTIONS.values():
        types += [kind for name, kind in get_type_hints(function).items() if name not in ("return", *messages.SUPPLIED)]
    custom = set()
    msgspec.json.schema_components(types, schema_hook=lambda kind: custom.add(kind.__name__) or {"type": "object"})
    assert custom == {"Counter"}


def test_the_operator_s_credentials_stay_and_a_host_must_use_the_same_server(monkeypatch):
    with bucket_server() as server:
        for name, text in (("ENDPOINT_URL", server.url), ("ACCESS_KEY_ID", "own"), ("SECRET_ACCESS_KEY", "private")):
            monkeypatch.setenv(f"AWS_{name}", text)
        bucket = open_destination(f"s3://{NAME}/shows", HOME)
        with pytest.raises(UnfitHost, match=f"no credentials for s3://{NAME}/shows"):
            arguments.pack(bucket, load("demo"))
        packed = arguments.pack(bucket, load("production"))
        assert b"private" not in packed
        server.key_id = "another"
        with pytest.raises(UnfitHost, match="it cannot use"):
            pickle.loads(packed)
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"{server.url.rpartition(':')[0]}:1")
        with pytest.raises(UnfitHost, match="its S3 server is not"):
            pickle.loads(packed)


def test_hosts_try_only_the_scheduled_place_in_the_cluster_s_own_bucket():
    topology, name = load("production"), ec2_names.bucket("production", HOME, SimpleNamespace(number="123456789012"))
    bucket = SimpleNamespace(name=name, address=f"s3://{name}/backup", access=BucketAccess())
    with pytest.raises(UnfitHost, match="no credentials"):
        arguments._access_of_hosts(bucket, topology)
    scheduled = replace(topology, settings={"backup_to": bucket.address})
    assert arguments._access_of_hosts(bucket, scheduled) is bucket.access


def test_a_refusal_of_the_host_s_role_does_not_blame_the_operator_s_policy():
    refusal = Refusal(action="s3:PutObject", status=403, code="AccessDenied", message="Access Denied")
    reason = host_process._outcome_of(PermissionMissing(refusal)).reason
    assert reason == "the host's credentials lack the permission s3:PutObject for the bucket"


def test_a_firewall_before_redis_is_not_taken_for_an_outage(monkeypatch):
    topology = load("production")
    located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
    inventory = pickle.loads(
        arguments.pack(HostInventory.from_inventory(Inventory(topology, located, "", ())), topology)
    )
    monkeypatch.setattr(host_inventory, "_is_silent", lambda _: True)
    with pytest.raises(UnfitHost, match="does not reach redis"):
        inventory.require_open_ports(["redis"])
    replace(inventory, down={"redis-1": "is stopped", "redis-2": "is stopped"}).require_open_ports(["redis"])


def test_a_silent_peer_counts_as_lost(monkeypatch):
    for name in ("BEAT_S", "SILENCE_S"):
        monkeypatch.setattr(channel, name, 0.01)
    near, far = socket.socketpair()
    with near, far:
        far.sendall(bytes(4))
        assert channel.Channel(near.recv, near.sendall).receive() is None
