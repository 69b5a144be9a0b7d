"""Which calls of on_host.py the real operations make, and what follows from their answers, which are scripted."""

import json

import pytest
from pyinfra.api import StringCommand
from pyinfra.connectors.util import CommandOutput, OutputLine

from primetime.converge import host_programs
from primetime.converge.facts.fast_ssh import NamedLocalConnector
from primetime.converge.put_back import on_host, watch
from tests.support import project_deploys
from tests.support.project_deploys import prepared, run

IMPORTS = (
    "from io import StringIO; from primetime.converge.put_back.watch import watch",
    "put = lambda path, **more: files.put(name=path, src=StringIO('new'), dest=path, create_remote_dir=False, **more)",
    "shop = watch('shop')",
    "restart = lambda **more: shop.try_starts(server.shell(['prepare', 'systemctl restart shop'], **more))",
    "reload = lambda *written: shop.try_reload("
    "server.shell('reload shop'), 'reload', watch('shop.service').keep_before(*written, by_reload=True), '', '')",
)
CHANGE = "shop.keep_before(put('/conf'))"
PUT_BACK = False, f"{on_host.PUT_BACK}, and it runs on them."


class Hosts:
    """Nothing runs. `calls` has each changing command, and `answers` is by host and function of on_host.py."""

    def __init__(self, project, monkeypatch):
        self.project = project
        self.state = "active"
        self.unfinished = []
        self.answers = {}
        self.calls = []
        self.arguments = {}
        self.options = {}  # pyinfra's, of each host's last command
        hosts = self

        class Connector(NamedLocalConnector):
            def run_shell_command(self, command, *_, **arguments):
                hosts.options[self.host.name] = arguments
                is_done, line = hosts.answer(
                    self.host.name, StringCommand(command).get_raw_value(), arguments.get("_stdin")
                )
                return is_done, CommandOutput([OutputLine("stdout", text) for text in line.splitlines()])

            def put_file(self, _, path, *__, **___):
                return hosts.answer(self.host.name, f"write {path}", None)[0]

        monkeypatch.setattr(project_deploys, "NamedLocalConnector", Connector)
        monkeypatch.setattr(watch, "is_active", lambda _: self.state == "active")
        monkeypatch.setattr(watch, "state_of", lambda _: {"ActiveState": self.state})
        for module in (watch, host_programs):
            monkeypatch.setattr(module, "source_of_call", lambda _, function, **given: json.dumps([function, given]))

    def answer(self, host, line, call):
        if line.startswith("ls "):
            return True, "shop" if self.unfinished else ""
        if call:
            line, arguments = json.loads(call)
            self.arguments[line] = arguments
        if line == "unfinished":
            return True, json.dumps(self.unfinished)
        if (call and line != "put_back_untaken") or line.startswith(("write", "prepare", "reload", "systemctl")):
            self.calls.append(f"{host} {line}")
        if call and "verdict" in arguments:
            return True, "{}"
        return self.answers.get(f"{host} {line}", (True, '[[], ""]' if line == "put_back_untaken" else ""))

    def prepare(self, *lines, only="a"):
        code = [f"if host.name in {only!r}:", *(f"    {line}" for line in (*IMPORTS, *lines))]
        self.converging = prepared(self.project, *code)
        self.a, self.b = self.converging.inventory
        return watch._watches[self.a]["shop"]

    def converge(self, *lines, only="a"):
        """The text of the first failure."""
        self.prepare(*lines, only=only)
        failures, _ = run(self.converging)
        return failures[0]["said"] if failures else ""

    def undone(self, host):
        names = (min(self.converging.get_op_meta(each).names) for each in watch.list_undone(host))
        return sorted(name.rpartition(" | ")[2] for name in names)


@pytest.fixture
def hosts(project, monkeypatch):
    return Hosts(project, monkeypatch)


def test_a_file_is_kept_before_its_write_and_only_the_restart_is_a_trial(hosts):
    hosts.prepare(CHANGE, "restart()")
    assert hosts.calls == []
    assert run(hosts.converging) == ([], [])
    assert hosts.calls == ["a save", "a write /conf", "a prepare", "a start"]
    assert hosts.arguments["save"] == {"service": "shop", "keys": ["/conf"], "risk": "", "secrets": {}}
    assert hosts.arguments["start"] == {"service": "shop", "command": "systemctl restart shop", "versions": []}


def test_a_service_has_one_watch_under_both_of_its_names(hosts):
    hosts.prepare("shop.keep_before(put('/etc'), put('/unit'))", "restart()", "reload(put('/etc/part'), put('/rules'))")
    readers = [watch.list_readers(hosts.a, path) for path in ("/unit", "/etc/part", "/rules/one", "/rules.local")]
    assert readers == [{"shop": "restart"}, {"shop": "restart"}, {"shop": "reload"}, {}]
    assert [watch.is_watched(hosts.a, name) for name in ("shop", "shop.service", "mail")] == [True, True, False]
    assert sum(watch.is_tried(hosts.a, each) for each in hosts.converging.ops[hosts.a]) == 2


def test_of_a_folder_all_copied_files_are_kept(hosts):
    hosts.project.write("folder/one", "1")
    hosts.project.write("folder/two", "2")
    hosts.converge("shop.keep_before(files.sync('folder', '/etc/shop'))")
    assert {"/etc/shop/one", "/etc/shop/two"} <= set(hosts.arguments["save"]["keys"])


@pytest.mark.parametrize("needs_login", [False, True])
def test_a_change_that_can_prevent_logins_is_confirmed_by_one_and_put_back_at_any_risk(hosts, monkeypatch, needs_login):
    monkeypatch.setattr(watch, "_confirm_by_login", lambda _: None)
    hosts.converge(
        f"shop.needs_login = {needs_login}", "shop.keep_before(server.shell('up', name='Upgrade'))", "restart()"
    )
    assert hosts.arguments["save"]["keys"] == ['"Trial | Upgrade"']
    assert bool(hosts.arguments["save"]["risk"]) is not needs_login
    assert ("login_within_s" in hosts.arguments["start"]) is needs_login


@pytest.mark.parametrize(
    ("state", "unfinished", "calls"),
    [
        ("inactive", [], ["write /conf", "prepare", "systemctl restart shop"]),
        ("failed", [], ["write /conf", "prepare", "systemctl reset-failed shop; systemctl restart shop"]),
        ("failed", ["/conf"], ["save", "write /conf", "prepare", "start"]),
    ],
)
def test_a_first_start_is_no_trial_unless_an_earlier_converge_has_left_copies(hosts, state, unfinished, calls):
    hosts.state, hosts.unfinished = state, unfinished
    hosts.answers[f"a {calls[-1]}"] = False, "it fails"
    failure = hosts.converge(CHANGE, "restart()")
    assert hosts.calls == [f"a {call}" for call in calls]
    assert "it fails" in failure and (watch.DID_NOT_RUN in failure) == (not unfinished)


def test_a_reload_is_a_trial_also_after_a_first_start(hosts):
    hosts.state = "inactive"
    hosts.converge("reload(put('/rules'))")
    assert hosts.calls == ["a write /rules", "a reload"]


@pytest.mark.parametrize(
    ("unfinished", "is_restart", "is_reload"),
    [([], False, False), (["/conf"], True, False), (["/rules/a"], False, True)],
)
def test_an_unfinished_change_is_due_for_what_applies_its_file(hosts, unfinished, is_restart, is_reload):
    hosts.unfinished = unfinished
    shop = hosts.prepare(CHANGE, "reload(put('/rules'))")
    assert (shop.is_restart_unfinished(), shop.is_reload_unfinished(["/rules"])) == (is_restart, is_reload)


@pytest.mark.parametrize(
    ("function", "answer", "undone"),
    [
        ("start", PUT_BACK, ["/conf", "/rules"]),
        ("reload", PUT_BACK, ["/rules"]),
        ("start", (False, "Nothing was put back."), []),
    ],
)
def test_only_the_files_that_came_back_are_no_change(hosts, function, answer, undone):
    hosts.answers[f"a {function}"] = answer
    assert answer[1] in hosts.converge(CHANGE, "reload(put('/rules'))", "restart()")
    assert hosts.undone(hosts.a) == undone


@pytest.mark.parametrize(
    ("state", "call", "attempts"), [("active", "start", 1), ("inactive", "systemctl restart shop", 2)]
)
def test_only_a_first_start_is_attempted_again(hosts, state, call, attempts):
    hosts.state = state
    hosts.answers[f"a {call}"] = PUT_BACK
    assert hosts.converge(CHANGE, "restart(_retries=1, _retry_delay=0)")
    assert hosts.calls.count(f"a {call}") == attempts


@pytest.mark.parametrize(
    ("failing", "is_serial", "answer", "calls"),
    [
        ("a", True, (True, "a banner\nand more\ntrue"), ["withdraw"]),
        ("a", True, (True, "false"), ["withdraw", "prepare", "start"]),
        ("a", True, (False, "true"), ["withdraw", "prepare", "start"]),
        ("a", False, (True, "true"), ["prepare", "start"]),
        ("b", True, (True, "true"), ["prepare", "start"]),
    ],
)
def test_only_a_host_that_waits_for_its_turn_gets_its_files_back(hosts, failing, is_serial, answer, calls):
    other = "ab".replace(failing, "")
    hosts.answers = {f"{failing} start": PUT_BACK, f"{other} withdraw": answer}
    failure = hosts.converge(CHANGE, f"restart(_serial={is_serial})", only="ab")
    is_withdrawn = calls == ["withdraw"]
    later = [call[2:] for call in hosts.calls if call[0] == other][2:]
    assert later[:1] == calls[:1] and set(later) <= set(calls) and f"{failing} withdraw" not in hosts.calls
    assert (f"with the earlier files again: {other}." in failure) is is_withdrawn
    assert hosts.undone(getattr(hosts, other)) == ["/conf"] * is_withdrawn


def test_a_waiting_host_is_reached_with_the_options_of_its_operation(hosts):
    hosts.answers = {"a start": PUT_BACK, "b withdraw": (True, "true")}
    hosts.converge(CHANGE, "restart(_serial=True, _timeout=7)", only="ab")
    assert (hosts.calls[-1], hosts.options["b"]["_timeout"]) == ("b withdraw", 7)


def test_a_host_on_which_the_service_is_not_watched_has_nothing_to_withdraw(hosts):
    hosts.answers["a start"] = PUT_BACK
    restart = "restarted = server.shell('systemctl restart mail', _serial=True)"
    assert hosts.converge(restart, "host.name == 'a' and watch('mail').try_starts(restarted)", only="ab")
    assert "b withdraw" not in hosts.calls


def test_an_operation_still_reads_its_later_facts_after_its_first_command(hosts):
    hosts.prepare(
        "from pyinfra.api import operation; from pyinfra.facts.server import Command",
        "def steps(): yield 'write'; host.get_fact(Command, 'prepare'); yield 'reload'",
        "shop.keep_before(operation()(steps)())",
    )
    hosts.calls.clear()
    run(hosts.converging)
    assert hosts.calls == ["a save", "a write", "a prepare", "a reload"]


def test_a_host_without_the_failed_operation_keeps_its_files(hosts):
    hosts.answers["a start"] = PUT_BACK
    assert hosts.converge(CHANGE, "host.name == 'a' and restart(_serial=True)", only="ab").endswith(PUT_BACK[1])
    assert "b withdraw" not in hosts.calls


@pytest.mark.parametrize(
    ("mail", "verdict"),
    [
        ("mail.try_starts(server.shell('true'))", ["mail, which depends on shop, does not run", ["refused"]]),
        ("mail.keep_before(put('/mail')); mail.try_starts(server.shell('true'))", True),
    ],
)
def test_a_dependent_that_stops_fails_the_trial_unless_its_own_files_change_too(hosts, mail, verdict):
    hosts.answers["a start"] = True, json.dumps({"answers": {}, "stopped": {"mail.service": ["refused"]}})
    hosts.converge(CHANGE, "restart()", "mail = watch('mail')", mail)
    assert hosts.arguments["start"]["expected"] == {"later": ["mail"]}
    assert hosts.arguments["start"]["verdict"] == verdict


@pytest.mark.parametrize(("state", "unproved"), [("active", []), ("inactive", [("a", "shop")])])
def test_a_start_without_a_trial_is_reported(hosts, state, unproved):
    hosts.state = state
    hosts.converge(CHANGE, "restart()")
    assert watch.list_unproved(hosts.converging) == unproved


def test_a_service_that_was_silent_after_the_last_converge_is_reported_without_a_change(hosts):
    hosts.prepare()
    watch.list_kept(hosts.a).append("/run/primetime-silent-shop")
    assert watch.list_unproved(hosts.converging) == [("a", "shop")]


def test_an_upload_is_no_trial(hosts):
    assert (hosts.converge("shop.try_starts(put('/conf'))"), hosts.calls) == ("", ["a write /conf"])


@pytest.mark.parametrize(
    ("risk", "note", "undone"),
    [
        ("", "shop had not taken the change of /rules, so that was put back.", ["/rules"]),
        ("it is new", "shop has not taken the change of /rules, which stays, because it is new.", []),
    ],
)
def test_after_any_failure_the_files_go_back_that_the_service_has_not_taken(hosts, risk, note, undone):
    hosts.answers["a test it"] = False, "it is wrong"
    hosts.answers["a put_back_untaken"] = True, json.dumps([["/rules"], risk])
    failure = hosts.converge(CHANGE, "restart()", "rules = put('/rules')", "server.shell('test it')", "reload(rules)")
    assert failure.splitlines() == ["it is wrong", note]
    assert hosts.undone(hosts.a) == undone


def test_copies_stay_if_the_service_fails_with_them_too(hosts):
    hosts.answers["a start"] = False, f"{on_host.PUT_BACK}, but it fails with them too"
    hosts.converge(CHANGE, "restart()")
    assert "put_back_untaken" not in hosts.arguments


def test_a_failed_first_start_names_the_files_that_its_role_writes_later(hosts):
    hosts.state = "inactive"
    hosts.answers["a systemctl restart shop"] = False, "it fails"
    failure = hosts.converge("put('/earlier')", "restart()", "put('/conf')")
    assert "Only after this start does the role write /conf." in failure and "move this operation below" in failure
