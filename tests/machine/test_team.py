"""Two operators with separate homes, keys and clones share servers. The tests depend on their order."""

import shutil
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import pytest
import yaml

from primetime.core.ssh import login_folders
from primetime.drivers.ssh.history import JOB_FOLDER
from primetime.drivers.ssh.on_server import STATE
from tests.support.hosts.company_servers import FIRST, GATE, SECOND, STOP_SSHD, Company, company
from tests.support.team import Person, commit, git, new_key
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME, PREFIX, KEYS = "test-team", "10.47.183", "~ops/.ssh/authorized_keys"
TOPOLOGY = {
    **{"name": NAME, "provider": "ssh", "network": f"{PREFIX}.0/24", "controllers": [f"{PREFIX}.10/32"]},
    "ssh": {"user": "ops", "port": 2222, "jump": "gate.example.org", "config": "../../ssh_config"},
    **{"shows": ["quiz"], "partial": True},
    "app": {"name": "page", "source": "../page", "watch": "1s", "drain_within": "1s", "secrets": {"TOKEN": "given"}},
    "groups": {
        "web": {"roles": ["app/web"], "memory_mb": 512, "hosts": [{"address": f"{PREFIX}.21"}]},
        "cache": {"roles": ["redis"], "memory_mb": 512, "hosts": [{"address": f"{PREFIX}.22"}]},
    },
}
PROCFILE = "web: python -m http.server --bind 127.0.0.1 $PORT\n"
# Keeps a converge, and so its lock, waiting while a file exists.
WAITING = """import pathlib, time
pathlib.Path({began!r}).touch()
while pathlib.Path({began!r}).exists():
    time.sleep(0.1)
"""


@dataclass(frozen=True)
class Team:
    """The company has authorized `first` on its servers. `second` only has access to the jump host."""

    company: Company
    first: Person
    second: Person

    def declare(self, person: Person, **operators: Any) -> None:
        person.topology.write_text(yaml.safe_dump({**TOPOLOGY, **({"operators": operators} if operators else {})}))

    def declare_both(self, person: Person) -> None:
        self.declare(person, first=self.first.key, second=self.second.key)

    def can_log_in(self, person: Person) -> bool:
        """With new logins, since a kept one outlives its key."""
        prefix = login_folders.cluster_prefix(person.folder / "home" / "servers" / NAME)
        for folder in login_folders.find(prefix):
            login_folders.end(folder)
        process = person.start("exec", "--", "true")
        process.communicate()
        return process.returncode == 0

    def token(self) -> str:
        """The app's secret on its host."""
        return self.company.console(FIRST, "grep -rhos 'value-[a-z]*' /etc/primetime | sort -u")

    @contextmanager
    def without(self, server: str) -> Iterator[None]:
        self.company.console(server, STOP_SSHD)
        try:
            yield
        finally:
            self.company.console(server, "systemctl start ssh")


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    folder = tmp_path_factory.mktemp("t")
    with company("test-team-company", PREFIX, tmp_path_factory.mktemp("company")) as made:
        team = Team(made, Person(folder / "first"), Person(folder / "second"))
        for person in (team.first, team.second):
            config = made.ssh_config.read_text().replace(f"{made.folder}/key\n", f"{person.key_file}\n")
            (person.folder / "ssh_config").write_text(config)
            made.console(GATE, f"echo '{person.key}' >>{KEYS}")
        for server in (FIRST, SECOND):
            made.console(server, f"echo '{team.first.key}' >>{KEYS}")
        project = team.first.project
        for name, text in {"primetime.toml": "", "page/Procfile": PROCFILE, "inventories/production.yml": ""}.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_text(text)
        team.declare_both(team.first)
        git(project, "init")
        commit(project)
        git(folder, "clone", str(project), str(team.second.project))
        yield team


def test_a_listed_key_is_all_that_a_colleague_needs(team: Team) -> None:
    team.first.run("secret", "set", "TOKEN", given="value-early")
    team.first.run("up")
    assert not team.can_log_in(team.second)
    team.first.run("converge")
    assert team.token() == "value-early"
    assert team.second.json("converge")["changed"] == 0
    assert team.second.json("up")["changed"] == 0


def test_a_public_server_has_neither_the_key_nor_others_secrets(team: Team) -> None:
    files = [set(team.company.console(each, f"ls {STATE}/secrets").split()) for each in (FIRST, SECOND)]
    assert files[1] - files[0] == {"@key"} and "TOKEN" in files[0]
    team.company.console(SECOND, f"! grep -r value-early {STATE}")


def test_a_colleague_rolls_back_to_a_release_that_another_has_built(team: Team) -> None:
    versions = []
    for text in ("one", "two"):
        (team.first.project / "page" / "index.html").write_text(text)
        versions.append(team.first.json("app", "deploy")["version"])
    (team.first.project / "page" / "index.html").unlink()
    assert team.second.json("app", "rollback")["version"] == versions[0]
    team.second.run("verify")


def test_at_the_same_time_one_holds_the_lock_and_the_other_sets_a_secret(team: Team) -> None:
    began, deploy = team.first.folder / "began", team.first.project / "deploy.py"
    deploy.write_text(WAITING.format(began=str(began)))
    with team.first.start("converge") as converge:
        try:
            wait_for(lambda: began.exists() or converge.poll() is not None, "the converge has begun", 10 * CLUSTER_S)
            refusal = team.second.run("converge", code=1)
            team.second.run("secret", "set", "TOKEN", given="value-later")
        finally:
            began.unlink(missing_ok=True)
        output = converge.communicate()
    deploy.unlink()
    assert converge.returncode == 0, output
    assert "has to wait: `converge` (pid " in refusal and f" UTC, by first@{socket.gethostname()})" in refusal
    team.first.run("converge")
    wait_for(lambda: team.token() == "value-later", "the end of the slot with the old value", CLUSTER_S)


def test_both_see_the_same_history(team: Team) -> None:
    entries = team.second.json("history")["history"]
    assert entries == team.first.json("history")["history"]
    commands = [(entry["by"].partition("@")[0], entry["command"].removesuffix(" --json")) for entry in entries]
    assert commands[0] == ("first", "up")
    deployed = next(command for _, command in commands if command.startswith("app --json deploy"))
    release = deployed.partition("  # ")[2].partition(" (commit ")[0]
    assert release.startswith("release ")
    assert ("second", f"app --json rollback  # {release}") in commands
    assert commands[-3:] == [("first", "converge"), ("second", "secret set TOKEN"), ("first", "converge")]
    assert {entry["commit"] for entry in entries} == {git(team.first.project, "rev-parse", "HEAD")}


def test_a_checkout_that_lacks_a_colleague_s_commit_is_refused(team: Team) -> None:
    added = "group_data/all.py"
    (team.first.project / "group_data").mkdir()
    (team.first.project / added).write_text("# new\n")
    applied = commit(team.first.project)
    team.first.run("converge", "--node", "cache-1")
    for words in (["converge"], ["roll", "--yes"]):
        assert f"would remove {added}: pull or merge commit {applied[:12]}" in team.second.run(*words, code=3)
    assert team.second.json("converge", "--dry-run", "--node", "cache-1")["lacks_commit"] == applied
    assert f"would remove {added}" in team.second.run("converge", "--node", "cache-1", "--allow-behind")
    git(team.second.project, "pull")


def test_a_server_that_was_down_gets_what_it_has_missed(team: Team) -> None:
    state = f"cat {STATE}/secrets/TOKEN {STATE}/records; sort {STATE}/history"
    with team.without(SECOND):
        team.first.run("secret", "set", "TOKEN", given="value-meanwhile")
        team.company.console(SECOND, f"echo {{}} >{STATE}/records")
        assert "every server must get the new key" in team.first.run("secret", "rotate", "--key", code=1)
    assert team.company.console(FIRST, state) != team.company.console(SECOND, state)
    team.company.console(SECOND, f"mkdir {JOB_FOLDER}")
    team.second.run("converge", "--node", "web-1")
    assert team.company.console(FIRST, state) == team.company.console(SECOND, state)
    wait_for(lambda: team.token() == "value-meanwhile", "the end of the slot with the old value", CLUSTER_S)
    team.company.console(SECOND, f"cmp {STATE}/history {JOB_FOLDER}/history; rm -r {JOB_FOLDER}")


def test_a_new_key_of_the_secrets_reaches_the_colleague(team: Team) -> None:
    key = f"cat {STATE}/secrets/@key"
    old = team.company.console(SECOND, key)
    team.second.run("secret", "rotate", "--key")
    assert team.first.json("converge", "--node", "web-1")["changed"] == 0
    new = (team.first.folder / "home" / "keys" / f"{NAME}.key").read_text().strip()
    assert team.company.console(SECOND, key) == new != old


def test_a_new_laptop_never_replaces_secrets_that_it_cannot_read(team: Team) -> None:
    for folder in ("keys", "secrets"):
        shutil.rmtree(team.second.folder / "home" / folder)
    with team.without(SECOND):
        assert "(it belongs on cache-1)" in team.second.run("secret", "set", "TOKEN", given="value-lost", code=1)
        with team.without(FIRST):
            assert "no claimed server answers" in team.second.run("secret", "rotate", "--all", code=1)
            assert "no claimed server answers" in team.second.run("history", code=1)
    assert team.second.json("converge", "--node", "web-1")["changed"] == 0


def test_nobody_can_remove_the_key_that_they_are_using(team: Team) -> None:
    before = team.company.console(SECOND, f"cat {KEYS}; ls -l ~ops/.ssh")
    team.declare(team.second, stranger=new_key(team.second.folder / "other"))
    commit(team.second.project)  # a script can take back only a committed revocation
    assert "so the earlier ones stay" in team.second.run("converge", "--node", "cache-1", code=1)
    assert team.company.console(SECOND, f"cat {KEYS}; ls -l ~ops/.ssh") == before
    team.declare_both(team.second)
    commit(team.second.project)
    team.second.run("converge", "--node", "cache-1", "--accept", "readmitted-key")


def test_a_key_that_the_company_has_also_authorized_is_reported(team: Team) -> None:
    team.declare(team.second, second=team.second.key)
    commit(team.second.project)
    for _ in range(2):
        assert "first can still log in" in team.second.run("converge", "--node", "cache-1", code=1)
    assert "would admit the revoked key of first" in team.first.run("converge", code=3)
    team.declare_both(team.second)
    commit(team.second.project)
    readmitting = ("--node", "cache-1", "--accept", "readmitted-key")
    assert "the revoked key of first is admitted" in team.second.run("converge", *readmitting)
    git(team.first.project, "pull", "--ff-only", str(team.second.project))


def test_removing_a_line_revokes_the_key(team: Team) -> None:
    assert team.can_log_in(team.second)
    team.declare(team.first, first=team.first.key)
    assert team.first.json("converge", "--dry-run")["changed"] == 2
    assert team.first.json("converge")["changed"] == 2
    assert not team.can_log_in(team.second)
    assert team.first.json("converge")["changed"] == 0


def test_protected_data_stays_until_a_converge_without_the_key(team: Team) -> None:
    plain = team.first.topology.read_text()
    team.first.topology.write_text(f"{plain}protect_data: true\n")
    team.first.run("converge")
    team.first.topology.write_text(plain)
    assert "has protect_data" in team.first.run("down", "--purge", "--yes", code=1)
    with team.without(FIRST):
        assert "protect_data is now off" in team.first.run("converge", code=3)


def test_the_history_and_the_keys_stay_until_a_purge(team: Team) -> None:
    team.first.run("down", "--yes")
    assert team.first.json("history")["history"][-1]["command"] == "down --yes"
    team.company.console(FIRST, f"grep primetime {KEYS}")
    team.first.run("down", "--purge", "--yes")
    assert team.first.json("history") == {"topology": NAME, "history": [], "queued": 0}
    for server in (FIRST, SECOND):
        team.company.console(server, f"test ! -e {STATE}; test $(wc -l <{KEYS}) = 2; test $(ls ~ops/.ssh | wc -l) = 1")
