"""A service gets its last working files back, unless that is not safe. The real operations run on simulated hosts."""

import os
from types import SimpleNamespace

import pytest

from primetime.converge import this_host
from primetime.converge.dry_run.plan import performed_changes
from primetime.converge.put_back import changes
from primetime.topology.membership import Membership
from primetime.topology.secrets.value import Value
from tests.support import project_deploys, simulated_service
from tests.support.project_deploys import outcomes, prepared, run

pytestmark = pytest.mark.merge

IMPORTS = (
    "from io import StringIO; from primetime.converge import reloads, systemd_unit",
    "from primetime.converge.operations import secret_file, unpack_tar",
    "from primetime.topology.secrets.value import Value",
    "from pyinfra.operations import systemd; from pyinfra.operations.util import all_changed, any_changed",
    "put = lambda text, dest='/etc/trial/conf', **more: files.put(src=StringIO(text), dest=dest, **more)",
    "keep = lambda *given, unit='unit', **more: systemd_unit.keep('trial', 'it', *given, src=StringIO(unit), **more)",
)
RELOAD = "keep(); reloads.reload('trial', conf, name='Reload')"
SIGHUP = (
    "keep(); reloads.by_sighup('trial', conf, name='Reload', reads=[], loaded='cat $ROOT/reloads', refusal='refus')"
)
PLAIN = "systemd.service('trial', name='Restart', restarted=True, _if=conf.did_change)"
HALT = "server.shell(commands='false')"  # stands for a kill
PUT_BACK = "Its last working files were put back, and it runs on them. The change is still pending."


class Hosts:
    def __init__(self, project, folder):
        self.project = project
        self.a = folder / "a"
        self.b = folder / "b"
        self.changed = []

    def prepare(self, *lines, only="a"):
        code = [f"if host.name in {only!r}:", *(f"    {line}" for line in lines)]
        return prepared(self.project, *IMPORTS, *code, keeps_records=True)

    def converge(self, *lines, only="a"):
        """Host → the text of its failure."""
        for root in (self.a, self.b):
            (root / "calls").write_text("")
        state = self.prepare(*lines, only=only)
        failures, _ = run(state, is_killed=HALT in lines)
        self.changed = [change.operation.rpartition(" | ")[2] for change in performed_changes(state)]
        return {failure["host"]: failure["said"] for failure in failures}

    def read(self, path):
        return (self.a / path).read_text()

    def kept(self):
        return sorted((self.a / "var/lib").glob("primetime-kept/*/*"))


@pytest.fixture
def hosts(project, tmp_path, monkeypatch):
    """Both run the service as an earlier version has left it, without any copies."""
    monkeypatch.setattr(project_deploys, "NamedLocalConnector", simulated_service.create_hosts(tmp_path))
    for root in (tmp_path / "a", tmp_path / "b"):
        (root / "etc/trial/conf").write_text("good")
        (root / "etc/trial/conf").chmod(0o640)
        (root / "etc/systemd/system/trial.service").write_text("unit")
        (root / "etc/systemd/system/trial.service").chmod(0o644)
        (root / "loaded").write_text("good")
        (root / "state").write_text("ActiveState=active\nSubState=running\nInvocationID=first\nNRestarts=0\n")
    return Hosts(project, tmp_path)


def attributes(path):
    return path.read_text(), path.stat().st_mode, path.stat().st_mtime_ns


def test_a_change_that_works_has_only_its_own_operations_and_leaves_no_copy(hosts):
    assert hosts.converge("keep(put('better', name='Write'))") == {}
    assert hosts.changed == ["Write", "Restart it on its new unit"]
    assert hosts.read("loaded") == "better"
    assert not (hosts.a / "var/lib/primetime-kept").exists()


@pytest.mark.parametrize("text", ["broken", "crashing"])
def test_a_service_that_does_not_start_runs_on_its_earlier_files_again(hosts, text):
    before = attributes(hosts.a / "etc/trial/conf")
    failure = hosts.converge(f"keep(put({text!r}, mode='600'), put('new', '/etc/trial/more'), unit='other')")["a"]
    changed = "/etc/trial/conf, /etc/trial/more, /etc/systemd/system/trial.service"
    assert f"trial does not start after the change of {changed}:\n  cannot use {text}\n{PUT_BACK}" in failure
    assert attributes(hosts.a / "etc/trial/conf") == before
    assert not (hosts.a / "etc/trial/more").exists()
    assert hosts.read("etc/systemd/system/trial.service") == "unit"
    assert hosts.read("calls").split() == ["daemon-reload", "restart", "daemon-reload", "restart"]
    assert "ActiveState=active" in hosts.read("state") and not hosts.kept()


def test_a_file_that_was_put_back_is_no_change(hosts):
    lines = ["put('new', '/etc/trial/other', name='Write another')", "keep(put('broken', name='Write'), _serial=True)"]
    assert PUT_BACK in hosts.converge(*lines, only="ab")["a"]
    assert hosts.changed == ["Write another"] * 2


def test_a_refused_reload_leaves_no_change(hosts):
    lines = ["conf = put('broken', name='Write')", "reloads.reload('trial', conf, name='Reload')"]
    assert PUT_BACK in hosts.converge("keep()", *lines)["a"]
    assert hosts.changed == []


def test_a_repeated_attempt_does_not_succeed_on_the_earlier_files(hosts):
    retrying = "with host.deploy('Trial', {'_retries': 1, '_retry_delay': 0}, None): keep(put('broken'))"
    assert PUT_BACK in hosts.converge(retrying)["a"]


def test_of_a_folder_only_the_copied_files_are_put_back(hosts):
    hosts.project.write("folder/conf", "broken")
    uploading = "files.put(src=StringIO('data'), dest='/etc/trial/upload')"
    assert PUT_BACK in hosts.converge("synced = files.sync('folder', '/etc/trial')", uploading, "keep(synced)")["a"]
    assert (hosts.read("etc/trial/conf"), hosts.read("etc/trial/upload")) == ("good", "data")


def test_a_host_that_waits_for_its_turn_gets_its_files_back_without_a_restart(hosts):
    before = attributes(hosts.b / "etc/trial/conf")
    failures = hosts.converge("keep(put('broken'), _serial=True)", only="ab")
    assert list(failures) == ["a"] and "with the earlier files again: b." in failures["a"]
    assert attributes(hosts.b / "etc/trial/conf") == before
    assert (hosts.b / "calls").read_text() == ""


@pytest.mark.parametrize(("reload", "call"), [(RELOAD, "reload"), (SIGHUP, "kill")])
def test_a_refused_reload_gets_the_earlier_file_back_without_a_restart(hosts, reload, call):
    failure = hosts.converge("conf = put('broken')", reload)["a"]
    assert f"trial does not reload after the change of /etc/trial/conf:\n  refused: broken\n{PUT_BACK}" in failure
    assert hosts.read("etc/trial/conf") == "good"
    assert hosts.read("calls").split() == [call, call]


@pytest.mark.parametrize(("apply", "call"), [("keep(conf)", "restart"), (RELOAD, "reload"), (SIGHUP, "kill")])
def test_the_next_converge_applies_what_an_interrupted_one_has_written(hosts, apply, call):
    hosts.converge("conf = put('better')", HALT, apply)
    assert hosts.read("loaded") == "good"
    assert hosts.converge("conf = put('better')", apply) == {}
    assert (hosts.read("loaded"), hosts.read("calls").split(), hosts.kept()) == ("better", [call], [])


def test_after_an_interruption_the_copy_is_private_and_outlasts_another_change(hosts):
    hosts.converge("conf = put('broken')", HALT, "keep(conf)")
    [copy] = [path for path in hosts.kept() if path.name != "index.json"]
    assert (copy.stat().st_mode & 0o777, copy.parent.stat().st_mode & 0o777) == (0o640, 0o700)
    assert PUT_BACK in hosts.converge("keep(put('broken again'))")["a"]
    assert hosts.read("etc/trial/conf") == "good"


def test_files_on_which_it_has_started_meanwhile_are_the_last_working_ones(hosts):
    hosts.converge("conf = put('better')", HALT, "keep(conf)")
    hosts.converge("server.shell(commands='sleep 0.05; systemctl restart trial')")
    assert hosts.converge("keep(put('better'))") == {} and hosts.changed == []
    assert PUT_BACK in hosts.converge("keep(put('broken'))")["a"]
    assert hosts.read("loaded") == "better"


def test_a_failure_on_the_earlier_files_too_is_told_and_keeps_the_copies(hosts):
    (hosts.a / "etc/trial/conf").write_text("broken by hand")
    assert "but it fails with them too: cannot use broken by hand" in hosts.converge("keep(put('broken'))")["a"]
    assert hosts.kept()


def assert_nothing_is_put_back(hosts, lines, because):
    failure = hosts.converge(*lines)["a"]
    assert f"Nothing was put back, because {because}" in failure
    assert "broken" in hosts.read("etc/trial/conf")
    assert hosts.changed


def test_nothing_is_put_back_at_a_first_start(hosts):
    (hosts.a / "state").write_text("ActiveState=inactive\nSubState=dead\n")
    assert_nothing_is_put_back(hosts, ["keep(put('broken'))"], "it did not run before")


def test_nothing_is_put_back_after_an_operation_that_cannot_be_undone(hosts):
    lines = ["keep(server.shell(name='Upgrade', commands='true'), put('broken'))"]
    assert_nothing_is_put_back(hosts, lines, '"Trial | Upgrade" cannot be undone')


def test_nothing_is_put_back_after_a_new_bundle(hosts):
    bundle = hosts.a / "opt/primetime/trial-2"
    bundle.mkdir()
    lines = [f"unpack_tar('no.tar', '{bundle}')", f"keep(put('broken'), unit='ExecStart={bundle}/run')"]
    assert_nothing_is_put_back(hosts, lines, "/opt/primetime/trial-2 is a new version of the program")


@pytest.mark.parametrize("stores", [True, False])
def test_a_program_is_put_back_only_if_it_cannot_have_stored_anything(hosts, stores):
    (hosts.a / "etc/trial/conf").chmod(0o755)
    folders = "/var/lib/trial" if stores else ""
    facts = f"ExecStart={{ path={hosts.a}/etc/trial/conf ; }}\nProtectSystem=strict\nReadWritePaths={folders}\n"
    (hosts.a / "facts").write_text(facts)
    failure = hosts.converge("keep(put('broken'))")["a"]
    assert ("Nothing was put back, because /etc/trial/conf is a new version" if stores else PUT_BACK) in failure


def test_nothing_is_put_back_in_a_step_of_the_store_s_members(hosts, monkeypatch):
    step = Membership(members={"zookeeper": ["b"]}, before={"zookeeper": ["a", "b"]})
    monkeypatch.setattr(changes, "_has_topology", lambda: True)
    monkeypatch.setattr(this_host, "membership", lambda: step)
    assert_nothing_is_put_back(hosts, ["keep(put('broken'))"], "the store's members are changing: zookeeper leaves a")


@pytest.mark.parametrize(
    ("earlier", "other_group", "is_put_back"),
    [("old-password", "shipper", False), ("new-password", "shipper", True), ("old-password", "balancer", True)],
)
def test_a_secret_file_is_put_back_unless_other_hosts_need_its_new_secret(
    hosts, monkeypatch, earlier, other_group, is_put_back
):
    nodes = [SimpleNamespace(name="a", groups=["trial"]), SimpleNamespace(name="b", groups=[other_group])]
    stored = {"trial_login": Value("trial_login", "new-password")}
    monkeypatch.setattr(changes, "_has_topology", lambda: True)
    monkeypatch.setattr(this_host, "membership", Membership)
    monkeypatch.setattr(this_host, "declared_topology", lambda: SimpleNamespace(nodes=nodes))
    monkeypatch.setattr(changes.secrets, "store", lambda topology: stored)
    monkeypatch.setattr(changes.secrets, "readable", lambda _, groups: [] if "balancer" in groups else list(stored))
    (hosts.a / "etc/trial/conf").write_text(earlier)
    owners = f"user='{os.getuid()}', group='{os.getgid()}'"
    failure = hosts.converge(
        f"keep(secret_file(Value('conf', 'broken new-password'), '/etc/trial/conf', '600', {owners}))"
    )
    assert (PUT_BACK if is_put_back else "other hosts may already use the rotated trial_login") in failure["a"]
    assert (hosts.read("etc/trial/conf") == earlier) is is_put_back
    assert "new-password" not in failure["a"]


@pytest.mark.parametrize("text", ["broken", "crashing", "ending"])
@pytest.mark.parametrize("restart", [PLAIN, "server.service('trial', restarted=True)"])
def test_a_service_of_plain_pyinfra_gets_its_earlier_file_back(hosts, restart, text):
    assert PUT_BACK in hosts.converge(f"conf = put({text!r})", restart)["a"]
    assert hosts.read("etc/trial/conf") == "good" and "ActiveState=active" in hosts.read("state")
    assert hosts.converge("conf = put('good')", PLAIN) == {} and hosts.changed == []
    assert not (hosts.a / "var/lib/primetime-kept").exists()


def test_a_file_goes_back_if_the_role_s_own_check_fails_before_the_restart(hosts):
    check = "server.shell('false', _if=conf.did_change)"
    failures = hosts.converge("conf = put('broken')", check, PLAIN)
    assert "trial had not taken the change of /etc/trial/conf, so that was put back." in failures["a"]
    assert (hosts.read("etc/trial/conf"), hosts.kept(), hosts.changed) == ("good", [], [])


def test_a_plain_reload_gets_the_earlier_file_back(hosts):
    reload = "systemd.service('trial.service', reloaded=True, _if=conf.did_change)"
    assert PUT_BACK in hosts.converge("conf = put('broken')", reload)["a"]
    assert hosts.read("calls").split() == ["reload", "reload"]


def test_a_corrected_file_starts_a_service_that_has_used_up_its_start_limit(hosts):
    (hosts.a / "state").write_text("ActiveState=failed\nSubState=failed\n")
    (hosts.a / "start-limit-hit").touch()
    assert hosts.converge("conf = put('better')", PLAIN) == {}
    assert hosts.read("loaded") == "better"


def test_a_reload_is_not_blamed_on_a_file_with_a_longer_name(hosts):
    lines = [
        "local = put('new', '/etc/trial/conf.local'); conf = put('broken')",
        "reloads.reload('trial', conf, name='Reload'); reloads.reload('trial.service', local, name='Other')",
    ]
    said = hosts.converge(*lines)["a"]
    assert "after the change of /etc/trial/conf:" in said
    assert "had not taken the change of /etc/trial/conf.local, so that was put back" in said
    assert not (hosts.a / "etc/trial/conf.local").exists() and hosts.changed == []


@pytest.mark.parametrize(
    "restart",
    [
        PLAIN,
        PLAIN.replace("conf.did_change", "[any_changed(conf)]"),
        PLAIN.replace("conf.did_change", "lambda: any(each.did_change() for each in by_name.values())"),
        "systemd.service('trial', restarted=conf.changed)",
        "server.shell('systemctl restart trial', _if=conf.did_change)",
    ],
)
def test_a_plain_restart_that_is_due_is_drift_until_the_next_converge_runs_it(hosts, restart):
    write = "conf = put('better'); by_name = {'conf': conf}"
    hosts.converge(write, "is_new = conf.changed" if "changed)" in restart else "pass", HALT, restart)
    assert hosts.read("loaded") == "good"
    assert outcomes(hosts.prepare(write, restart)) == ["same", "changes"]
    assert hosts.converge(write, restart) == {}
    assert hosts.read("loaded") == "better"
    assert hosts.converge(write, restart) == {} and hosts.changed == []
    assert not (hosts.a / "var/lib/primetime-kept/due.json").exists()


def test_of_two_handlers_only_the_one_that_has_not_run_is_due(hosts):
    first = "conf = put('better'); server.shell(name='Migrate', commands='true', _if=conf.did_change)"
    hosts.converge(first, HALT, PLAIN)
    hosts.converge(first, PLAIN)
    assert hosts.changed == ["Restart"]


def test_a_handler_that_has_failed_is_due_also_when_it_is_corrected_and_renamed(hosts):
    hosts.converge("conf = put('better')", "server.shell(name='Migate', commands='false', _if=conf.did_change)")
    hosts.converge("conf = put('better')", "server.shell(name='Migrate', commands='true', _if=conf.did_change)")
    assert hosts.changed == ["Migrate"]


def test_a_handler_that_waits_for_two_changes_is_not_due_after_one(hosts):
    writes = "conf = put('better'); other = put('good', '/etc/trial/other')"
    hosts.converge("put('good', '/etc/trial/other')")
    restart = PLAIN.replace("conf.did_change", "all_changed(conf, other)")
    hosts.converge(writes, HALT, restart)
    assert hosts.converge(writes, restart) == {} and hosts.changed == []


def test_the_record_adds_nothing_to_the_output_that_a_handler_reads(hosts):
    restart = PLAIN.replace("conf.did_change", "lambda: asked.stdout == 'yes'")
    assert hosts.converge("asked = server.shell('echo yes')", restart) == {}
    assert hosts.read("calls").split() == ["restart"]


@pytest.mark.parametrize("restart", [PLAIN, "keep(conf)"])
def test_a_write_that_has_failed_restarts_nothing(hosts, restart):
    failing = "conf = secret_file(Value('conf', 'better'), '/etc/trial/conf', '600', tested_by='false')"
    assert hosts.converge(failing, restart)
    assert hosts.converge("conf = put('good')", restart) == {}
    assert hosts.read("calls") == ""
