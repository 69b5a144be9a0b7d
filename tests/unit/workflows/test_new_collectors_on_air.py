"""New members on EC2 read the topology and the secrets by themselves, so these changes are judged before a converge."""

import pytest

from primetime.core.guards.refusals import ShowOnAir
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.store import Store
from primetime.workflows.credentials import secrets as workflow
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides
from tests.support.guarded_cluster import ADMITTED, GuardedCluster

FIRST, SECOND = "collector_token_key", "collector_token_key_2"


@pytest.fixture
def cluster(tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster = GuardedCluster("ec2", tmp_path, monkeypatch, capsys)
    cluster.declare(on_air=True, settings={"collector_tokens": "required"})
    cluster.apply()
    store = Store(tmp_path / "secrets", Key(tmp_path / "key"))
    monkeypatch.setattr("primetime.topology.secrets.parameters.ParameterStore", lambda *_: store)
    monkeypatch.setattr(workflow, "changing", changing)
    secrets.make_missing(cluster.topology)
    return cluster


def test_only_the_generated_second_key_is_replaced_freely(cluster):
    def set_key(name, text, **overrides):
        workflow.set_secret(cluster.topology, name, text, overrides=Overrides(**overrides))

    first = secrets.value(cluster.topology, FIRST).text
    with pytest.raises(ShowOnAir, match=f"take the present {FIRST} from each new collector"):
        set_key(FIRST, "another")
    set_key(FIRST, first)
    workflow.rotate(cluster.topology, [SECOND])
    with pytest.raises(ShowOnAir):
        set_key(SECOND, "another")
    with pytest.raises(ShowOnAir):
        workflow.rotate(cluster.topology, [SECOND])
    set_key(FIRST, "another", during_show=True)
    assert secrets.value(cluster.topology, FIRST).text == "another"


def test_up_removes_no_show(cluster):
    cluster.file.write_text(cluster.file.read_text().replace("- earlier\n", ""))
    assert cluster.run(["up", "--yes"]) == "on_air" and "take the show earlier" in cluster.stderr
    assert cluster.run(["up", "--yes", "--during-show"]) == ADMITTED


POLLS = {"winner": {"choices": ["a", "b", "c"], "votes_per_viewer": 2}}
SETTINGS = {"collector_origins": ["https://vote.example.org:443"]}


@pytest.mark.parametrize(
    ("edit", "lost"),
    [
        ({"polls": {"other": {"choices": ["a", "b"]}}}, "the poll winner"),
        ({"polls": {"winner": POLLS["winner"] | {"choices": ["a", "b"]}}}, "the choice c of the poll winner"),
        ({"polls": {"winner": {"choices": ["a", "b", "c"]}}}, "vote 2 of the poll winner"),
        ({"settings": {"collector_origins": ["https://example.org"]}}, "the origin https://vote.example.org"),
        ({"settings": SETTINGS | {"collector_tokens": "marked"}}, "the counting of votes without a token"),
        ({"polls": POLLS | {"other": {"choices": ["a", "b"]}}}, ""),
        ({"settings": {"collector_origins": ["https://vote.example.org", "https://example.org"]}}, ""),
        ({"settings": {"collector_origins": ["*"]}}, ""),
    ],
)
def test_up_may_add_to_what_counts_but_takes_nothing_away(cluster, edit, lost):
    cluster.declare(on_air=True, polls=POLLS, settings=SETTINGS)
    cluster.apply()
    cluster.declare(on_air=True, **{"polls": POLLS, "settings": SETTINGS} | edit)
    assert cluster.run(["up", "--yes"]) == ("on_air" if lost else ADMITTED)
    assert not lost or f"take {lost} from each new collector" in cluster.stderr
    assert cluster.run(["up", "--yes", "--during-show"]) == ADMITTED
