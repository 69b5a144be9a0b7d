"""The secrets that `secret rotate` replaces, and those that it leaves."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from primetime.converge.engine.recording import Recording
from primetime.core.errors import UsageError
from primetime.topology import load
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets
from primetime.workflows.credentials.secrets import list_secrets, rotate, set_secret
from primetime.workflows.data.kept_outside import list_kept

pytestmark = pytest.mark.usefixtures("no_local_hosts")

TOPOLOGY = """\
name: small
provider: nspawn
image: bookworm
partial: true
shows: [quiz]
groups: {all-in-one: {roles: [redis, collector], count: 1, memory_mb: 256}}
settings: {collector_tokens: required, collector_certificate: given}
"""
HELD_BY_OTHERS = {"collector_token_key", "collector_token_key_2"}


@pytest.fixture
def topology(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    (tmp_path / "small.yml").write_text(TOPOLOGY)
    topology = load(str(tmp_path / "small.yml"))
    secrets.make_missing(topology)
    secrets.store(topology).set({"collector_certificate": "of a person"})
    return topology


def stored(topology):
    store = secrets.store(topology)
    return {(name, store.get(name).text) for name in store.entries()}


def replaced_since(before, topology):
    return {name for name, _ in before - stored(topology)}


def test_a_name_replaces_only_that_secret(topology):
    before = stored(topology)
    assert rotate(topology, ["redis_shipper", "redis_shipper"]).rotated == ["redis_shipper"]
    assert replaced_since(before, topology) == {"redis_shipper"}


@pytest.mark.parametrize("names", [[], ["redis_shipper"], ["collector_token_key"]])
def test_all_includes_a_secret_that_others_hold_only_if_it_is_named(topology, names):
    before = stored(topology)
    rotation = rotate(topology, names, every=True)
    kept = {"collector_certificate", *HELD_BY_OTHERS} - set(names)
    assert replaced_since(before, topology) == set(rotation.rotated) == dict(before).keys() - kept
    assert rotation.not_rotated.keys() == kept


@pytest.mark.parametrize("text", ["issued-by-a-vendor", "x" * 43], ids=["any value", "like a generated one"])
def test_all_spares_a_value_that_a_person_has_set_until_it_is_named(topology, text):
    set_secret(topology, "redis_shipper", text)
    assert rotate(topology, every=True).not_rotated["redis_shipper"] == "a person has set it"
    assert secrets.store(topology).get("redis_shipper").text == text
    assert "redis_shipper" in [kept.what for kept in list_kept(topology)]
    assert all(secret.owner for secret in list_secrets(topology))
    rotate(topology, ["redis_shipper"])
    assert "redis_shipper" in rotate(topology, every=True).rotated


def test_a_secret_that_cannot_be_generated_stops_the_whole_rotation(topology):
    before = stored(topology)
    with pytest.raises(UsageError, match="collector_certificate cannot be generated"):
        rotate(topology, ["redis_shipper", "collector_certificate"])
    assert stored(topology) == before


def is_stored(topology, text):
    return any(text in value for _, value in stored(topology))


def converge(topology, failed=(), down=()):
    failures = [SimpleNamespace(host=name) for name in failed]
    Recording(topology, ()).end(SimpleNamespace(failures=failures, not_tried=(), down=down))


def test_a_rotation_leaves_no_value_that_no_login_needs(topology):
    first = secrets.value(topology, "redis_shipper").text
    set_secret(topology, "redis_shipper", "the second")
    rotate(topology, ["redis_shipper"])
    assert not is_stored(topology, first) and not is_stored(topology, "the second")


def test_a_rotated_password_stays_until_its_server_has_the_new_one(topology):
    old = secrets.value(topology, "redis_controller").text
    rotate(topology, ["redis_controller"])
    rotate(topology, ["redis_controller"])
    converge(topology, failed=["all-in-one-1"])
    converge(topology, down=["all-in-one-1"])
    assert old in earlier.values(topology, "redis_controller")
    converge(topology)
    assert earlier.values(topology, "redis_controller") == [] and not is_stored(topology, old)


@pytest.mark.parametrize("name", ["collector_token_key", "redis_controller"])
def test_a_value_that_a_person_has_replaced_stays_for_a_day(topology, name, monkeypatch):
    for text in ("the first", "the second", "the third"):
        set_secret(topology, name, text)
    converge(topology)
    assert earlier.values(topology, name) == ["the second"]
    monkeypatch.setattr(earlier, "UNDO_WITHIN", timedelta(0))
    converge(topology)
    assert not is_stored(topology, "the second")
