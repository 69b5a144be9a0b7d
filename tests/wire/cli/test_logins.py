"""Counts the logins and surveys of commands, and checks for which servers they wait."""

import io
import shlex
from contextlib import ExitStack, closing

import boto3
import pytest
import yaml

from primetime import cli
from primetime.core import connections
from primetime.core.hosts import host_knowledge, urgency
from primetime.core.ssh import logins as ssh_logins
from primetime.core.terminal.console import Console
from primetime.drivers.ssh import surveys
from primetime.inventory.records import member_record
from primetime.providers.base import provider_for
from primetime.topology import load, membership
from primetime.topology.membership import Membership
from primetime.topology.secrets import topology as secrets
from primetime.workflows.commands import POLICIES
from primetime.workflows.guards.needed_hosts import NEEDS
from primetime.workflows.guards.policy import Effect, Lock
from roles.hbase.settings import HbaseThrift
from tests.support.actions import ACTIONS, words_of
from tests.support.aws.moto_server import running
from tests.support.docs.ec2_page import write_certificate
from tests.support.hbase.backup_gateway import BackupGateway
from tests.support.hbase.gateway import GatewayServer
from tests.support.servers.ssh_servers import GATE, ROLES, STORE, SshServers

pytestmark = [pytest.mark.release, pytest.mark.needs("ssh")]

LINES = {
    "ssh": "ssh redis-1 -- true",
    "logs": "logs --node redis-1",
    "events": "events quiz",
    "open": "open prometheus --node collector-1",
    "show report": "show report quiz",
    "poll list": "poll list",
    "archive": "archive quiz --to shows",
    "ledger deadletters show": "ledger deadletters show 1",
    "maintain without a host": "maintain",
    "warehouse sql": "warehouse sql 'select 1'",
    "show audience": "show audience quiz",
    "show delete": "show delete pilot --yes",
    "warehouse check": "warehouse check quiz",
    "warehouse export": "warehouse export quiz --to files",
    "audience show": "audience show fans",
    "audience export": "audience export fans",
    "suggest": "suggest u-17",
    "app run": "app run -- true",
    "certificate set": "certificate set chain.pem key.pem",
    "ledger again": "ledger again 01K00000000000000000000001-w00-0000000001",
    "ledger reconcile": "ledger reconcile quiz",
    "rehearse": "rehearse --updates 1 --in 1s --wait 1s",
    "show ready": "show ready quiz --no-trial",
}
WITHOUT_SERVERS = (  # they reach no host, or are not for this provider
    *("init", "check", "completion", "signal", "export", "demo", "validate", "test", "bench", "spool", "scale", "roll"),
    *("up --prepare", "show capacity", "show calendar", "show freeze", "certificate trust", "app build"),
    *("drill --steps", "down --keep-data", "secret keep"),
)
WITH_BACKUP = ("backup list", "backup check", "backup key", "restore")
ALWAYS_ASKING = ("stage", "drill")  # they break hosts, so no answer holds
WITH_PYINFRA = ("converge", "verify")
COUNTED = [
    action
    for action in POLICIES
    if not action.startswith((*WITHOUT_SERVERS, *WITH_BACKUP, *ALWAYS_ASKING, *WITH_PYINFRA))
]
MORE_SURVEYS = {"up": 4, "maintain": 6, "certificate set": 2, "show ready": 2}
MORE_SURVEYS["rehearse"] = 3  # it keeps no answers, and asks which collectors are paused
MORE_SURVEYS |= dict.fromkeys(("secret set", "secret set --from", "secret rotate"), 2)  # they write a record for `plan`
TWO_SERVERS = {"redis": [*STORE, "redis", "monitoring", "warehouse"], "collector": ROLES["collector"]}


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"a" * 40)))
    monkeypatch.setattr(urgency, "LOGIN_S", 60)
    monkeypatch.setattr(surveys, "_surveys", {})
    monkeypatch.setattr(connections, "_routes", {})
    monkeypatch.setattr(host_knowledge, "VALID_S", 3600)  # the counts must not depend on this machine's speed
    monkeypatch.setattr("primetime.core.guards.confirmation._ask", None)  # a command leaves its console there
    with ExitStack() as stack:

        def start_servers(store=GatewayServer, **options):
            servers, gateway = stack.enter_context(closing(SshServers(tmp_path, **options))), store()
            gateway.start()
            secrets.store(load(str(servers.file))).local.set({"redis_controller": "a", "warehouse_controller": "b"})
            servers.ports = {HbaseThrift.port: gateway.port, gateway.regionserver.port: gateway.regionserver.port}
            return servers

        yield start_servers


@pytest.fixture
def moto_server():
    """Only for S3. The usual one comes with an ssh for moto's instances, which forwards no port."""
    with running() as server:
        yield server


def run(servers, line):
    """The exit code of a command line, after which the history was written."""
    words, console, at_end = shlex.split(line), Console(), []
    place = words.index("--") if "--" in words else len(words)
    code = cli._run([*words[:place], "-t", str(servers.file), *words[place:]], console, at_end)
    for step in at_end:
        step(code, console)
    return code


def line_of(action):
    line = LINES.get(action) or (shlex.join(words_of(action)) if action in ACTIONS else action)
    return line.replace("cache-2", "collector-1").replace("cache", "redis")


def write_inputs(servers, action):
    """The files and keys without which the action would end before it reaches a host."""
    folder, declared = servers.folder, yaml.safe_load(servers.file.read_text())
    (folder / "friends.csv").write_text("ann,ben\n")
    (folder / "safe/secrets").mkdir(parents=True)
    (folder / "safe/secrets/redis_shipper").write_text("kept\n")
    if action.startswith("drill"):
        declared["shows"].append("drill")
        steps = "Given a burst of 10 events in 1 s\nThen every event is acknowledged"
        (folder / "burst.feature").write_text(f"Feature: A burst\nScenario: a question\n{steps}\n")
    if action.startswith("app"):
        declared["app"] = {"name": "shop", "source": "app"}
        declared["groups"]["collector"]["roles"].append("app/web")
        (folder / "app").mkdir()
        (folder / "app/Procfile").write_text("web: python3 -m http.server $PORT\n")
        (folder / "app/requirements.txt").touch()
    if action.startswith("certificate"):
        declared["settings"] = {"collector_certificate": "given", "collector_names": ["localhost"]}
        write_certificate(folder, "localhost")
    if action == "certificate renew":  # the stored one is not due, and the issuer is a closed port
        declared["settings"] |= {"collector_acme_dns": "/bin/true", "collector_acme_directory": "https://127.0.0.1:9/"}
        bundle = "".join((folder / name).read_text() for name in ("chain.pem", "key.pem"))
        secrets.store(load(str(servers.file))).local.set({"collector_certificate": bundle})
    servers.file.write_text(yaml.safe_dump(declared))


@pytest.mark.parametrize(("action", "size"), [*((action, 2) for action in COUNTED), ("poll result", 42)])
def test_a_command_logs_in_once_and_surveys_again_only_under_the_lock_or_for_a_write(start, monkeypatch, action, size):
    """Most of them end with an error, because HBase is the only service."""
    monkeypatch.setattr("primetime.core.waiting.deadline", lambda _: 0)  # no service will become healthy
    servers = start(collectors=size, roles=TWO_SERVERS)
    write_inputs(servers, action)
    run(servers, line_of(action))
    expected = MORE_SURVEYS.get(action, 2 if POLICIES[action].lock is Lock.CLUSTER else 1)
    assert (set(servers.logins.values()), max(servers.surveys.values())) == ({1}, expected)


def test_each_command_of_a_declared_backup_logs_in_once(start, moto, monkeypatch):
    """`restore --drill` is left out, because it creates hosts."""
    monkeypatch.setattr("primetime.data.storage.tables.forgotten.PROPAGATION_S", 0)
    boto3.client("s3", region_name="us-east-1", endpoint_url=moto.url).create_bucket(Bucket="evenings")
    servers, counted = start(BackupGateway, roles={"store": STORE}), {}
    backup = {"to": "s3://evenings/shows", "every": "1d", "endpoint": moto.url}
    servers.file.write_text(servers.file.read_text() + yaml.safe_dump({"backup": backup}))
    expected = {"backup key": 2, "backup": 1, "backup list": 0, "backup check": 1, "restore": 2}
    for line in expected:
        code = 3 if line == "backup check" else 0  # a backup without events proves nothing
        assert (run(servers, line), servers.logins.pop("store-1", 0)) == (code, min(1, expected[line])), line
        counted[line] = servers.surveys.pop("store-1", 0)
        for login in ssh_logins._logins.values():  # as after ten idle minutes
            login.close()
    assert counted == expected


@pytest.mark.parametrize("line", ["stage --port 0", "drill burst.feature"])
def test_a_command_that_surveys_for_each_read_still_logs_in_once(start, monkeypatch, line):
    monkeypatch.setattr("primetime.shows.stage.session.Server.run", lambda _, ready: ready())  # instead of Ctrl-C
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr("primetime.shows.drills.runner.READY_S", 0)
    servers = start(collectors=1, roles=TWO_SERVERS)
    write_inputs(servers, line)
    run(servers, line)
    assert servers.logins == dict.fromkeys(servers.names, 1)


@pytest.mark.parametrize(("action", "expected"), [("converge", 5), ("verify", 2)])
def test_the_process_of_pyinfra_uses_the_login_of_its_command(start, action, expected):
    servers = start(roles={"box": ["base"]})
    run(servers, action)
    assert (servers.logins, servers.surveys) == ({"box-1": 1}, {"box-1": expected})


@pytest.mark.parametrize(("action", "sessions"), [("status", 2), ("plan", 3), ("poll close", 2)])
def test_42_collectors_get_one_login_and_a_few_ssh_commands_each(start, monkeypatch, action, sessions):
    monkeypatch.setattr(surveys, "GRACE_S", 60)
    servers = start(collectors=42)
    members = member_record.encode(membership.direct(Membership(), load(str(servers.file)).nodes))
    for name in servers.names:  # as after a converge
        servers.store(name, "records", {member_record.NAME: [1, members]})
    run(servers, line_of(action))
    assert servers.logins == servers.surveys == dict.fromkeys(servers.names, 1)
    assert max(servers.sessions.values()) == sessions


@pytest.mark.parametrize(
    ("line", "host", "code"), [("ssh redis-1 -- exit 7", "redis-1", 7), ("events quiz", "store-1", 0)]
)
def test_a_command_for_one_host_logs_in_only_there_and_at_the_jump_host(start, line, host, code):
    servers = start(collectors=42, jump=GATE)
    assert (run(servers, line), servers.logins) == (code, {GATE: 1, host: 1})


@pytest.mark.parametrize(("action", "code"), [("poll open", 0), ("poll close", 0), ("poll result", 3), ("exec", 0)])
def test_a_command_ends_before_the_survey_of_a_server_that_it_does_not_need(start, monkeypatch, capsys, action, code):
    monkeypatch.setattr("primetime.drivers.ssh.site.CONNECT_S", 60)
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 0.1)
    monkeypatch.setattr(surveys, "GRACE_S", 0)
    servers = start(collectors=1)
    servers.frozen = {"watch-1"}
    assert run(servers, line_of(action)) == code
    assert "watch-1" not in capsys.readouterr().err
    assert "watch-1" in [each.name for each in surveys._surveys.values() if not each.state]


@pytest.mark.parametrize("how", ["frozen", "hanging"])
def test_status_ends_before_the_survey_of_a_hung_server(start, monkeypatch, capsys, how):
    def is_late(survey, usual=surveys.Survey.is_late):
        if survey.name == "collector-1":
            urgency.note_silence(survey.config, survey.name, survey.has_answered)
        return usual(survey)

    monkeypatch.setattr(surveys.Survey, "is_late", is_late)
    monkeypatch.setattr(urgency, "LATE_LOGIN_S", 0)
    servers = start(collectors=1, roles=TWO_SERVERS)
    setattr(servers, how, {"collector-1"})
    assert run(servers, "status") == 3 and "collector-1 does not answer" in capsys.readouterr().err
    assert [each.name for each in surveys._surveys.values() if not each.state] == ["collector-1"]


@pytest.mark.parametrize("action", ["ssh", "exec", "logs", "events"])
def test_nothing_runs_on_the_server_of_another_topology(start, action):
    servers = start(collectors=1, roles=TWO_SERVERS)
    servers.store("redis-1", "claim", {"format": 1, "topology": "other", "node": "redis-1", "is_released": False})
    assert run(servers, line_of(action)) and servers.sessions["redis-1"] == servers.surveys["redis-1"] == 1


def test_records_are_read_anew_under_the_lock_and_for_a_write(start):
    servers = start(collectors=1, roles=TWO_SERVERS)
    site = (topology := load(str(servers.file))).servers.site
    with host_knowledge.of_command():
        assert site.read("guard") == ""
        servers.store("collector-1", "records", {"guard": [1, "of a colleague"]})
        with provider_for(topology).lock("converge"):
            assert site.read("guard") == "of a colleague" and "converge" in site.survey()[0].lock_holder
            servers.store("collector-1", "records", {"places": [1, "written without the lock"]})
            site.write("guard", "ours")
            assert (site.read("guard"), site.read("places")) == ("ours", "written without the lock")


def test_the_newest_record_and_secret_count_although_their_server_is_not_needed(start, monkeypatch, tmp_path):
    monkeypatch.setattr(surveys, "GRACE_S", 60)
    servers = start(collectors=1)
    secrets.store(topology := load(str(servers.file))).set({"redis_controller": "newest"})
    for name in set(servers.names) - {"watch-1"}:
        (servers.folder / name / "secrets/redis_controller").unlink()
    servers.store("watch-1", "records", {"guard": [2, "newest"]})
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "colleague"))
    secrets.store(topology).file.unlink(missing_ok=True)
    monkeypatch.setattr("primetime.topology.secrets.on_servers._read", {})
    with host_knowledge.of_command(NEEDS["poll open"]):
        assert topology.servers.site.read("guard") == secrets.value(topology, "redis_controller").text == "newest"


def test_each_action_with_a_guard_waits_for_all_servers():
    for policy in (POLICIES[action] for action in NEEDS):
        assert (policy.lock, policy.harm) == (Lock.NONE, "") and policy.effect is not Effect.DESTROYS
        assert not (policy.deletes_data or policy.applies_checkout)
