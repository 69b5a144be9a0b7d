"""`validate --upgrade-from` without hosts: the two versions of a project, their local copies, and the reports."""

import argparse
import json
import subprocess
import zipfile
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
import yaml

from primetime.cli import _parser, validate
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import PROJECT_FILE, PROJECT_VARIABLE, REPO, cache
from primetime.core.records.steps import RecordedStep
from primetime.core.terminal.console import Console
from primetime.project.git_history import merge_base
from primetime.project.role_matrix.steps import THIS
from primetime.project.upgrade_trial import change, local_copy, services
from primetime.project.upgrade_trial.change import Change
from primetime.project.upgrade_trial.report import Report
from primetime.project.upgrade_trial.trial import Findings, purged
from primetime.topology import Topology, parse
from tests.support import production as built_in
from tests.support.projects import Project

pytestmark = pytest.mark.merge

FILE = "inventories/tv.yml"
PRODUCTION = built_in.PRODUCTION.replace("name: production", "name: tv")
SERVERS = """\
name: tv
provider: ssh
image: noble
network: 192.0.2.0/24
controllers: [192.0.2.1/32]
ssh: {port: 2222}
shows: [quiz]
groups:
  cache: {roles: [redis], memory_mb: 8192, hosts: [{address: 192.0.2.5}, {address: 192.0.2.6}]}
settings: {base_allow: ["in tcp 10050 from 192.0.2.0/24"]}
"""


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Project:
    """A project in a folder of its repository, with the topology `tv` on main."""
    project = Project(tmp_path / "my repository" / "show", REPO / "bin")
    project.write(PROJECT_FILE, 'topology = "tv"\n')
    project.write(FILE, PRODUCTION)
    project.git("init", "-qb", "main", "..")
    project.commit()
    monkeypatch.setenv(PROJECT_VARIABLE, str(project.folder))
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    return project


def preparing(project: Project, given: str = "tv") -> Any:
    return change.prepared(merge_base(project.folder, "main", "", PROJECT_FILE), given, "trial", lambda text: None)


def prepare_change(project: Project, given: str = "tv") -> Change:
    with preparing(project, given) as found:
        assert isinstance(found, Change)
        return found


def topology(copy: local_copy.Copy) -> Topology:
    return parse(yaml.safe_dump(copy.data), "copy.yml")


def run(*words: str) -> int:
    arguments: argparse.Namespace = _parser(["validate"]).parse_args(["validate", *words])
    return validate.run(arguments, Console())


def test_the_earlier_version_is_the_commit_and_the_later_one_the_working_tree(project: Project) -> None:
    project.write("group_data/tv.py", "redis_port = 7000\nredis_removed_since = 1\n")
    project.commit()
    project.write("group_data/tv.py", "redis_port = 7001\n")
    project.edit(FILE, "min: 2", "min: 1")
    status = project.git("status", "--porcelain")

    with preparing(project) as found:
        earlier = Path(found.earlier.environment[PROJECT_VARIABLE])
        assert (earlier / FILE).read_text() == PRODUCTION and found.earlier.command == THIS

    assert found.before.data["settings"] == {"redis_port": 7000, "redis_removed_since": 1}
    assert found.after.data["settings"] == {"redis_port": 7001}
    assert [copy.hosts("collector") for copy in (found.before, found.after)] == [
        ["collector-1", "collector-2"],
        ["collector-1"],
    ]
    assert project.git("status", "--porcelain") == status and list(cache().iterdir()) == []


@pytest.mark.parametrize("name", ["demo", "ha", "production", "frames"])
def test_each_built_in_topology_has_a_valid_local_copy(name: str) -> None:
    original = local_copy.read(REPO / "inventories" / f"{name}.yml", [REPO])

    copy = topology(local_copy.copy_of(original, original, "trial"))

    assert (copy.name, copy.provider, copy.shows[-1]) == ("trial", "nspawn", local_copy.SHOW)
    assert sum(node.memory_mb for node in copy.nodes) < 12 * 1024


def test_a_copy_reaches_no_people_streams_or_backups(project: Project) -> None:
    outside = "notify: {page: pagerduty}\nbackup: {to: s3://example/tv, every: 1d}\n"
    project.write(FILE, PRODUCTION + outside + 'flows: {partner: {source: spool, sink: "kinesis:tv"}}\n')
    project.write("group_data/monitoring.py", 'monitoring_webhook = "https://example.org/hook"\n')
    project.write("group_data/tv.py", 'collector_certificate = "given"\n')

    found = prepare_change(project)

    copy = topology(found.after)
    assert copy.settings == {"collector_certificate": "own", "collector_plain": False, "monitoring_webhook": ""}
    assert not {"guard", "backup", "shipper_kinesis"} & {*copy.all_groups()}
    assert "left out: backup, flows, notify, the role guard" in found.notes


def test_a_copy_is_hardened_like_its_original(project: Project) -> None:
    project.write(FILE, PRODUCTION + "hardened: true\nsettings: {collector_certificate: given, collector_plain: off}\n")
    trial = prepare_change(project)
    assert (topology(trial.before).hardened, topology(trial.after).hardened) == (False, True)


def test_only_a_change_of_a_size_resizes_a_copy(project: Project) -> None:
    project.edit(FILE, "memory_mb: 16384", "memory_mb: 8192")
    project.edit(FILE, "[monitoring, redis/sentinel]", "[monitoring, nagios, redis/sentinel]")

    found = prepare_change(project)

    before, after = (copy.data["groups"] for copy in (found.before, found.after))
    resized = {name: after[name]["memory_mb"] - before[name]["memory_mb"] for name in before}
    assert resized == {"collector": 0, "master": 0, "store": -64, "redis": 0, "watch": 0}


def test_servers_become_local_hosts(project: Project) -> None:
    project.write(FILE, SERVERS)
    project.commit()

    found = prepare_change(project)

    copy = topology(found.after)
    assert ([node.name for node in copy.nodes], copy.image) == (["cache-1", "cache-2"], "bookworm")
    assert copy.settings == {"base_allow": []} and "bookworm instead of noble" in found.notes


def test_the_source_of_hosts_from_is_never_asked(project: Project) -> None:
    project.write(FILE, SERVERS.partition("hosts: [")[0] + "hosts_from: {terraform: ., output: cache}}\n")
    with pytest.raises(UsageError, match="does not list the servers of group cache"):
        prepare_change(project)
    hosts = [{"name": f"cache-{number}", "address": f"192.0.2.{number}", "reached_at": ""} for number in (2, 3, 4)]
    listed = {"cache": {"from": {"terraform": ".", "output": "cache"}, "hosts": hosts}}
    project.write("inventories/tv.hosts.json", json.dumps({"format": 1, "groups": listed}))
    project.commit()
    assert len(prepare_change(project).before.hosts()) == 3


def test_each_version_has_its_own_app_with_text_as_written(project: Project) -> None:
    app = "app: {name: vote, source: ../../vote, env: {PRICE: 1.50}, secrets: {KEY: given}, buckets: [pictures]}\n"
    project.write(FILE, PRODUCTION.replace("[monitoring,", "[app/web, monitoring,") + app)
    project.write("../vote/Procfile", "web: old")
    project.commit()
    project.write("../vote/Procfile", "web: new")

    with preparing(project) as found:
        apps = [topology(copy).app for copy in (found.before, found.after)]
        assert [Path(each.source, "Procfile").read_text() for each in apps if each] == ["web: old", "web: new"]

    assert apps[1] and (apps[1].env, apps[1].secrets) == ({"PRICE": "1.50"}, {"KEY": "made"})
    assert found.after.hosts("moto")


@pytest.mark.release  # creates a virtual environment
def test_an_update_of_primetime_builds_the_earlier_cluster_with_the_earlier_one(project: Project) -> None:
    name = "primetime-0.1-py3-none-any.whl"
    with zipfile.ZipFile(project.folder / name, "w") as wheel:
        wheel.writestr("primetime/__main__.py", "print('the earlier one')")
        wheel.writestr("primetime-0.1.dist-info/METADATA", "Metadata-Version: 2.1\nName: primetime\nVersion: 0.1\n")
        wheel.writestr("primetime-0.1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("primetime-0.1.dist-info/RECORD", "")
    project.write("ci/requirements.txt", f"./{name}\n")
    project.commit()
    project.write("ci/requirements.txt", "./primetime-0.3-py3-none-any.whl\n")

    with preparing(project) as found:
        output = subprocess.check_output(found.earlier.command, env=found.earlier.environment, text=True)

    assert output == "the earlier one\n"


def install_earlier_primetime(project: Project, monkeypatch: pytest.MonkeyPatch, failing: str) -> list[str]:
    """Return the commands of the installation, which are not run. Those that contain `failing` fail."""
    commands = []

    def stand_in(command: tuple[str, ...]) -> list[str]:
        commands.append(" ".join(command[2:]))
        return ["sh", "-c", "echo the cause; exit 1" if failing in commands[-1] else "true"]

    project.write("ci/requirements.txt", "primetime==0.1\n")
    project.commit()
    project.write("ci/requirements.txt", "primetime==0.3\n")
    monkeypatch.setattr(change, "dies_with_parent", stand_in)
    prepare_change(project)
    return commands


@pytest.mark.parametrize(
    ("failing", "last"), [("nothing", "pip check"), ("pip check", "pip install -q --no-compile -r ci/requirements.txt")]
)
def test_pip_resolves_dependencies_only_if_the_lock_lacks_some(
    project: Project, monkeypatch: pytest.MonkeyPatch, failing: str, last: str
) -> None:
    assert install_earlier_primetime(project, monkeypatch, failing)[-1] == last


def test_a_failed_installation_shows_the_output_of_pip(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(PrimetimeError, match="cannot be installed:\nthe cause"):
        install_earlier_primetime(project, monkeypatch, "pip install")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--upgrade-from nowhere", "unknown git revision"),
        ("--upgrade-from main -t tw", "no such topology"),
        ("--upgrade-from main redis", "excludes the name of a role"),
        ("--upgrade-from main --changed-since main", "excludes --changed-since"),
        ("--upgrade-from main --stored-within soon", "not a time"),
        ("--upgrade-from main --markdown .", "is a folder"),
        ("-t other", "--topology needs --upgrade-from"),
    ],
)
def test_wrong_options_are_refused(project: Project, words: str, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        run(*words.split())


def test_a_topology_that_is_new_or_invalid_is_refused(project: Project) -> None:
    project.write("inventories/new.yml", SERVERS)
    with pytest.raises(UsageError, match="there is no cluster to upgrade"):
        prepare_change(project, "new")
    project.edit(FILE, "groups:", "grups:")
    with pytest.raises(UsageError, match="did you mean groups"):
        prepare_change(project)
    project.commit()
    project.write(FILE, PRODUCTION)
    with pytest.raises(UsageError, match="not a valid topology in commit"):
        prepare_change(project)
    assert list(cache().iterdir()) == []


def test_without_a_change_nothing_is_built_and_an_error_replaces_the_reports(project: Project, tmp_path: Path) -> None:
    markdown, junit = tmp_path / "out" / "u.md", tmp_path / "out" / "u.xml"
    reports = ("--markdown", str(markdown), "--junit", str(junit))

    assert run("--upgrade-from", "main", *reports) == 0
    assert markdown.read_text().strip().endswith(": nothing has changed")
    with pytest.raises(PrimetimeError):
        run("--upgrade-from", "nowhere", *reports)
    assert "create error" in markdown.read_text() and ElementTree.parse(junit).getroot().get("errors") == "1"


def test_services_are_compared_by_the_ids_of_their_runs() -> None:
    def running(**runs: str) -> services.Running:
        text = "".join(f"Id={name}.service\nSubState=running\nInvocationID={run}\n\n" for name, run in runs.items())
        found = services.parse(text + "Id=job.service\nSubState=exited\nInvocationID=7\n")
        return {(host, name): run for name, run in found.items() for host in ("a-1", "a-2")}

    actions = services.compare(running(same="1", again="2", old="3"), running(same="1", again="4", new="5", dbus="6"))

    assert [*map(str, actions)] == ["restarted again on a-1, a-2", "started new on a-1, a-2", "stopped old on a-1, a-2"]


def test_reports_claim_only_what_was_measured() -> None:
    def report(missing: list[str] | None, verdict: str) -> Report:
        found = Findings([RecordedStep("storing", verdict, said=("``` <b> \x1b",))], acknowledged=1000, missing=missing)
        return Report("tv", "main", "a" * 40, found)

    assert report([], "ok").outcome == "ok, nothing lost"
    assert report(None, "skipped").outcome == "ok, but losses were not tested"
    lost = report(["01J"], "failed")
    assert lost.markdown().startswith("### Upgrade of `tv` from `main` (aaaaaaaaaaaa): storing failed\n")
    assert "| not measured | not measured | 1 of 1,000 |" in lost.markdown() and "\n````text\n" in lost.markdown()
    assert ElementTree.fromstring(lost.junit()).findtext(".//failure") == "``` <b> ?"


def test_a_change_that_deletes_the_warehouse_s_host_has_not_lost_nothing() -> None:
    def copy(**roles):
        groups = {name: {"roles": [role], "count": 1} for name, role in roles.items()}
        return local_copy.Copy(data={"groups": groups}, group_data={}, differences=())

    before = copy(db="warehouse", cache="redis", web="collector")
    assert purged(before, copy(db="warehouse", edge="collector")) == []
    assert purged(copy(a="hdfs/datanode", b="hdfs/datanode"), copy(a="hdfs/datanode")) == []
    assert purged(copy(a="monitoring", b="monitoring"), copy(a="monitoring")) == ["monitoring on b-1"]
    findings = Findings(
        [RecordedStep("storing", "ok")], acknowledged=9, missing=[], purged=purged(before, copy(new="warehouse"))
    )
    assert Report("tv", "main", "a", findings).outcome == "ok, but the change deletes the data of warehouse on db-1"
