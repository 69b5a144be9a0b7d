"""The shared login of a host, with the real ssh client."""

import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import ConnectError

from primetime.converge.facts.fast_ssh import LOGIN_ATTEMPTS, FastSSH
from primetime.core import ssh
from primetime.core.paths import child_environment
from primetime.core.ssh import login_folders
from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.config import Host, host_key, write_config
from primetime.core.ssh.forward import SocketForward, is_prohibited
from tests.support.servers.ssh_servers import GATE, SshServers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.needs("ssh")

NODE = "store-1"
PROGRAM = """
import os, pathlib, sys
if "GREENLETS" in os.environ:
    from gevent import monkey
    monkey.patch_all()
from primetime.core import ssh
from primetime.core.ssh import forward as ssh_forward, logins
logins.IDLE_S = int(os.environ.get("IDLE_S", logins.IDLE_S))
if "DELETES" in os.environ:
    logins.close_cluster_at_exit(pathlib.Path(sys.argv[1]).parent)
if "LOCKS" in os.environ:
    (locked := logins.only_new()).__enter__()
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
    with start_program(config) as child:
        assert child.communicate()[1] == ""
    ssh.run(config, NODE, "true")
    assert servers.logins == dict.fromkeys((*servers.names, GATE), 1)


def run_program(config, **variables):
    """Its forwarded socket and its errors."""
    with start_program(str(config), **variables) as process:
        output, errors = process.communicate()
    return output.strip(), errors


@pytest.mark.parametrize("variables", [{}, {"GREENLETS": ""}], ids=["threads", "as in a converge"])
def test_later_commands_use_the_login_and_the_ports_of_the_first(servers, variables):
    config = config_as_on_ec2(servers)
    first = run_program(config, **variables)
    os.utime(Path(first[0]).parents[1] / login_folders.SOCKET, (0, 0))
    assert (run_program(config, **variables), run_program(config), first[1]) == (first, first, "")
    assert servers.logins == {GATE: 1, NODE: 1}


@pytest.mark.parametrize("end", [None, signal.SIGINT, signal.SIGKILL])
def test_nothing_outlives_the_idle_time(servers, end):
    config = config_as_on_ec2(servers)
    with (
        tempfile.TemporaryDirectory(dir="/tmp") as temporary,
        start_program(config, TMPDIR=temporary, IDLE_S="3") as process,
    ):
        path = Path(process.stdout.readline().strip())
        assert path.is_socket() and path.is_relative_to(temporary) and path.parents[1].stat().st_mode & 0o077 == 0
        if end:
            os.killpg(process.pid, end)
            process.wait()
        assert process.communicate()[1] == ""
        wait_for(lambda: not any(Path(temporary).iterdir()), "the removal of the sockets")
        wait_for(lambda: not servers.is_connected(), "the end of all connections")
        wait_for(lambda: not list(servers.folder.glob("jump-*")), "the removal of the jump host's socket")


def test_a_login_that_is_under_way_ends_with_its_command(servers):
    servers.frozen = {"watch-1"}
    with (
        tempfile.TemporaryDirectory(dir="/tmp") as temporary,
        start_program(str(servers.config), "watch-1", TMPDIR=temporary, PRIMETIME_TIME_FACTOR="100") as process,
    ):
        path = Path(process.stdout.readline().strip())
        wait_for(lambda: servers.held, "a login that is under way")
        assert process.communicate()[1] == ""
        assert list(Path(temporary).iterdir()) == [path.parents[1]]


def test_a_command_with_the_lock_logs_in_anew_and_leaves_no_login_of_a_revoked_key(servers):
    run_program(servers.config)
    servers.is_key_revoked = True
    assert run_program(servers.config)[1] == ""
    assert "Permission denied" in run_program(servers.config, LOCKS="")[1]
    assert "Permission denied" in run_program(servers.config)[1]
    wait_for(lambda: not servers.is_connected(), "the end of all connections")


def test_a_new_login_leaves_the_sessions_of_other_commands(servers):
    servers.ports = {1: servers.port_of(GATE)}
    forward = SocketForward(str(servers.config), NODE, ("127.0.0.1", 1))
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(forward.ensure()))
        assert connection.recv(4) == b"SSH-"
        assert run_program(servers.config, LOCKS="")[1] == ""
        connection.recv(4096)
        connection.sendall(b"SSH-2.0-test\r\n")
        assert connection.recv(1)
    assert (greeting_at(forward), servers.logins[NODE]) == (b"SSH-", 2)


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL])
def test_a_kept_login_that_does_not_answer_is_replaced(servers, fault):
    folder = Path(run_program(servers.config)[0]).parents[1]
    check = subprocess.run(login_folders.control(folder, "-O", "check", NODE), capture_output=True, text=True)
    master = int(re.search(r"pid=(\d+)", check.stderr)[1])
    os.utime(folder / login_folders.SOCKET, (0, 0))
    os.kill(master, fault)
    try:
        assert (run_program(servers.config)[1], servers.logins, folder.exists()) == ("", {NODE: 2}, False)
    finally:
        with suppress(ProcessLookupError):
            os.kill(master, signal.SIGKILL)


def test_a_folder_that_others_can_write_is_not_trusted(servers):
    Path(run_program(servers.config)[0]).parents[1].chmod(0o777)
    assert (run_program(servers.config)[1], servers.logins) == ("", {NODE: 2})


def test_no_login_outlives_its_cluster(servers):
    folder = Path(run_program(servers.config)[0]).parents[1]
    ssh.run(str(servers.config), "redis-1", "true")
    assert run_program(servers.config, DELETES="")[1] == ""
    wait_for(lambda: not servers.is_connected(), "the end of all connections")
    assert not folder.exists()


def test_the_error_of_a_proxy_command_is_the_reason(servers):
    servers.is_key_revoked = True
    with pytest.raises(ConnectionError, match=f"jump host {GATE}: .*Permission denied"):
        ssh.log_in(config_as_on_ec2(servers), NODE)


@pytest.mark.parametrize("end", [None, signal.SIGKILL])
def test_a_proxy_command_can_ask_at_the_terminal_once(servers, end):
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
    os.close(keyboard)
    os.close(terminal)
    assert run_program(config)[1] == ""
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
