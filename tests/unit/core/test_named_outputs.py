"""Outputs that the user names: on shares, into pipes, and under misleading names."""

import errno
import os

import pytest

from primetime.core import files, notices
from primetime.core.filesystem import outputs
from primetime.topology import load
from primetime.workflows.shows.show_ready import check_readiness


def test_a_share_without_modes_takes_an_output_but_no_secret(tmp_path, monkeypatch):
    def refuse(path, *_, **__):
        raise PermissionError(errno.EPERM, "Operation not permitted", str(path))

    (share := tmp_path / "share").mkdir()
    monkeypatch.setattr(os, "chmod", refuse)
    outputs.replace(share / "r.html", "page")
    assert not outputs.try_chmod(share / "r.html", 0o600)
    with pytest.raises(PermissionError) as refusal:
        files.write_text(share / "key", "secret", 0o600)
    assert refusal.value.filename == str(share / "key")
    assert [file.read_text() for file in share.iterdir()] == ["page"]


def test_a_pipe_is_not_replaced(tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)) as reader:
        outputs.replace(pipe, "page")
        assert reader.read() == "page"


def test_the_name_of_another_format_gets_a_warning(tmp_path, monkeypatch):
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    for name in ("r.html", "new/r", "r.PDF"):
        outputs.check_page(tmp_path / name)
    assert ["r.PDF will be an HTML page" in text for text in warnings] == [True]


@pytest.mark.usefixtures("no_local_hosts")
def test_show_ready_refuses_an_impossible_output_before_its_checks(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(NotADirectoryError):
        check_readiness(load("demo"), "undeclared", output=tmp_path / "file/r.html")
