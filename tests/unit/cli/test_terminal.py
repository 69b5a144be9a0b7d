"""A terminal of 80 by 24: the bare command, wrapped plans, and `status`."""

import json
import os
import re
import sys
from types import SimpleNamespace

import pytest

from primetime import cli
from primetime.cli import parser
from primetime.cli.reports import print_result
from primetime.core import files, notices, ssh
from primetime.core.paths import process_folder
from primetime.core.terminal.console import Console
from primetime.inventory import service_health
from primetime.inventory.model import HostAccess, Inventory
from primetime.providers import driver_provider
from primetime.topology import load
from roles.hbase.settings import HbaseRegionserver
from tests.support.guarded_cluster import declaration
from tests.support.unit_states import verdict

pytestmark = pytest.mark.merge


@pytest.fixture
def run(monkeypatch, capsys, no_local_hosts):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setattr(notices, "_listeners", [])

    def on_terminal(*words):
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        return cli._run(list(words), Console()), "".join(capsys.readouterr())

    return on_terminal


def test_the_bare_command_fits_one_screen(run):
    code, output = run()
    lines = output.splitlines()
    assert code == 2 and len(lines) < 24 and max(map(len, lines)) <= 80
    assert "\n  demo " in output and "\n  plan " in output and "\n  check " in output
    assert "--help lists all" in lines[-1]


@pytest.mark.parametrize("is_terminal", [True, False])
def test_a_sentence_is_wrapped_at_spaces_but_no_command_or_diff(is_terminal, monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    command, diff = f"bin/primetime up -t '{'my show ' * 12}.yml'", "    +" + "word " * 30
    text = f"create store-1: {'hbase/master, ' * 12}with {command}\n{diff}"
    print_result(Console(), load("demo"), SimpleNamespace(lines=[text], details={}))
    output = capsys.readouterr().out
    too_long = [line for line in output.splitlines() if len(line) > 80]
    assert output.split() == text.split()
    assert too_long == ([f"    {command}", diff] if is_terminal else text.splitlines())


@pytest.mark.parametrize(
    ("line", "suggested"),
    [
        ("status", "status -t {}"),
        ("plan", "plan -t {}"),
        ("converge --role redis", "converge -t {} --role redis"),
        ("converge --yes", "converge -t {}"),
        ("patch --yes", "patch -t {}"),
        ("roll --yes", "roll -t {}"),
        ("ssh cache-1 apt-get -y upgrade", "ssh -t {} cache-1 apt-get -y upgrade"),
        ("verify", "verify -t {}"),
        ("patch -auto-approve", "patch -t {}"),
        ("exec -- ls -t", "exec -t {} -- ls -t"),
        ("app run -- migrate -y", "app -t {} run -- migrate -y"),
        ("ssh cache-1 ls -l", "ssh -t {} cache-1 ls -l"),
        ("secret list", "secret -t {} list"),
        ("down --dry-run", "down -t {} --dry-run"),
        ("forget u-17 --yes", "forget -t {} u-17 --yes --dry-run"),
    ],
)
def test_without_the_default_cluster_the_others_are_named(run, tmp_path, monkeypatch, line, suggested):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    (tmp_path / "mine.yml").touch()
    for name in ("mine", "lost"):
        process_folder(name).mkdir(parents=True)
        files.write_json(process_folder(name) / "made-from.json", {"file": f"{tmp_path}/{name}.yml"})
    verb, *rest = line.split()
    output = run(verb, *rest)[1]
    assert f"but mine is on this machine: bin/primetime {suggested.format(tmp_path / 'mine.yml')}\n" in output
    assert "down -t lost --dry-run" in output
    assert "mine.yml" not in run(verb, "-t", "demo", *rest)[1]
    monkeypatch.setenv("PRIMETIME_TOPOLOGY", "demo")
    assert "mine.yml" not in run(verb, *rest)[1]


def test_a_project_names_only_its_own_clusters_and_none_before_its_first_hosts(run, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setenv("PRIMETIME_PROJECT", str(tmp_path / "shop"))
    (tmp_path / "shop/inventories").mkdir(parents=True)
    (tmp_path / "shop/primetime.toml").write_text('topology = "shop"')
    (tmp_path / "shop/inventories/shop.yml").write_text(json.dumps(declaration("nspawn") | {"name": "shop"}))
    for name, file in {"own": "shop/inventories/own.yml", "other": "other.yml", "lost": "lost.yml"}.items():
        process_folder(name).mkdir(parents=True)
        files.write_json(process_folder(name) / "made-from.json", {"file": f"{tmp_path}/{file}"})
        if name != "lost":
            (tmp_path / file).touch()
    assert re.findall(r"but (\w+) is on this machine", run("status")[1]) == ["own"]
    for line in ("plan", "secret list"):
        assert "is on this machine" not in run(*line.split())[1]


def test_an_installed_package_lists_no_command_that_needs_a_checkout(monkeypatch):
    def listed():
        return re.findall(r"(?m)^  (\w+)  ", cli._parser([]).format_help())

    in_checkout = listed()
    assert in_checkout[: in_checkout.index("status")][3:6] == ["check", "plan", "up"]
    monkeypatch.setattr(parser, "INSTALLED", True)
    assert set(in_checkout) - set(listed()) == {"test", "bench"}


@pytest.mark.parametrize("text", ["", "select 1"])
def test_exec_warns_of_input_that_it_leaves_unread(run, monkeypatch, text):
    monkeypatch.setattr("primetime.cli.exec.run_on_hosts", lambda *_: ({}, []))
    reading, writing = os.pipe()
    os.write(writing, text.encode())
    os.close(writing)
    with os.fdopen(reading) as piped:
        monkeypatch.setattr(sys, "stdin", piped)
        assert ("ssh HOST -t demo -- psql" in run("exec", "--", "psql")[1]) == bool(text)
        assert piped.read() == text


def test_status_begins_with_the_votes_and_names_broken_services(run, monkeypatch):
    topology = load("demo")
    inventory = Inventory(topology, {n.name: HostAccess("127.0.0.9", "", "", "") for n in topology.nodes}, "", ())
    ports = {end.port for node in topology.nodes for _, end in inventory.endpoints(node, inventory.settings(node))}

    def look(host, units, requests, files):
        if host.name == "watch-1":
            raise ssh.TimedOut("a script timed out")
        states = {"primetime-redis": "failed", "ssh": "inactive"}  # a server's owner may start sshd by a socket
        return {
            "units": [verdict(unit, f"ActiveState={states.get(unit, 'active')}") for unit in units],
            "sockets": "\n".join(f"tcp LISTEN 0  511  127.0.0.9:{port} 0.0.0.0:*" for port in ports - {6379, 8080}),
            "answers": {key: None if key == str(HbaseRegionserver.http_port) else "" for key in requests},
        }

    monkeypatch.setattr(service_health, "_look", look)
    monkeypatch.setattr(driver_provider, "live", lambda _: inventory)
    monkeypatch.setattr(driver_provider.hosts, "existing_states", lambda _: dict.fromkeys(inventory.located, "running"))
    code, output = run("status")
    assert output.splitlines()[:4] == [
        "votes accepted: no (collector-1: collector does not listen on 8080)",
        "votes stored: no (store-1: primetime-hbase-regionserver does not answer)",
        "votes counted: no (redis-1: primetime-redis is failed)",
        "alerts: unknown (watch-1 does not answer)",
    ]
    assert "store-1 -t demo -- systemctl kill --signal KILL primetime-hbase-regionserver\n" in output
    assert "store-1 -t demo -- systemctl restart primetime-hbase-regionserver\n" in output
    assert "redis-1 -t demo -- systemctl start primetime-redis\n" in output
    assert code == 0 and "6379" not in output and "running" not in output
