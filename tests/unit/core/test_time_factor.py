"""PRIMETIME_TIME_FACTOR reaches the limits of connections."""

import os
import socket
import subprocess
from contextlib import closing

import pytest

from primetime.core import waiting
from primetime.core.files import write_text
from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.forward import SocketForward
from primetime.data.storage.counts.client import Login, connect
from primetime.data.storage.hbase import rpc


@pytest.fixture(autouse=True)
def slow_machine(monkeypatch, tmp_path):
    """Its ssh fails with its arguments as the message."""
    write_text(tmp_path / "ssh", '#!/bin/sh\necho "$@" >&2; exit 255\n', mode=0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv(waiting.FACTOR_VARIABLE, "3")


@pytest.mark.parametrize(("load_per_core", "seconds"), [(0, 30), (2, 30), (6, 90), (1000, 150)])
def test_a_forwarded_port_waits_longer_for_its_login(load_per_core, seconds, monkeypatch):
    monkeypatch.setattr(os, "getloadavg", lambda: (load_per_core * os.cpu_count(), 0.0, 0.0))
    with pytest.raises(ConnectionError, match=f"ConnectTimeout={seconds} "):
        SocketForward(os.devnull, "store-1", ("127.0.0.1", 1)).ensure()


def test_a_jump_host_gets_more_time(tmp_path):
    done = subprocess.run(ssh_proxy.through_jump_host("gate", "127.0.0.1", 1, tmp_path), capture_output=True, text=True)
    assert "ConnectTimeout=30 -oServerAliveInterval=15 " in done.stderr


def test_redis_gets_more_time():
    limits = connect(Login("controller", str)).connection_pool.connection_kwargs
    assert (limits["socket_connect_timeout"], limits["socket_timeout"]) == (15, 90)


def test_a_regionserver_gets_more_time():
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        closing(rpc.Connection(*server.getsockname(), 10, "u")) as to,
    ):
        assert to._sock.gettimeout() == 30
