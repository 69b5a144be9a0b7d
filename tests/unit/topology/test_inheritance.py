"""`extends`, and `plan --against`."""

import argparse
import json
import re
import tarfile
from itertools import product
from pathlib import Path

import pytest

from primetime.cli import plan
from primetime.converge.dry_run import saved_plan
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.drivers.aws.iam import Account
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.policies import iam_policy, operator_policy
from primetime.topology import load, parse
from primetime.topology.parsing import inheritance
from primetime.workflows.guards.changing import changing
from tests.support.aws.policies import Need, allows
from tests.support.docs.documented import texts
from tests.support.production import PRODUCTION

BASE = """\
name: big
provider: nspawn
image: bookworm
shows: [a, b]
partial: true
groups:
  one: &small {roles: [redis], count: 1, memory_mb: 256}
  two: {<<: *small, roles: [zookeeper], memory_mb: 512}
  three: *small
settings: {redis_maxmemory_mb: 64}
"""


def write(folder: Path, text: str, base: str = BASE) -> str:
    (folder / "base.yml").write_text(base)
    (folder / "own.yml").write_text(text)
    return str(folder / "own.yml")


@pytest.fixture
def staging(tmp_path: Path) -> str:
    """The example of the manual."""
    [example] = (text for text in texts("docs/hosts/topology.md", "yaml") if "extends:" in text and "size" in text)
    production = PRODUCTION
    return write(tmp_path, example.replace("production", "base"), production)


def test_mappings_are_merged_lists_replaced_and_null_removes(tmp_path: Path) -> None:
    own = "extends: base\nname: small\nshows: [c]\nsettings: null\ngroups: {one: null, two: {count: 3}}\n"
    topology = load(write(tmp_path, own))
    assert (topology.name, topology.shows, topology.settings) == ("small", ("c",), {})
    nodes = {node.name: node.memory_mb for node in topology.nodes}
    assert nodes == {"two-1": 512, "two-2": 512, "two-3": 512, "three-1": 256}


def test_a_change_of_an_anchor_s_group_leaves_its_aliases_alone(tmp_path: Path) -> None:
    write(tmp_path, "extends: base.yml\nname: small\ngroups: {one: {memory_mb: 300}}\n")
    (tmp_path / "last.yml").write_text("extends: own\nname: last\n")
    assert [node.memory_mb for node in load(str(tmp_path / "last.yml")).nodes] == [300, 512, 256]


def test_each_problem_names_the_file_that_has_it(tmp_path: Path) -> None:
    own = write(tmp_path, "extends: base\nname: small\n\n\n\nimage: sid\n", BASE.replace("[a, b]", "[A]"))
    with pytest.raises(UsageError) as refused:
        load(own)
    places = re.findall(r"(\w+\.yml:\d+):\d+", str(refused.value))
    assert places == ["own.yml:6", "base.yml:4"]


@pytest.mark.parametrize(
    ("own", "base", "message"),
    [
        ("extends: bsae\nname: x\n", BASE, "did you mean base?"),
        ("extends: ../base\nname: x\n", BASE, "no topology ../base is beside this file"),
        ("extends: [base]\nname: x\n", BASE, "is beside this file"),
        ("extends: own\nname: x\n", BASE, "own.yml would extend itself"),
        ("extends: base\nname: x\n", "extends: own\n", "own.yml would extend itself"),
        ("extends: base\nname: x\n", "", "base.yml is not a topology"),
        ("extends: base\n", BASE, "both would be the same cluster"),
        ("extends: base\nname: big\n", BASE, "both would be the same cluster"),
        ("extends: base\nname: x\n", BASE + "dns: vote.example.org\n", "or dns: null for none"),
        ("extends: base\nname: x\n", BASE + "flows: [a]\n", "would use the other one's streams"),
        ("extend: base\n" + BASE, BASE, "did you mean extends?"),
    ],
)
def test_a_mistake_is_refused_with_its_cause(tmp_path: Path, own: str, base: str, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        load(write(tmp_path, own, base))


def test_instances_get_a_file_that_needs_no_other(staging: str, tmp_path: Path) -> None:
    topology = load(staging)
    config_bundle._pack_tree(topology, tmp_path / "tree.tar")
    with tarfile.open(tmp_path / "tree.tar") as tar:
        packed = parse(tar.extractfile("inventories/tv-staging.yml").read().decode(), "/nowhere/tv-staging.yml")
    assert (packed.cloud, packed.timed, packed.settings) == (topology.cloud, topology.timed, topology.settings)


def test_an_edit_of_the_base_outdates_saved_plans(tmp_path: Path) -> None:
    own = write(tmp_path, "extends: base\nname: small\n")
    before = saved_plan.source_digest(own)
    (tmp_path / "base.yml").write_text(BASE.replace("64", "48"))
    assert saved_plan.source_digest(own) != before


def test_plan_prints_how_two_topologies_differ(staging: str, capsys: pytest.CaptureFixture[str]) -> None:
    plan.add(parser := argparse.ArgumentParser())
    words = ["-t", staging, "--against", str(Path(staging).with_name("base.yml"))]
    assert plan.run(parser.parse_args(words), Console(as_json=True)) == 0
    differences = json.loads(capsys.readouterr().out.splitlines()[-1])["differences"]
    assert {each["key"]: each["value"] for each in differences} == {
        "name": "tv-staging",
        "shows": ["drill"],
        "groups.collector.min": 1,
        **{"groups.store.size": "m6i.large", "groups.store.cores": 2, "groups.store.memory_mb": 8192},
    }


def test_a_long_difference_does_not_widen_the_table(tmp_path: Path, staging: str, capsys) -> None:
    shows = [f"show-{number}" for number in range(30)]
    many = Path(staging).with_name("many.yml")
    many.write_text(f"extends: base\nname: many\nshows: {shows}\n")
    plan.add(parser := argparse.ArgumentParser())
    assert plan.run(parser.parse_args(["-t", str(many), "--against", staging]), Console(as_json=False)) == 0
    printed = capsys.readouterr().out
    assert re.findall(r"show-\d+", printed) == shows
    assert max(len(re.sub(r"  +", "", line)) for line in printed.splitlines()[1:]) < 120


FLOW = "{{source: {}, sink: {}, region: eu-west-1}}".format
WRITES, READS, OTHER = (
    FLOW("spool", "'kinesis:live'"),
    FLOW("'kinesis:live'", "collector"),
    FLOW("spool", "'kinesis:b'"),
)


@pytest.mark.parametrize(
    ("base", "own"),
    [
        (WRITES, f"trial: {OTHER}"),
        (WRITES, "jury: {types: [vote]}"),
        (WRITES, f"jury: null, trial: {WRITES}"),
        (READS, f"jury: {WRITES}"),
    ],
)
def test_no_flow_writes_to_a_stream_of_the_extended_topology(tmp_path: Path, base: str, own: str) -> None:
    base = f"{BASE}flows: {{jury: {base}}}\n"
    shared = load(write(tmp_path, f"extends: base\nname: x\nflows: {{{own}}}\n", base))  # for status and down
    for action in ("up", "converge", "roll", "demo"):
        with pytest.raises(UsageError, match="would write to the stream live of"), changing(shared, action):
            pass
    fixed = load(write(tmp_path, f"extends: base\nname: x\nflows: {{jury: null, trial: {OTHER}}}\n", base))
    assert [flow.stream for flow in fixed.flows] == ["b"] and not fixed.conflicts


@pytest.mark.parametrize("text", ["name: big", f"name: y\nflows: {{trial: {WRITES}}}"])
def test_the_base_of_the_base_is_protected_too(tmp_path: Path, text: str) -> None:
    write(tmp_path, "extends: base\nname: x\nflows: null\n", f"{BASE}flows: {{jury: {WRITES}}}\n")
    with pytest.raises(UsageError, match=r"base\.yml"):
        parse(f"extends: own\n{text}\n", str(tmp_path / "last.yml")).require_no_conflicts()


def test_policies_end_at_the_topology_s_own_backups_and_groups(tmp_path: Path) -> None:
    production = re.sub(r"(?m)^name: .*", "name: tv-live", PRODUCTION)
    own = load(write(tmp_path, "extends: base\nname: tv\n", production + "backup: {to: 's3://firm/a', every: 1d}\n"))
    account = Account("123456789012", "aws")
    [store] = [group for group in own.instance_groups if "backup" in group.roles]
    [manual] = (REPO / "docs/formats").glob("backup*.md")
    files = re.findall(r"(?m)^\| `(\w+/TOPOLOGY[^`]*)`(?! \| only in a folder)", manual.read_text())
    assert len(files) >= 8
    operator = operator_policy.policy(own, account)
    for policy, action, file in product((iam_policy.policy(own, store, account), operator), ("Put", "Delete"), files):
        names = (file.replace("TOPOLOGY", "tv"), file.replace("TOPOLOGY", "tv-live"), f"pieces/{'0' * 64}")
        needs = [Need(f"s3:{action}Object", f"arn:aws:s3:::firm/a/{name}") for name in names]
        assert [allows(policy, need) for need in needs] == [True, False, False]
    group = f"arn:aws:autoscaling:{own.region}:{account.number}:autoScalingGroup:1:autoScalingGroupName"
    needs = [Need("autoscaling:DeleteAutoScalingGroup", f"{group}/{name}-collector") for name in ("tv", "tv-live")]
    assert [allows(operator, need) for need in needs] == [True, False]


@pytest.mark.parametrize(
    ("key", "inherited"),
    [
        ("shows", ""),
        ("notify", "notify: {page: pagerduty}"),
        ("collector_names", "settings: {collector_names: [vote.test]}"),
    ],
)
def test_production_s_shows_people_and_names_are_not_inherited_by_accident(tmp_path, key, inherited):
    base = PRODUCTION + inherited
    own = "extends: base\nname: own\n" + ("shows: [drill]\n" if inherited else "")
    with pytest.raises(UsageError, match=f"inherits {key} from") as refusal:
        load(write(tmp_path, own, base)).require_no_conflicts()
    advised = str(refusal.value).partition("such as ")[2]
    for line in filter(None, (f"settings: {{{advised}}}" if "settings" in inherited else advised, inherited)):
        load(write(tmp_path, own + line, base)).require_no_conflicts()


@pytest.mark.parametrize(("own", "is_parked"), [("", False), ("parked: null", False), ("parked: true", True)])
def test_parked_applies_only_to_its_own_file(tmp_path, own, is_parked):
    topology = load(write(tmp_path, f"extends: base\nname: own\n{own}\n", PRODUCTION + "parked: true\n"))
    in_history = inheritance.read_data("own.yml", lambda name: (tmp_path / name).read_text())
    assert topology.cloud.is_parked == ("parked" in topology.text) == ("parked" in in_history) == is_parked
