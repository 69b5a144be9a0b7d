"""The shared login of a host, with the real ssh client."""

import os
import signal
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import ConnectError

from primetime.converge.facts.fast_ssh import LOGIN_ATTEMPTS, FastSSH
from primetime.core import ssh
from primetime.core.paths import child_environment
from primetime.core.ssh import logins as ssh_logins
from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.config import Host, host_key, write_config
from primetime.core.ssh.forward import SocketForward, is_prohibited
from tests.support.servers.ssh_servers import GATE, SshServers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.needs("ssh")

NODE = "store-1"
PROGRAM = """
import os, sys
from primetime.core import ssh
from primetime.core.ssh import forward as ssh_forward
os.open(os.environ.get("TERMINAL", os.devnull), os.O_RDWR)  # a new session takes the first terminal that it opens
ssh.run(sys.argv[1], "store-1", "true")
for node in sys.argv[2:]:
    ssh.start_login(sys.argv[1], node)
try:
    print(ssh_forward.SocketForward(sys.argv[1], "store-1", ("127.0.0.1", 1)).ensure(), flush=True)
    sys.stdin.read()
except KeyboardInterrupt:
    ssh.run(sys.argv[1], "store-1", "true")
"""


@pytest.fixture
def servers(tmp_path):
    with closing(SshServers(tmp_path)) as made:
        yield made


def config_as_on_ec2(servers, **targets):
    """One file for all hosts, which are behind the jump host. `targets` leads a name to another server."""
    folder, hosts = servers.folder, []
    for name in servers.names:
        port = servers.port_of(targets.get(name, name))
        proxy = ssh_proxy.through_jump_host(GATE, "127.0.0.1", port, folder, str(servers.config))
        hosts.append(Host(name, "127.0.0.1", host_key((folder / "known_hosts").read_text()[2:]), proxy))
    write_config(folder / "ec2", folder / "ec2_hosts", folder / "key", hosts)
    return str(folder / "ec2")


def start_program(*words, **variables):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    command = [sys.executable, "-c", PROGRAM, *words]
    return subprocess.Popen(command, env=child_environment() | variables, text=True, start_new_session=True, **pipes)


def greeting_at(forward):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(forward.ensure()))
        return connection.recv(4)


def test_commands_ports_and_a_child_process_share_one_login_also_at_the_jump_host(servers):
    config, servers.ports = config_as_on_ec2(servers), dict.fromkeys(range(1, 5), servers.port_of(GATE))
    forwards = [SocketForward(config, NODE, ("127.0.0.1", port)) for port in servers.ports]
    with ThreadPoolExecutor(16) as pool:
        outputs = pool.map(lambda name: ssh.run(config, name, "true"), servers.names * 2)
        assert (set(pool.map(greeting_at, forwards)), set(outputs)) == ({b"SSH-"}, {""})
    with start_program(config, **ssh_logins.lend()) as child:
        assert child.communicate()[1] == ""
    ssh.run(config, NODE, "true")
    assert servers.logins == dict.fromkeys((*servers.names, GATE), 1)


@pytest.mark.parametrize("end", [None, signal.SIGINT, signal.SIGKILL])
def test_nothing_outlives_a_process_so_a_revoked_key_is_refused_at_once(servers, end):
    config, servers.frozen = config_as_on_ec2(servers), {"watch-1"}
    with (
        tempfile.TemporaryDirectory(dir="/tmp") as temporary,
        start_program(config, "watch-1", TMPDIR=temporary, PRIMETIME_TIME_FACTOR="100") as process,
    ):
        path = Path(process.stdout.readline().strip())
        assert path.is_socket() and path.is_relative_to(temporary) and path.parents[1].stat().st_mode & 0o077 == 0
        wait_for(lambda: servers.held, "a login that is under way")
        if end:
            os.killpg(process.pid, end)
            process.wait()
        assert process.communicate()[1] == ""
        assert servers.logins == {GATE: 1, NODE: 1}
        wait_for(lambda: not any(Path(temporary).iterdir()), "the removal of the sockets")
        assert not list(servers.folder.glob("jump-*"))
        wait_for(lambda: not servers.is_connected(), "the end of all connections")
    servers.is_key_revoked = True
    result = ssh.Host(config, NODE).attempt("true")
    assert result.returncode == 255 and "Permission denied" in ssh.failure(result)


@pytest.mark.parametrize("end", [None, signal.SIGKILL])
def test_a_proxy_command_can_ask_at_the_terminal_and_ends_with_the_process(servers, end):
    relay = f"ssh -F {servers.config} -W 127.0.0.1:{servers.port_of(NODE)} {GATE}"
    asking = f"sh -ec 'read code </dev/tty; test $code = 4711; exec {relay}'"
    (config := servers.folder / "asking").write_text(
        f"Host {NODE}\n ProxyCommand {asking}\n{servers.config.read_text()}"
    )
    keyboard, terminal = os.openpty()
    os.write(keyboard, b"4711\n")
    with start_program(str(config), TERMINAL=os.ttyname(terminal)) as process:
        assert Path(process.stdout.readline().strip()).is_socket()
        if end:
            process.send_signal(end)
        assert process.communicate()[1] == ""
    wait_for(lambda: not servers.is_connected(), "the end of all connections")
    os.close(keyboard)
    os.close(terminal)
    assert servers.logins == {GATE: 1, NODE: 1}


def test_a_login_that_has_ended_is_made_again(servers):
    servers.ports = {1: servers.port_of(GATE)}
    forward = SocketForward(str(servers.config), NODE, ("127.0.0.1", 1))
    first = forward.ensure()
    servers.disconnect()
    wait_for(lambda: forward.ensure() != first, "a new login")
    assert (greeting_at(forward), servers.logins) == (b"SSH-", {NODE: 2})


def connect_for_converge(config):
    connector = object.__new__(FastSSH)
    connector.host = SimpleNamespace(name=NODE, data=SimpleNamespace(ssh_config=str(config), get={}.get))
    connector.connect()


def test_a_converge_tries_again_while_sshd_does_not_greet(servers, monkeypatch):
    monkeypatch.setattr(ssh, "_connect_limit", lambda _: 1)
    servers.frozen.add(NODE)
    with pytest.raises(ConnectError, match="timed out during banner exchange"):
        connect_for_converge(servers.config)
    wait_for(lambda: len(servers.held) == LOGIN_ATTEMPTS, "each login")


def test_a_converge_tries_a_refused_key_once(servers):
    with pytest.raises(ConnectError, match="Permission denied"):
        servers.is_key_revoked = True
        connect_for_converge(servers.config)
    assert len(servers.transports) == 1


def test_the_successor_of_a_host_does_not_get_its_login(servers):
    ssh.run(config_as_on_ec2(servers), NODE, "true")
    ssh.run(config_as_on_ec2(servers, **{NODE: "redis-1"}), NODE, "true")
    assert servers.sessions == {NODE: 1, "redis-1": 1}


def test_a_prohibited_port_differs_from_a_closed_one(servers):
    servers.ports = {1: None}
    assert [is_prohibited(str(servers.config), NODE, ("127.0.0.1", port)) for port in (1, 2)] == [True, False]
    assert servers.logins == {NODE: 1}
