"""`hosts_from` with the real OpenTofu and Ansible, and with libcloud's driver for Linode against a local server."""

import json
import os
import shutil
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.core.paths import cache
from primetime.topology import load
from primetime.topology.parsing import hosts_from
from tests.support import conda_forge

TOOLS = ("opentofu=1.11.5", "ansible-core=2.19")
TOPOLOGY = {"name": "racks", "provider": "ssh", "network": "10.0.0.0/22", "controllers": ["10.0.3.7/32"]}
MAIN_TF = """
variable "last_bytes" { type = list(number) }
resource "terraform_data" "server" {
  for_each = toset([for byte in var.last_bytes : tostring(byte)])
  input    = { address = "10.0.1.${each.key}", reached_at = "s${each.key}.example.org" }
}
output "objects" { value = { for name, server in terraform_data.server : name => server.output } }
output "addresses" { value = [for server in terraform_data.server : server.output.address] }
output "password" {
  value     = "hunter2"
  sensitive = true
}
"""
INVENTORY = """[near]
10.0.1.[5:6]
[far]
s7 ansible_host=s7.example.org primetime_address=10.0.1.7
[store:children]
near
far
[unnumbered]
s8.example.org
"""
TOKEN = "valid-token"


def servers(folder: Path, source: Any, *, up: bool = False) -> list[tuple[str, ...]]:
    """The servers that a command sees. With `up`, the source is asked and its answer is saved."""
    groups = {"store": {"roles": ["redis"], "memory_mb": 512, "hosts_from": source}}
    (folder / "t.yml").write_text(yaml.safe_dump({**TOPOLOGY, "shows": ["quiz"], "groups": groups}))
    found = load(str(folder / "t.yml"), fresh=up).servers
    if up:
        hosts_from.save(folder / "t.yml", found.listed)
    return [(each.name, each.address, each.reached_at) for each in found.site.servers]


@pytest.fixture
def tools(monkeypatch: pytest.MonkeyPatch) -> None:
    prefix = cache() / "host-sources" / "-".join(TOOLS).replace("=", "-")
    if not (prefix / "ready").exists():
        shutil.rmtree(prefix, ignore_errors=True)
        conda_forge.install(prefix, *TOOLS)
        (prefix / "ready").touch()
    monkeypatch.setenv("PATH", f"{prefix / 'bin'}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("LC_ALL", "C.UTF-8")


def apply(folder: Path, last_bytes: list[int]) -> None:
    (folder / "main.tf").write_text(MAIN_TF)
    subprocess.run(["tofu", "apply", "-auto-approve", f"-var=last_bytes={last_bytes}"], cwd=folder, check=True)


@pytest.mark.release
@pytest.mark.usefixtures("tools")
def test_servers_of_opentofu_keep_their_names_when_others_come_and_go(tmp_path: Path) -> None:
    source = {"tofu": ".", "output": "objects"}
    with pytest.raises(UsageError, match="has no output objects: run tofu apply"):
        servers(tmp_path, source)
    apply(tmp_path, [5, 6])
    assert servers(tmp_path, {**source, "output": "addresses"}) == [
        ("store-1", "10.0.1.5", ""),
        ("store-2", "10.0.1.6", ""),
    ]
    with pytest.raises(UsageError, match="not a list of servers") as raised:
        servers(tmp_path, {**source, "output": "password"})
    assert "hunter2" not in str(raised.value)
    first = servers(tmp_path, source, up=True)
    apply(tmp_path, [4, 6])
    assert servers(tmp_path, source) == first
    second = [("store-2", "10.0.1.6", "s6.example.org"), ("store-3", "10.0.1.4", "s4.example.org")]
    assert servers(tmp_path, source, up=True) == second
    apply(tmp_path, [])
    with pytest.raises(UsageError, match="the source has no such hosts"):
        servers(tmp_path, source, up=True)
    assert servers(tmp_path, source) == second


@pytest.mark.release
@pytest.mark.usefixtures("tools")
def test_a_vault_is_opened_with_the_password_that_the_inventorys_configuration_names(tmp_path: Path) -> None:
    folder = tmp_path / "ansible"
    (folder / "group_vars").mkdir(parents=True)
    (folder / "hosts.ini").write_text(INVENTORY)
    (folder / "ansible.cfg").write_text("[defaults]\nvault_password_file = password\n")
    (folder / "password").write_text("of-a-test")
    (folder / "group_vars/all.yml").write_text("token: a")
    subprocess.run(
        ["ansible-vault", "encrypt", "group_vars/all.yml"], cwd=folder, input=b"", capture_output=True, check=True
    )
    assert len(servers(tmp_path, {"ansible": "ansible/hosts.ini", "group": "store"})) == 3
    (folder / "password").write_text("another")
    with pytest.raises(UsageError, match=r"try ANSIBLE_CONFIG=\S+/ansible.cfg ansible-inventory"):
        servers(tmp_path, {"ansible": "ansible/hosts.ini", "group": "store"})


@pytest.mark.release
@pytest.mark.usefixtures("tools")
def test_an_ansible_group_has_its_ranges_and_children(tmp_path: Path) -> None:
    (tmp_path / "hosts.ini").write_text(INVENTORY)
    found = servers(tmp_path, {"ansible": "hosts.ini", "group": "store"})
    assert [each[1:] for each in found] == [("10.0.1.5", ""), ("10.0.1.6", ""), ("10.0.1.7", "s7.example.org")]
    for group, problem in (("stor", "did you mean store"), ("unnumbered", "give it the variable primetime_address")):
        with pytest.raises(UsageError, match=problem):
            servers(tmp_path, {"ansible": "hosts.ini", "group": group})
    (tmp_path / "hosts.ini").write_text("[store\n")
    with pytest.raises(UsageError, match="ansible-inventory failed"):
        servers(tmp_path, {"ansible": "hosts.ini", "group": "store"})


@pytest.mark.release
@pytest.mark.usefixtures("tools")
def test_templates_of_an_ansible_inventory_are_resolved_or_named(tmp_path):
    hosts = {
        "a": {"byte": 5, "ansible_host": "{{ lan }}"},
        "b": {"byte": 6, "ansible_host": "{{ inventory_hostname }}.example.org", "primetime_address": "{{ lan }}"},
        "c": {"ansible_ssh_host": "10.0.1.7"},
    }
    groups = {
        "store": {"hosts": hosts, "vars": {"lan": "10.0.1.{{ byte }}"}},
        "facts": {"hosts": {"d": {"ansible_host": "{{ ansible_eth0.ipv4.address }}"}}},
        "wrong": {"hosts": {"e": {"ansible_host": "10.0.1.9", "primetime_address": "lan"}}},
    }
    (tmp_path / "hosts.yml").write_text(yaml.safe_dump(groups))
    listed = servers(tmp_path, {"ansible": "hosts.yml", "group": "store"})
    assert [server[1:] for server in listed] == [("10.0.1.5", ""), ("10.0.1.6", "b.example.org"), ("10.0.1.7", "")]
    for group, problem in (("facts", "ansible_host of d is the template '{{ ansible_eth0"), ("wrong", "gives 'lan'")):
        with pytest.raises(UsageError, match=problem):
            servers(tmp_path, {"ansible": "hosts.yml", "group": group})


def _instance(name: str, last_byte: int) -> dict[str, Any]:
    unused = dict.fromkeys(("tags", "region", "ipv6", "hypervisor", "specs", "alerts", "backups", "watchdog_enabled"))
    fixed = {"status": "running", "created": "2026-01-01T00:00:00", "type": None, "image": None, **unused}
    return {"id": last_byte, "label": name, "ipv4": [f"198.51.100.{last_byte}", f"10.0.1.{last_byte}"], **fixed}


class _Linode(BaseHTTPRequestHandler):
    """Answers every path with the list of instances, which has only the fields that the driver reads."""

    def do_GET(self) -> None:
        is_known = self.headers["Authorization"] == f"Bearer {TOKEN}"
        instances = [_instance("store-b", 6), _instance("wiki", 9), _instance("store-a", 5)]
        body = {"data": instances} if is_known else {"errors": [{"reason": f"no {self.headers['Authorization']}"}]}
        self.send_response(200 if is_known else 401)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture
def cloud(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with HTTPServer(("127.0.0.1", 0), _Linode) as server:
        threading.Thread(target=server.serve_forever).start()
        options = {"host": "127.0.0.1", "port": server.server_port, "secure": False}
        yield {"libcloud": "linode", "names": "store-*", "options": options}
        server.shutdown()


def test_a_libcloud_driver_gives_the_nodes_whose_names_match(
    tmp_path: Path, cloud: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PRIMETIME_CLOUD_KEY", TOKEN)
    assert servers(tmp_path, cloud) == [
        ("store-1", "10.0.1.5", "198.51.100.5"),
        ("store-2", "10.0.1.6", "198.51.100.6"),
    ]
    monkeypatch.setenv("PRIMETIME_CLOUD_KEY", "expired-token")
    with pytest.raises(UsageError, match=r"linode did not list its nodes \(InvalidCredsError") as raised:
        servers(tmp_path, cloud)
    assert "expired-token" not in str(raised.value)


@pytest.mark.parametrize(
    ("source", "problem"),
    [
        ("hosts.ini", "needs exactly one source"),
        ({"tofu": "."}, "output of hosts_from is missing"),
        ({"tofu": "lost", "output": "x"}, "lost does not exist"),
        ({"tofu": ".", "output": "x"}, "tofu is not installed"),
        ({"libcloud": "linod", "names": "*"}, "did you mean linode"),
    ],
)
def test_a_mistake_is_named(tmp_path: Path, source: Any, problem: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(UsageError, match=rf"t.yml:\d+:\d+: .*{problem}"):
        servers(tmp_path, source)


def test_a_damaged_file_is_not_taken_for_a_missing_one(tmp_path: Path) -> None:
    (tmp_path / "t.hosts.json").write_text("<<<<<<< HEAD\n")
    with pytest.raises(UsageError, match=r"t\.hosts\.json is damaged"):
        servers(tmp_path, {"tofu": ".", "output": "x"}, up=True)


PYINFRA = """
from racks import NEAR
print("reading the racks")
store = ([*NEAR, ("s7", {"ssh_hostname": "s7.example.org", "primetime_address": "10.0.1.7"}), "s9"], {"rack": 1})
last = ["s9"]
unnumbered = ["s8.example.org"]
laptop = ["@local"]
"""


def pyinfra_source(folder: Path, group: str, more: str = "") -> dict[str, str]:
    texts = {"inventories/live.py": PYINFRA + more, "racks.py": "NEAR = ['10.0.1.5', '@ssh/10.0.1.6']"}
    for name, text in (texts | {"group_data/last.py": "primetime_address = '10.0.1.9'"}).items():
        (folder / "infra" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "infra" / name).write_text(text)
    return {"pyinfra": "infra/inventories/live.py", "group": group}


def test_a_pyinfra_inventory_is_read_with_its_modules_and_group_data(tmp_path: Path) -> None:
    assert servers(tmp_path, pyinfra_source(tmp_path, "store")) == [
        ("store-1", "10.0.1.5", ""),
        ("store-2", "10.0.1.6", ""),
        ("store-3", "10.0.1.7", "s7.example.org"),
        ("store-4", "10.0.1.9", "s9"),
    ]


@pytest.mark.release
@pytest.mark.parametrize(
    ("group", "more", "problem"),
    [
        ("stor", "", "did you mean store"),
        ("unnumbered", "", "s8.example.org has no address in 10.0.0.0/22"),
        ("laptop", "", "@local is not reached by ssh"),
        ("store", "missing", "pyinfra failed .*NameError: name 'missing'.*debug-inventory"),
        ("store", "from primetime.inventory import pyinfra_groups; pyinfra_groups('../t.yml')", "from this topology"),
    ],
)
def test_a_pyinfra_inventory_without_such_servers_is_refused(
    tmp_path: Path, group: str, more: str, problem: str
) -> None:
    with pytest.raises(UsageError, match=problem):
        servers(tmp_path, pyinfra_source(tmp_path, group, more))
