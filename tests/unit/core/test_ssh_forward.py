"""Forwards with an ssh that only counts its logins."""

import os
from concurrent.futures import ThreadPoolExecutor

from primetime.core.files import write_text
from primetime.core.ssh_forward import LOGINS_AT_ONCE, SocketForward


def test_many_ports_of_a_host_are_opened_with_few_logins_at_once(monkeypatch, tmp_path):
    login = f"cd {tmp_path}; touch login.$$; sleep 0.3; echo login.* >>seen; rm login.$$; echo; exec cat"
    write_text(tmp_path / "ssh", f"#!/bin/sh\n{login}\n", mode=0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    forwards = [SocketForward(os.devnull, "store-1", ("127.0.0.1", port)) for port in range(1, 13)]
    with ThreadPoolExecutor(len(forwards)) as pool:
        sockets = set(pool.map(SocketForward.ensure, forwards))
        list(pool.map(SocketForward.close, forwards))
    assert len(sockets) == len(forwards)
    assert max(len(line.split()) for line in (tmp_path / "seen").read_text().splitlines()) <= LOGINS_AT_ONCE
