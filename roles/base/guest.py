"""Base on servers that others own: their lines in /etc/hosts stay, and new firewall rules are tried first."""

import hashlib
import json
import re
import shlex
from collections.abc import Generator, Iterable
from contextlib import suppress
from io import StringIO
from typing import Any

from pyinfra import host
from pyinfra.api import FunctionCommand, StringCommand, operation
from pyinfra.facts.server import Command
from pyinfra.operations import files

from primetime.converge.guest import new_login
from primetime.converge.operations import rendered
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import scale_by_load
from primetime.drivers.ssh.on_server import HOSTS, STATE, with_block
from primetime.drivers.ssh.packaged_services import has_java
from primetime.rolespec import project_variables
from roles.base.settings import Base

TRIAL = "primetime_trial"  # the name of a table, and of the timer that deletes it
TRIAL_S, MAX_TRIAL_S = 20, 120  # longer if the control machine is busy


def is_guest() -> bool:
    """Whether this host is a server of the provider ssh, which primetime has not created."""
    return bool(host.data.get("is_guest"))


def write_hosts(nodes: Iterable[tuple[str, str]]) -> None:
    """Keep a block with (address, names) of the nodes in /etc/hosts."""
    content = with_block(_read_hosts_file(), (f"{address} {names}" for address, names in nodes))
    files.put(name="Add the nodes that this host uses to /etc/hosts", src=StringIO(content), dest=str(HOSTS))


def own_names(hostname: str) -> list[tuple[str, str]]:
    """The entry of /etc/hosts that maps the host name to its address, on hosts with Java.

    Java takes its address from the host name, which Debian maps to the loopback. `hostname -f` stays the same.
    """
    if not has_java(host.groups, project_variables.own(host.data, "release")):
        return []
    lines = (line.partition("#")[0].split()[1:] for line in with_block(_read_hosts_file(), ()).splitlines())
    names = next((names for names in lines if hostname in names), [hostname])
    return [
        (
            project_variables.own(host.data, "address"),
            " ".join(name for name in names if not name.startswith(("localhost", "ip6-"))),
        )
    ]


def _read_hosts_file() -> str:
    text = host.get_fact(Command, command=f"cat {HOSTS} && echo .")  # the dot keeps the last line ends
    if not text or "\ufffd" in text:
        raise PrimetimeError(f"{host.name}: {HOSTS} cannot be read as UTF-8", hint="repair it")
    return str(text).removesuffix(".")


def logins() -> list[str]:
    """The accounts with sudo as which operators log in, now or for an earlier `up`."""
    claim = json.loads(host.get_fact(Command, command=f"cat {STATE}/claim"))
    return sorted({*claim["logins"], *str(host.get_fact(Command, command="echo $SUDO_USER") or "").split()})


def firewall_values(settings: Base) -> dict[str, Any]:
    """The values of the firewall's template that differ on a server."""
    accounts = f"getent passwd root {shlex.join(logins())} | cut -d: -f3"  # by number: LDAP is not there at boot
    return {
        # sshd forwards connections as the user who has logged in, and these users can become root anyway
        "login_uids": sorted(set(host.get_fact(Command, command=accounts).split()) - {"0"}),
        "server_address": project_variables.own(host.data, "address"),
        "forward_policy": "accept",  # for the owner's containers and virtual machines
    }


@operation()
def try_rules(template: str, values: dict[str, Any], loaded_from: str, is_loaded: bool) -> Generator[FunctionCommand]:
    """Fail unless a new ssh login passes these rules. They are loaded beside the active ones, and never stored."""
    rules = rendered(template, **values).text
    stored = str(host.get_fact(Command, command=f"sha256sum {loaded_from} 2>/dev/null || true") or "")
    if is_loaded and stored.startswith(hashlib.sha256(rules.encode()).hexdigest()):
        host.noop("these rules are active")
        return
    yield FunctionCommand(_try_login_with_rules, (rules,), {})


def _try_login_with_rules(rules: str) -> None:
    table = re.sub(r"table inet primetime\b", f"table inet {TRIAL}", rules.partition("table inet primetime_users")[0])
    client, _, _, port = host.get_fact(Command, command="echo $SSH_CONNECTION").split()
    within_s = round(min(scale_by_load(TRIAL_S), MAX_TRIAL_S))
    delete, stop_timer = f"nft delete table inet {TRIAL}", f"systemctl stop {TRIAL}.timer 2>/dev/null"
    timer = f"systemd-run -q --collect --unit {TRIAL} --on-active={within_s} --timer-property=AccuracySec=1s {delete}"
    problem = "the connection was lost"
    with suppress(OSError):  # the rules may cut this connection too
        load = StringCommand(f"{stop_timer}; {timer} && printf %s {shlex.quote(table)} | nft -f -")
        is_loaded, output = host.run_shell_command(load)
        if not is_loaded:
            raise PrimetimeError(f"the new rules cannot be loaded: {' '.join(output.stderr_lines[:2])}")
        problem = new_login(host, delete, within_s)  # this also fails if the timer had to open the way
        host.run_shell_command(StringCommand(f"{delete} 2>/dev/null; {stop_timer}"))
    if problem:
        raise PrimetimeError(
            f"no new login passed the new rules within {within_s} s, so they are undone",
            hint=f"ssh comes from {client} to port {port}: check controllers and the port of ssh in the topology",
        )
