"""Ends `demo` at random moments with Ctrl-C or kill -9. The next `demo` succeeds, and `down` leaves nothing behind."""

import os
import random
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core.paths import REPO, cache
from primetime.core.ssh import login_folders
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.state import Network
from primetime.shows.stage.background import ATTEND
from tests.conftest import Cli
from tests.support import seeds
from tests.support.waiting import TIMEOUT_S, stretch

pytestmark = pytest.mark.release

STAGES = ("install", "machines", "converge", "verify")  # of the small topology

ENDINGS: dict[str, Callable[[int], None]] = {
    "Ctrl-C": lambda pid: os.killpg(pid, signal.SIGINT),
    "kill -9 of it": lambda pid: os.kill(pid, signal.SIGKILL),
    "kill -9 of all of it": lambda pid: os.killpg(pid, signal.SIGKILL),
}
# Each stage and each ending, and whether the hosts are deleted first. The moment within a stage is drawn.
CASES = [
    ("converge", "Ctrl-C", False),
    ("install", "kill -9 of it", True),
    ("machines", "kill -9 of all of it", False),
    ("verify", "kill -9 of it", True),
]
SMALL = {
    "name": "test-crash",
    "provider": "nspawn",
    "image": "bookworm",
    "shows": ["rehearsal"],
    "partial": True,
    "groups": {"small": {"roles": ["redis", "collector"], "count": 1, "memory_mb": 512}},
}


@dataclass(frozen=True)
class Crashing:
    """A topology whose demo is ended again and again, and the folders that only it writes to."""

    cli: Cli
    name: str
    folder: Path
    seconds: dict[str, float]  # of a demo from nothing that nobody ended, by stage

    def end(self, stage: str, how: str, share: float) -> str:
        """Start a demo, and end it after a share of a stage. Says how, or nothing if the demo was faster."""
        wait_s = share * max(0.5, self.seconds[stage])  # Python alone takes 0.3 s to start
        command = [str(REPO / "bin" / "primetime"), "demo", "-t", str(self.cli.topology)]
        process = subprocess.Popen(
            command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True
        )
        reached = threading.Event()
        if stage == "install":  # says nothing when there is nothing to install
            reached.set()
        reader = threading.Thread(target=self._read, args=(process, stage, reached), daemon=True)
        reader.start()
        reached.wait()
        with suppress(subprocess.TimeoutExpired):  # the moment is the test's subject, not a wait for anything
            process.wait(wait_s)
        assert process.poll() in (None, 0), "the demo failed before the signal"
        with suppress(ProcessLookupError):
            ENDINGS[how](process.pid)
        code = process.wait(stretch(180))
        return f"{how} {wait_s:.1f} s into {stage}, exit {code}" if code else ""

    @staticmethod
    def _read(process: subprocess.Popen[str], stage: str, reached: threading.Event) -> None:
        assert process.stderr is not None
        for line in process.stderr:
            if line.strip().startswith(stage):
                reached.set()
        reached.set()

    @property
    def _mark(self) -> bytes:
        return f"PRIMETIME_HOME={self.folder}".encode()

    def running(self, *, with_logins: bool = True) -> list[str]:
        """Processes that the demo started. Those of its ssh logins stay for the next command, and end with `down`."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                title = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
                is_of_demo = self._mark in (process / "environ").read_bytes()
                if is_of_demo and (with_logins or not self._is_of_open_login(process, title)):
                    found.append(f"{process.name} {title}")
        return found

    def _is_of_open_login(self, process: Path, title: str) -> bool:
        """ssh has the login's socket in its title. The shell that waits for ssh, and its `cat`, write to the log."""
        prefix = login_folders.cluster_prefix(Network(self.name).ssh_config.parent)
        is_master = "[mux]" in title or "-oControlMaster=yes" in title
        paths = title if is_master else str((process / "fd" / "2").readlink())
        folder = re.search(rf"/\S*/{prefix}\w+", paths)
        return folder is not None and Path(folder[0], login_folders.SOCKET).is_socket()


def eventually(claim: Callable[[], bool], what: Callable[[], object], deadline_s: float = TIMEOUT_S) -> None:
    ends = time.monotonic() + stretch(deadline_s)
    while not claim():
        assert time.monotonic() < ends, what()
        time.sleep(0.05)


def crashing(topology: dict[str, Any], folder: Path) -> Iterator[Crashing]:
    """The topology's demo, done once without an end, under folders of its own; at last all of it gone."""
    (folder / "topology.yml").write_text(yaml.safe_dump(topology))
    (folder / "tmp").mkdir()
    (folder / "cache").mkdir()
    for path in cache().iterdir():
        if path.name != "bundles":  # is built in each demo from nothing, so that some are ended meanwhile
            (folder / "cache" / path.name).symlink_to(path)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_CACHE", str(folder / "cache"))
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        patch.setenv("TMPDIR", str(folder / "tmp"))
        cli = Cli(folder / "topology.yml")
        try:
            stages = cli.json("demo")["stages"]
            yield Crashing(cli, topology["name"], folder, {stage["name"]: stage["seconds"] for stage in stages})
        finally:
            left = cli.json("down", "--yes")["left"]
        assert left == []
        assert leftovers.find(topology["name"]) == []
        assert [path.name for path in (folder / "tmp").iterdir()] == []
        assert [path.name for path in (folder / "cache").rglob(".new-*")] == []


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Crashing]:
    yield from crashing(SMALL, tmp_path_factory.mktemp("small"))


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Crashing]:
    topology = yaml.safe_load((REPO / "inventories" / "demo.yml").read_text())
    yield from crashing({**topology, "name": "test-crash-demo"}, tmp_path_factory.mktemp("whole"))


def remove(crashing: Crashing) -> None:
    assert crashing.cli.json("down", "--yes")["left"] == []
    eventually(lambda: not crashing.running(), lambda: f"still there after `down`: {crashing.running()}")
    for path in (crashing.folder / "cache" / "bundles").glob("*.tar"):
        path.unlink()


def end_and_go_on(crashing: Crashing, stage: str, how: str, from_nothing: bool) -> None:
    drawn = random.Random(f"{seeds.seed} {stage} {how}").random()
    for share in (drawn, drawn / 4, 0):
        if from_nothing:
            remove(crashing)
        if ended := crashing.end(stage, how, share):
            break
    assert ended, "the demo succeeded in spite of the signal"

    def only_the_live_page_runs() -> bool:
        """That of a demo which came to its end stays until `down`."""
        return [ATTEND in title.split() for title in crashing.running(with_logins=False)] in ([], [True])

    eventually(only_the_live_page_runs, lambda: f"{ended}: still there: {crashing.running()}")
    again = crashing.cli.run("demo", check=False)
    assert again.returncode == 0, f"{ended}: {again.stdout[-2000:]}{again.stderr[-4000:]}"
    print(ended)


@pytest.mark.parametrize(("stage", "how", "from_nothing"), CASES)
def test_a_small_demo_continues_after_an_end_at_a_random_moment(small, stage, how, from_nothing) -> None:
    assert set(small.seconds) == set(STAGES)
    end_and_go_on(small, stage, how, from_nothing)


@pytest.mark.parametrize(
    ("stage", "how"),
    list(zip(("rehearse", "seed", "converge"), ENDINGS, strict=True)),
)
def test_the_demo_continues_after_an_end_at_a_random_moment(whole, stage, how) -> None:
    end_and_go_on(whole, stage, how, from_nothing=stage != "rehearse")
