"""`validate`: the selected cases, the roles that a change affects, reports for CI, and parallel runs."""

import json
import os
import subprocess
import sys
import threading
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from primetime import artifacts
from primetime.cli import main
from primetime.cli.validate import _print_outcomes
from primetime.core.messages.masking import conceal
from primetime.core.paths import REPO
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED, RecordedStep
from primetime.core.terminal.console import Console
from primetime.drivers.nspawn import state
from primetime.project.git_history import merge_base
from primetime.project.role_matrix import (
    evidence,
    junit,
    matrix,
    secret_leaks,
    steps,
)
from primetime.project.role_matrix.case import Case, Outcome
from primetime.project.role_matrix.changed_roles import OF_A_KIND, depends_on, reached
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, topology
from primetime.rolespec.settings import settings_classes
from primetime.topology import parse
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.store import Store
from tests.support.docs.documented import texts


def test_every_role_has_a_host_to_be_validated_on() -> None:
    roles = {path.parent.name for path in (REPO / "roles").glob("*/settings.py")}
    assert roles == set(BUILT_IN_ROLES), 'write BUILT_IN = "ROLE" into roles/ROLE/__init__.py'


@pytest.mark.parametrize("role", BUILT_IN_ROLES)
def test_a_role_s_host_is_a_topology_that_passes_its_check(role: str) -> None:
    checked = parse(yaml.safe_dump(topology(role, "trixie", Case(role, "trixie").network)), "validated.yml")
    of_role = {group for group, cls in settings_classes().items() if cls.__module__ == f"roles.{role}.settings"}
    assert of_role.intersection(checked.all_groups())


@pytest.mark.parametrize(
    ("words", "named"),
    [
        (["reddis"], "redis?"),
        (["nobody"], "collector"),
        (["--on", "trixi"], "trixie?"),
        (["--on", "jammy"], "cannot be created"),
        (["--on", ","], "bookworm"),
        (["--junit", "/dev/null/all.xml"], "--junit"),
        pytest.param(["--changed-since", "nobody"], "revision", marks=pytest.mark.needs("repository")),
        (["--name", "Too long to be"], "at most 10"),
    ],
)
def test_a_bad_value_is_refused_with_its_cause_or_the_choices(
    words: list[str], named: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["primetime", "validate", *words])
    monkeypatch.setattr(os, "geteuid", lambda: 1000)  # whatever it takes for right, it makes no host
    with pytest.raises(SystemExit) as ended:
        main()
    message = capsys.readouterr().err
    assert ended.value.code == 2 and words[-1] in message and named in message


@pytest.mark.parametrize(
    ("files", "roles"),
    [
        (
            ["roles/redis/deploy.py"],
            ["redis", "monitoring", "nagios", "shipper", "guard"],
        ),  # one stands beside it, the other reads where it listens
        (["templates/collector/nginx.conf.j2"], ["collector", "shipper", "app", "balancer", "guard", "stream"]),
        (
            ["roles/java/deploy.py"],
            ["warehouse", "shipper", "guard", "zookeeper", "hdfs", "jenkins", "hbase", "backup", "logs"],
        ),
        (["roles/hbase/tables.py"], ["shipper", "guard", "hbase", "backup"]),
        (["primetime/agents/standalone/hbase/job.sh.j2"], ["shipper", "guard", "hbase", "backup"]),
        (["roles/zookeeper/settings.py"], ["shipper", "guard", "zookeeper", "hdfs", "hbase", "backup", "logs"]),
        (["jars/pom.xml"], ["shipper", "guard", "zookeeper", "hdfs", "hbase", "backup", "logs"]),
        (["CHANGELOG.md", "tests/unit/cli/test_validate.py", "README.md", ".ci/run", "Jenkinsfile"], []),
        (["templates/base/hardened.j2"], list(BUILT_IN_ROLES)),
        (["primetime/converge/this_host.py"], list(BUILT_IN_ROLES)),
        (["deploy.py"], list(BUILT_IN_ROLES)),
        (["group_data/all.py"], list(BUILT_IN_ROLES)),
        (["requirements/shipper.lock"], list(BUILT_IN_ROLES)),
        (["roles/__init__.py"], list(BUILT_IN_ROLES)),
        ([], []),
    ],
)
def test_a_change_selects_the_roles_that_depend_on_it(files: list[str], roles: list[str]) -> None:
    assert sorted(reached(files)) == sorted(roles)


def test_a_role_depends_on_other_roles_of_its_host() -> None:
    assert {"zookeeper", "hdfs", "java", "base"} <= depends_on("hbase")


def test_changes_include_committed_uncommitted_and_new_files(tmp_path: Path) -> None:
    def git(*words: str) -> None:
        command = ["git", "-C", str(tmp_path), "-c", "user.name=a", "-c", "user.email=a@b.invalid", *words]
        subprocess.run(command, check=True, capture_output=True)

    git("init", "-q")
    for name in ("committed", "edited", "same"):
        (tmp_path / name).write_text("before")
    git("add", "-A")
    git("commit", "-qm", "first")
    (tmp_path / "committed").write_text("after")
    git("commit", "-qam", "second")
    (tmp_path / "edited").write_text("after")
    (tmp_path / "new").touch()
    assert merge_base(tmp_path, "HEAD~1", "--changed-since", "same").changed_files() == ["committed", "edited", "new"]


def test_an_artifact_s_name_is_the_one_that_builds_it() -> None:
    assert set(OF_A_KIND.values()) <= set(artifacts.KINDS)


CASE = Case("redis", "trixie")
BROKEN = Outcome(
    CASE,
    (
        RecordedStep("create", OK, 1.0),
        RecordedStep("converge", OK, 2.0),
        RecordedStep("idempotence", FAILED, 3.0, ("redis-1: changed again: Redis | Restart \x1b<it>", "and more")),
        RecordedStep("verify", ERROR, 4.0, ("no luck",)),
        RecordedStep("destroy", SKIPPED),
    ),
)


def test_the_readme_shows_the_table_of_a_role_that_passes(capsys: pytest.CaptureFixture[str]) -> None:
    _print_outcomes(
        Console(),
        [Outcome(Case("motd", "trixie"), (RecordedStep("create", OK, 30.0), RecordedStep("verify", OK, 12.0)))],
    )
    assert capsys.readouterr().out in texts("README.md", "text")


def test_a_failed_check_has_priority_over_an_error() -> None:
    assert BROKEN.verdict == FAILED
    assert Outcome(CASE, BROKEN.steps[3:]).verdict == ERROR
    assert Outcome(CASE, BROKEN.steps[:2]).verdict == OK


def test_junit_reports_distinguish_failures_errors_and_skipped_steps() -> None:
    root = ElementTree.fromstring(junit.report([BROKEN]).encode())
    [suite] = root
    counts = {key: suite.attrib[key] for key in ("tests", "failures", "errors", "skipped", "time")}
    assert counts == {"tests": "5", "failures": "1", "errors": "1", "skipped": "1", "time": "10.0"}
    children = {test.attrib["name"]: [(what.tag, what.text) for what in test] for test in suite}
    assert children == {
        "create": [],
        "converge": [],
        "idempotence": [("failure", "redis-1: changed again: Redis | Restart ?<it>\nand more")],
        "verify": [("error", "no luck")],
        "destroy": [("skipped", None)],
    }


@pytest.mark.parametrize("words", [["validate", "nothing"], ["verify", "-t", "nothing"]])
def test_a_command_that_stops_leaves_no_earlier_report(
    words: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (report := tmp_path / "report.xml").write_text(junit.report([]))
    monkeypatch.setattr(sys, "argv", ["primetime", *words, "--junit", str(report)])
    with pytest.raises(SystemExit):
        main()
    assert ElementTree.parse(report).getroot().attrib["errors"] == "1"


def test_warnings_about_the_checks_of_a_role_are_notes(monkeypatch: pytest.MonkeyPatch) -> None:
    stderr = "checking 1 host\nprimetime: warning: pytest finds no test in roles/web\n"
    monkeypatch.setattr(steps, "run_command", lambda *_: subprocess.CompletedProcess([], 0, "", stderr))
    assert steps.verify(CASE) == (OK, ["pytest finds no test in roles/web"])


def test_a_junit_report_with_a_masked_secret_is_valid_xml() -> None:
    conceal("token", "salt&pepper")
    report = junit.report([Outcome(CASE, (RecordedStep("verify", ERROR, 1.0, ("refused salt&pepper",)),))])
    assert "pepper" not in report
    assert ElementTree.fromstring(report.encode()).findtext(".//error") == "refused <secret token>"


def test_hosts_that_do_not_fit_into_memory_together_wait_for_each_other() -> None:
    budget, entered = matrix.Budget(1000), threading.Event()

    def another() -> None:
        with budget.reserve(600):
            entered.set()

    waiting = threading.Thread(target=another)
    with budget.reserve(600):
        waiting.start()
        assert not entered.wait(0.1)
    assert entered.wait(60)
    waiting.join()


def test_a_host_larger_than_the_memory_is_tested_alone() -> None:
    with matrix.Budget(1000).reserve(5000):
        pass


def test_a_secret_is_a_leak_only_where_others_can_read_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(state, "STATE", tmp_path / "state")
    network = state.Network("leaking")
    network.nodes.mkdir(parents=True)
    record = state.NodeRecord("redis-1", "10.0.0.10", 256, None, "bookworm", "/nowhere")
    network.add(record, {"etc/own": ("x canary y", 0o600), "etc/open": ("x canary y", 0o640), "etc/other": ("", 0o644)})
    log = tmp_path / "said.log"
    log.write_text("set to canary\n")
    assert secret_leaks.find("leaking", {b"canary": "redis_shipper"}, log) == [
        "redis_shipper is in the output of a command",
        "redis_shipper is in redis-1: /etc/open, which other users can read",
    ]
    assert secret_leaks.find("leaking", {b"another": "redis_shipper"}, log) == []


def test_all_secret_values_of_a_home_folder_are_found(tmp_path: Path) -> None:
    Store(tmp_path / "secrets" / "a.secrets", Key(tmp_path / "keys" / "a.key")).set({"redis_shipper": "canary"})
    assert secret_leaks.values(tmp_path, "a") == {b"canary": "redis_shipper"}
    assert secret_leaks.values(tmp_path, "nobody") == {}


@pytest.mark.parametrize(("members", "is_private"), [("", True), ("cache", True), ("ops", False)])
def test_the_group_of_one_service_may_read_its_secret(tmp_path, members, is_private):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("root:x:0:0:::\ncache:x:101:102:::\n")
    (tmp_path / "etc/group").write_text(f"root:x:0:\nadm:x:4:\ncache:x:102:{members}\n")
    assert secret_leaks._private_groups(tmp_path) == ({102} if is_private else set())


def test_a_failure_has_its_evidence_in_the_report_and_names_no_deleted_log() -> None:
    done = subprocess.CompletedProcess([], 1, "", "primetime: it failed\nprimetime: log: /run/primetime/a/b.log\n")
    step = RecordedStep("converge", ERROR, said=tuple(steps.error_lines(done)), evidence=("journal of a: \x1bwhy",))
    report = ElementTree.fromstring(junit.report([Outcome(Case("redis", "trixie"), (step,))]))
    assert report.findtext(".//error") == "it failed\njournal of a: ?why"


def test_a_journal_is_shown_without_secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    case, answer = Case("redis", "trixie"), {"results": [{"nodes": ["redis-1"], "stdout": "bad login: open-sesame"}]}
    monkeypatch.setattr(steps, "RUN", tmp_path)
    key = Key(case.home / "keys" / f"{case.network}.key")
    Store(case.home / "secrets" / f"{case.network}.secrets", key).set({"login": "open-sesame"})
    monkeypatch.setattr("primetime.core.messages.masking._concealed", {})  # as if another process had set it
    monkeypatch.setattr(state.Network, "records", lambda _: ["redis-1"])
    monkeypatch.setattr(
        evidence, "run_command", lambda *_, **__: subprocess.CompletedProcess([], 0, json.dumps(answer))
    )
    assert evidence.read_journals(case) == ("redis-1: bad login: <secret login>",)
