"""The next step after `up`, `converge` and `verify`, and hosts that were never converged."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime import cli
from primetime.cli import ledger, next_steps
from primetime.converge import ConvergeReport
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.inventory.records import converge_record
from primetime.providers import unconverged
from primetime.providers.base import Created, UpOptions
from primetime.shows.rehearsal import record
from primetime.topology import advice, load
from primetime.workflows.lifecycle.converge import Converged

DEMO = load("demo")


def words(step):
    return step.partition("primetime ")[2].replace(" -t demo", "")


@pytest.mark.parametrize(
    ("provider", "created", "step"),
    [
        ("nspawn", Created(changed=1), "converge"),
        ("ssh", Created(changed=1), "converge"),
        ("processes", Created(), "status"),
        ("ec2", Created(), "status"),
        ("ec2", Created(serving=object()), "verify"),
        ("ec2", Created(details={"parked": True}), ""),
    ],
)
def test_after_up_only_hosts_that_need_it_are_converged(provider, created, step):
    assert words(next_steps.after_up(replace(DEMO, provider=provider), UpOptions(), created)) == step


@pytest.mark.parametrize(
    ("store", "changed", "step"),
    [({}, 0, "status"), ({}, 1, "converge"), ({"version primetime": "0.10.0"}, 0, "converge"), (None, 0, "converge")],
)
def test_an_unchanged_up_leads_to_a_converge_only_if_one_is_due(monkeypatch, store, changed, step):
    """`store` is how the record of one host differs from the checkout. None: it was never converged."""
    recorded = converge_record.declared(DEMO)
    inputs = recorded.pop("store-1")
    recorded |= {} if store is None else {"store-1": inputs | store}
    monkeypatch.setattr(converge_record, "read", lambda _: recorded)
    assert words(next_steps.after_up(DEMO, UpOptions(), Created(changed=changed))) == step


def test_on_air_no_step_changes_or_loads_the_cluster(monkeypatch):
    monkeypatch.setattr(advice, "_is_on_air", lambda _: True)
    assert words(next_steps.after_up(DEMO, UpOptions(), Created())) == "status"
    assert words(next_steps.after_verify(DEMO, has_passed=True, has_unconverged_hosts=False)) == "status"


@pytest.mark.parametrize(
    ("changed", "dry", "undeclared", "step"),
    [(1, True, [], "converge --node redis-1"), (0, True, [], ""), (1, False, [], "verify"), (1, False, ["x-1"], "")],
)
def test_a_dry_run_leads_to_its_converge_and_that_to_verify(changed, dry, undeclared, step):
    converged = Converged(ConvergeReport(changed, 1, (), ()), undeclared, "")
    assert words(next_steps.after_converge(DEMO, converged, ["--node", "redis-1"], dry=dry)) == step


@pytest.mark.parametrize(("certificate", "step"), [(None, "rehearse --updates 1e4"), ({}, "status")])
def test_verify_leads_to_a_rehearsal_only_once(monkeypatch, certificate, step):
    monkeypatch.setattr(record, "last_certificate", lambda _: certificate)
    assert words(next_steps.after_verify(DEMO, has_passed=True, has_unconverged_hosts=False)) == step


@pytest.mark.parametrize(("mode", "printed"), [({}, "next: a\n"), ({"quiet": True}, ""), ({"as_json": True}, "")])
def test_the_step_stays_out_of_what_scripts_read(capsys, mode, printed):
    Console(**mode).print_next_step("a")
    assert tuple(capsys.readouterr()) == ("", printed)


@pytest.mark.parametrize(
    ("new", "hint"),
    [([], "its own hint"), (["store-1"], "store-1 was never converged: run bin/primetime converge -t demo")],
)
def test_a_closed_port_is_explained_by_a_host_that_was_never_converged(tmp_path, monkeypatch, capsys, new, hint):
    for node in DEMO.nodes:
        (tmp_path / node.name).mkdir()
        if node.name not in new:
            (tmp_path / node.name / "version").touch()

    def host(name):
        def run(script, _):
            if name == "watch-1":
                raise PrimetimeError("watch-1 does not answer")
            return subprocess.getoutput(script.replace("/etc/primetime", str(tmp_path / name)))

        return SimpleNamespace(run=run)

    def fail(arguments, _):
        load(arguments.topology)
        raise PrimetimeError("HBase's gateway: cannot connect ([Errno 111] Connection refused)", "its own hint")

    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr(unconverged, "live", lambda _: SimpleNamespace(down={}, host=host))
    monkeypatch.setattr(ledger, "run", fail)
    assert cli._run(["ledger", "-t", "demo"], Console()) == 1
    assert capsys.readouterr().err.endswith(f"Connection refused): {hint}\n")
