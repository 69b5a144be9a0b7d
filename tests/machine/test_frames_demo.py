"""`demo -t frames` creates the hosts, deploys the application, lets simulated people take part, and shows a film."""

import json
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.topology import load
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release


@dataclass(frozen=True)
class Film:
    cli: Cli
    page: str

    def get(self, path: str) -> bytes:
        with urllib.request.urlopen(f"{self.page}{path}", timeout=60) as answer:
            return bytes(answer.read())

    @property
    def state(self) -> Any:
        return json.loads(self.get("/state"))


@pytest.fixture(scope="module")
def film(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Film]:
    path: Path = tmp_path_factory.mktemp("topology") / "test-frames.yml"
    text = (
        (REPO / "inventories" / "frames.yml")
        .read_text()
        .replace("name: frames\nprovider", "name: test-frames\nprovider")
    )
    text = text.replace("FRAMES: 240", "FRAMES: 24, RESERVED: 0")
    path.write_text(text.replace("../examples", str(REPO / "examples")))
    cli = Cli(path)
    try:
        cli.run("demo", "--no-stage")
        host, port = live(load(str(path))).endpoint("app_web", "http")
        yield Film(cli, f"http://{host}:{port}")
    finally:
        assert cli.json("down", "--yes")["left"] == []


def test_all_frames_are_in_the_film(film: Film) -> None:
    wait_for(lambda: len(film.state["approved"]) == 24, "24 approved frames", 2 * CLUSTER_S)
    wait_for(lambda: film.state["clip"].get("frames") == 24, "a film of them", 2 * CLUSTER_S)
    assert film.get(f"/films/{film.state['clip']['film']}.mp4")[4:8] == b"ftyp"
    assert len(film.state["recent"]) == 10


def test_the_message_service_restarts_after_a_kill(film: Film) -> None:
    film.cli.ssh("worker-1", "systemctl", "kill", "--signal=KILL", "primetime-app-jobs")
    wait_for(lambda: film.cli.json("verify", check=False)["failed"] == [], "every promise kept", CLUSTER_S)
