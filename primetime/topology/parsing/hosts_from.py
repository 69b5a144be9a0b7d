"""Takes a group's servers from an inventory of Ansible or pyinfra, an output of OpenTofu or Terraform, or libcloud.

`up` writes the answers to NAME.hosts.json beside the topology, and other commands read that file. So a server keeps its
name when others come and go, and a source that is out of reach during a show stops no command.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import stat
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from fnmatch import fnmatchcase
from ipaddress import IPv4Address, IPv4Network
from itertools import count
from pathlib import Path
from typing import Any

from primetime.core import error_text, files
from primetime.core.errors import Problem, UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing import inputs
from primetime.core.parsing.quantities import kind
from primetime.core.paths import child_environment
from primetime.core.waiting import stretch
from primetime.drivers.ssh.login import Server
from primetime.topology.parsing.values import unknown_keys
from primetime.topology.parsing.yaml_source import Source

FORMAT = 1
PROGRAM_S = 120.0
REACHED_AT = r"\w[\w.:-]*"
CREDENTIALS = ("PRIMETIME_CLOUD_KEY", "PRIMETIME_CLOUD_SECRET")
SELECTORS = {"ansible": "group", "pyinfra": "group", "tofu": "output", "terraform": "output", "libcloud": "names"}
HINT = (
    "write {ansible: FILE, group: NAME}, {pyinfra: FILE, group: NAME}, {tofu: FOLDER, output: NAME} "
    "or {libcloud: DRIVER, names: PATTERN}"
)
_ASKING = "_PRIMETIME_READS_INVENTORY"

Host = tuple[str, str]  # address, reached_at


def validate(source: Source, group: str) -> Iterator[Problem]:
    """The problems of a group's hosts_from."""
    path = ("groups", group, "hosts_from")
    spec = source.data["groups"][group]["hosts_from"]
    tools = []
    if isinstance(spec, dict):
        tools = [key for key in SELECTORS if key in spec]
    if len(tools) != 1:
        yield Problem(f"{source.at(*path)}: hosts_from of group {group} needs exactly one source", HINT)
        return
    keys = (tools[0], SELECTORS[tools[0]])
    yield from unknown_keys(source, (*keys, *(["options"] if "libcloud" in spec else [])), "hosts_from", *path)
    for key in keys:
        if not isinstance(spec.get(key), str) or not spec[key] or not spec[key].isprintable():
            actual = kind(spec[key]) if key in spec else "missing"
            yield Problem(f"{source.at(*path, key)}: {key} of hosts_from is {actual}", HINT)
    options = spec.get("options", {})
    if not isinstance(options, dict) or not all(isinstance(each, str | int) for each in options.values()):
        at = source.at(*path, "options")
        yield Problem(f"{at}: options of hosts_from is {kind(options)}", "write for example {region: eu-west-1}")


def servers(topology: Path, group: str, spec: dict[str, Any], network: IPv4Network, fresh: bool) -> list[Server]:
    """A group's servers; without `fresh` from the file, if it has them. UsageError if the source gives none."""
    stored_spec, known = stored(topology, group)
    if not fresh and stored_spec == spec:
        return known
    hosts = _ask(spec, topology.absolute().parent, network)
    if not hosts:
        raise UsageError("the source has no such hosts", hint=f"create them, or correct {SELECTORS[_tool(spec)]}")
    for address, reached_at in hosts:
        if not is_address(address) or not re.fullmatch(f"({REACHED_AT})?", reached_at, re.ASCII):
            wrong = reached_at if is_address(address) else address
            raise UsageError(f"the source gives {wrong!r}", hint="give each host an IPv4 address")
    names = {server.address: server.name for server in known}
    all_names = (f"{group}-{number}" for number in count(1))
    unused_names = (name for name in all_names if name not in names.values())
    named = []
    for address, reached_at in hosts:
        name = names.get(address) or next(unused_names)
        named.append(Server(name, address, "" if reached_at == address else reached_at))
    return sorted(named, key=lambda server: int(server.name.rpartition("-")[2]))


def build_entry(spec: dict[str, Any], found: Sequence[Server]) -> dict[str, Any]:
    """A group's part of the file."""
    return {"from": spec, "hosts": [asdict(server) for server in found]}


def file_of(topology: Path) -> Path:
    """The file with the last answers."""
    return topology.with_suffix(".hosts.json")


def save(topology: Path, entries: dict[str, Any]) -> bool:
    """Write the file if it differs, and return whether it did."""
    content = {"format": FORMAT, "groups": entries}
    if is_changed := bool(entries) and files.read_json(file_of(topology)) != content:
        files.write_json(file_of(topology), content)
    return is_changed


def is_address(value: Any) -> bool:
    """Whether a value is an IPv4 address as text."""
    try:
        return isinstance(value, str) and bool(IPv4Address(value))
    except ValueError:
        return False


def stored(topology: Path, group: str) -> tuple[Any, list[Server]]:
    """The source that a group had when it was last asked, or None, and its answer."""
    path = file_of(topology)
    try:
        content = json.loads(inputs.read_bytes(path, "the list of servers that `up` wrote"))
        entry = content["groups"].get(group, {"from": None, "hosts": []})
        known = [Server(**each) for each in entry["hosts"]]
        lines = [f"{each.name} {IPv4Address(each.address)} {each.reached_at}" for each in known]
        if content["format"] == FORMAT and all(re.fullmatch(rf"{group}-\d+ [\d.]+ ({REACHED_AT})?", x) for x in lines):
            return entry["from"], known
    except FileNotFoundError:
        return None, []
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        pass
    raise UsageError(f"{path} is damaged, or from a newer primetime", hint="restore it from version control")


def _tool(spec: dict[str, Any]) -> str:
    return next(key for key in SELECTORS if key in spec)


def _ask(spec: dict[str, Any], folder: Path, network: IPv4Network) -> list[Host]:
    tool = _tool(spec)
    if tool == "libcloud":
        return _from_libcloud(spec[tool], spec["names"], spec.get("options", {}), network)
    path = folder / Path(spec[tool]).expanduser()
    if not path.exists():
        raise UsageError(f"{path} does not exist", hint="write a path from the topology's folder")
    if tool == "pyinfra":
        return _from_pyinfra(path, spec["group"], network)
    return (
        _from_ansible(path, spec["group"], network) if tool == "ansible" else _from_output(tool, path, spec["output"])
    )


def _ansible_inventory(path: Path) -> dict[str, Any]:
    """Ansible looks for its configuration in the current folder. The inventory's own may name a vault's password."""
    strict = {"ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED": "true"}  # otherwise a broken file is an empty inventory
    command = ["ansible-inventory", "--inventory", str(path), "--list"]
    try:
        return _json_of(command, strict)
    except UsageError:
        config = _ansible_config(path)
        if not config or "ANSIBLE_CONFIG" in os.environ:
            raise
    return _json_of(command, strict | {"ANSIBLE_CONFIG": str(config)})


def _ansible_config(inventory: Path) -> Path | None:
    """The nearest one, as for inventories/production/hosts. Like Ansible, it skips folders that anybody may write."""
    for folder in inventory.resolve().parents[:3]:
        if (folder / "ansible.cfg").is_file() and not folder.stat().st_mode & stat.S_IWOTH:
            return folder / "ansible.cfg"
    return None


def _from_ansible(path: Path, group: str, network: IPv4Network) -> list[Host]:
    listed = _ansible_inventory(path)
    variables = listed.pop("_meta", {}).get("hostvars", {})
    if group not in listed:
        hint = suggestion(group, listed) or f"choose one of {', '.join(listed)}"
        raise UsageError(f"{path} has no hosts in a group {group}", hint=hint)

    def members(name: str) -> list[str]:
        entry = listed.get(name, {})
        return [*entry.get("hosts", ()), *(host for child in entry.get("children", ()) for host in members(child))]

    hosts = []
    for name in dict.fromkeys(members(group)):
        own = {"inventory_hostname": name, "inventory_hostname_short": name.split(".")[0], **variables.get(name, {})}
        reached_at = _rendered(own, "ansible_ssh_host") or _rendered(own, "ansible_host") or name
        address = _rendered(own, "primetime_address") or _within([reached_at, name], network)
        if not address:
            raise UsageError(f"{name} has no address in {network}", hint="give it the variable primetime_address")
        hosts.append((address, reached_at))
    return hosts


def _from_pyinfra(path: Path, group: str, network: IPv4Network) -> list[Host]:
    if _ASKING in os.environ:  # each process would start another one
        raise UsageError(f"{path} takes its hosts from this topology", hint="name an inventory that lists them itself")
    command = [sys.executable, "-P", "-m", "primetime.topology.parsing.pyinfra_inventory", str(path)]
    listed = _json_of(command, child_environment() | {_ASKING: "1"}, ["pyinfra", str(path), "debug-inventory"])
    groups = sorted({name for host in listed.values() for name in host["groups"]})
    if groups and group not in groups:
        hint = suggestion(group, groups) or f"choose one of {', '.join(groups)}"
        raise UsageError(f"{path} has no hosts in a group {group}", hint=hint)
    hosts = []
    for name, host in listed.items():
        if group not in host["groups"]:
            continue
        if not host["has_ssh"]:
            raise UsageError(f"{name} is not reached by ssh", hint="choose a group that has only servers")
        if not (address := host["address"] or _within([host["reached_at"], name], network)):
            raise UsageError(f"{name} has no address in {network}", hint="give it the data primetime_address")
        hosts.append((address, host["reached_at"]))
    return hosts


def _rendered(variables: dict[str, Any], key: str) -> str:
    """A host's variable; empty if it has none. ansible-inventory prints templates as they are written."""
    from jinja2 import StrictUndefined, TemplateError, meta  # imported late: few topologies need it
    from jinja2.sandbox import SandboxedEnvironment

    jinja = SandboxedEnvironment(undefined=StrictUndefined)

    def resolved(value: Any) -> Any:
        if isinstance(value, dict):  # the values of a dynamic inventory are wrapped, and are no templates
            return value.get("__ansible_unsafe") or {name: resolved(item) for name, item in value.items()}
        if isinstance(value, list):
            return list(map(resolved, value))
        if not isinstance(value, str) or "{" not in value:
            return value
        used = meta.find_undeclared_variables(jinja.parse(value)) & variables.keys()
        return jinja.from_string(value).render({name: resolved(variables[name]) for name in used})

    try:
        return str(resolved(variables.get(key) or ""))
    except (TemplateError, RecursionError, TypeError, ValueError, ArithmeticError) as error:
        raise UsageError(
            f"{key} of {variables['inventory_hostname']} is the template {variables[key]!r} ({error})",
            hint="use only the host's own variables and Jinja's filters in it, or write its value",
        ) from None


def _from_output(program: str, folder: Path, name: str) -> list[Host]:
    outputs = _json_of([program, f"-chdir={folder}", "output", "-json", "-no-color"], {})
    if name not in outputs:
        raise UsageError(f"{folder} has no output {name}", hint=suggestion(name, outputs) or f"run {program} apply")
    value = outputs[name]["value"]
    is_map = isinstance(value, dict) and "address" not in value
    items = list(value.values()) if is_map else value if isinstance(value, list) else [value]
    hosts = [item if isinstance(item, dict) else {"address": item} for item in items]
    if not all(is_address(host.get("address")) for host in hosts):  # the value is not shown: it may be sensitive
        raise UsageError(
            f"output {name} is not a list of servers", hint="output addresses, or objects with address and reached_at"
        )
    return [(host["address"], str(host.get("reached_at") or "")) for host in hosts]


def _from_libcloud(provider: str, pattern: str, options: dict[str, Any], network: IPv4Network) -> list[Host]:
    from libcloud.compute.providers import DRIVERS, get_driver  # imported late: it takes 0.15 s

    names = [str(name) for name in DRIVERS]
    if provider not in names:
        raise UsageError(
            f"libcloud has no driver {provider}", hint=suggestion(provider, names) or "see its list of drivers"
        )
    credentials = [os.environ[name] for name in CREDENTIALS if name in os.environ]
    try:
        nodes = get_driver(provider)(*credentials, **options).list_nodes()
    except Exception as error:  # each driver has its own
        cause = " ".join(error_text.describe(error).split())[:300]
        message = f"{provider} did not list its nodes ({type(error).__name__}: {cause})"
        for secret in filter(None, credentials):
            message = message.replace(secret, "***")
        raise UsageError(message, hint=f"check {', '.join(CREDENTIALS)} and options") from None
    hosts = []
    for node in sorted(nodes, key=lambda node: str(node.name)):
        if fnmatchcase(str(node.name), pattern) and node.state != "terminated":
            if not (address := _within([*node.private_ips, *node.public_ips], network)):
                raise UsageError(f"{node.name} has no address in {network}", hint="correct network or names")
            hosts.append((address, next(filter(is_address, node.public_ips), "")))
    return hosts


def _within(candidates: Sequence[str], network: IPv4Network) -> str:
    return next((each for each in candidates if is_address(each) and IPv4Address(each) in network), "")


def _json_of(command: list[str], more: dict[str, str], shown: Sequence[str] = ()) -> dict[str, Any]:
    """`shown` stands for the command in messages."""
    shown = shown or command
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=stretch(PROGRAM_S),
            env=os.environ | more,
        )
    except FileNotFoundError:
        raise UsageError(f"{command[0]} is not installed", hint="install it, or list the servers under hosts") from None
    except subprocess.TimeoutExpired:
        raise UsageError(f"{shown[0]} did not answer within {PROGRAM_S:.0f} s", hint="try again") from None
    try:
        if not done.returncode:
            return dict(json.loads(done.stdout))
    except (ValueError, TypeError):
        pass
    error = " ".join(done.stderr.split())[-300:] or "its output is not JSON"
    config = f"ANSIBLE_CONFIG={shlex.quote(more['ANSIBLE_CONFIG'])} " if "ANSIBLE_CONFIG" in more else ""
    raise UsageError(f"{shown[0]} failed ({error})", hint=f"try {config}{shlex.join(shown)}")
