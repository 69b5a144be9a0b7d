"""The live page of a running cluster, started with `stage`."""

import json
import os
import signal
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlsplit

from tests.conftest import Cli
from tests.support.waiting import stretch, wait_for

SCALE = 50
GOAL = 1_000_000 // SCALE  # updates of a burst


@contextmanager
def by_hand(cli: Cli, *options: str) -> Iterator[str]:
    """The address of the page. After the block, Ctrl-C ends it with exit code 0."""
    command = [str(cli.repository / "bin" / "primetime"), "stage", "-t", str(cli.topology), "--json"]
    words = ["--scale", f"1:{SCALE}", *options]
    with subprocess.Popen([*command, *words], stdout=subprocess.PIPE, text=True, env=dict(os.environ)) as process:
        assert process.stdout
        try:
            yield json.loads(process.stdout.readline())["url"]
        finally:
            process.send_signal(signal.SIGINT)
        assert process.wait(stretch(60)) == 0


def ask(url: str, path: str, method: str = "GET") -> dict[str, Any]:
    parts = urlsplit(url)
    request = urllib.request.Request(f"http://{parts.netloc}{path}", method=method)
    request.add_header("Authorization", f"Bearer {parts.fragment}")
    with urllib.request.urlopen(request, timeout=20) as answer:
        return dict(json.load(answer))


@contextmanager
def looking(url: str) -> Iterator[None]:
    """Keep the page open, so that it reads the cluster."""
    parts = urlsplit(url)
    with urllib.request.urlopen(f"http://{parts.netloc}/snapshots?token={parts.fragment}", timeout=60):
        yield


def played(url: str, moment: str) -> dict[str, Any]:
    """The button of an action that was begun, when it has succeeded."""

    def button() -> dict[str, Any]:
        return next(each for each in ask(url, "/snapshot")["moments"] if each["id"] == moment)

    with looking(url):
        ask(url, f"/moments/{moment}", "POST")
        wait_for(lambda: button()["state"] != "running", f"{moment} ends", 240)
        ended = button()
    assert ended["state"] == "done", ended["line"]
    return ended
