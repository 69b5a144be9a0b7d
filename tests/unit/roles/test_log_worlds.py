"""Seeded histories of log files: each record arrives once and soon, no excluded one does, and idle files are closed."""

import gzip
import os
import random
from contextlib import suppress

import pytest

from tests.support import seeds
from tests.support.log_host import Host, Killed

pytestmark = pytest.mark.merge

WORLDS = int(os.environ.get("LOG_WORLDS", 12))
STEP_S = 0.5
SOON_S = 20  # as docs/run/log-files.md promises
OPEN_S = 35
BUSY = ("worker.log", "worker-1.log", "worker-2.log", "app.log")
ROTATED = ("debug.log.{}", "debug.{}.log", "debug-{}.log", "debug-2027-01-04-{}.log", "debug-04-01-2027-{}.log")


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)  # no world has a power cut
    return Host(tmp_path, monkeypatch)


def use_excluded_log(host, chance, step):
    """Write to debug.log, and perhaps rotate it in one of the usual ways. Its next line may come much later."""
    host.write(b"excluded %d\n" % step * chance.choice([1, 200]), "debug.log")
    file = host.folder / "debug.log"
    rotated = chance.choice(ROTATED).format(step)
    action = chance.choice(["rename", "copy", "pack", ""])
    if action == "copy":
        host.write(file.read_bytes(), rotated)
        os.truncate(file, 0)
    elif action:
        file.rename(host.folder / rotated)
    if action == "pack":
        host.pack(rotated)


@pytest.mark.parametrize("world", range(int(os.environ.get("LOG_WORLDS", 12))))
def test_every_record_arrives_once_through_rotations_and_kills(host, world):
    chance, written, plain = random.Random(f"{seeds.seed} {world}"), [], []
    exclude = ["debug.log", "*.gz", "*.log.*"][: world % 3 + 1]
    host.declare(exclude=exclude, **({"starts": r"^\d+ "} if world % 2 else {}))

    def maybe_run():
        if chance.random() < 0.4:
            host.now += 0.3
            host.dies = chance.choice(["", "", "before", "after"])
            with suppress(Killed):
                if not host.channel:
                    host.restart()
                host.channel.forward()
            host.channel, host.dies = None if host.dies else host.channel, ""

    for step in range(60):
        for _ in range(chance.choice([1, 1, 5, 200])):
            text = chance.randbytes(chance.choice([0, 20, 900])).replace(b"\n", b"\n\t" if world % 2 else b"\r")
            written += [b"%d %b" % (len(written), text)]
            host.write(written[-1] + b"\n")
        use_excluded_log(host, chance, step)
        written.append(written[-1])
        host.write(written[-1][:1])
        maybe_run()
        host.write(written[-1][1:] + b"\n")
        maybe_run()
        action, name = chance.choice(["rename", "copy", "pack", "", ""]), f"a.log.{step}"
        if action == "rename":
            plain.append(host.log.rename(host.folder / name).name)
        elif action == "copy":
            content = host.log.read_bytes()
            for piece in (content[: (cut := chance.randrange(len(content)))], content[cut:]):
                host.write(piece, name)
                maybe_run()
            os.truncate(host.log, 0)
            plain.append(name)
        elif action == "pack" and plain:
            host.pack(plain.pop())
        maybe_run()
    host.restart()
    assert (sorted(host.sent(40)), host.gaps()) == (sorted(written), "")


class World:
    """Writers that never pause, and an operator who rotates, copies and hides their files."""

    def __init__(self, host, seed):
        self.host = host
        self.chance = random.Random(seed)
        self.written_at = {}
        self.late_writers = {}  # of each file that a program has not reopened: the steps until it does
        self.started_at = host.now
        self.copy_count = 0
        self.steps = 0
        self.count = 0
        for name in (*BUSY, "quiet.log", "away.log"):
            self.write(name, 60)

    def write(self, name, count=1):
        for _ in range(count):
            self.count += 1
            record = b"2027-%d of %b" % (self.count, name.encode())
            record += b"\n\tat a line" * self.chance.choice([0, 0, 3])
            if name == "access.log":
                record = b"GET /%d" % self.count
            self.written_at[record] = self.host.now
            self.host.write(record + b"\n", name)

    def run(self, seconds):
        for _ in range(int(seconds / STEP_S)):
            for name in (*BUSY, "access.log", *self.late_writers):
                self.write(name)
            self.late_writers = {name: steps - 1 for name, steps in self.late_writers.items() if steps}
            self.steps += 1
            if self.steps % 40 == 0:
                use_excluded_log(self.host, self.chance, self.steps)
            self.host.now += STEP_S
            while self.host.channel.forward():
                pass
            if self.host.now - self.started_at > OPEN_S:
                assert "quiet.log" not in self.host.open_files()

    def name_copy(self, name):
        self.copy_count += 1
        return f"{name}.{self.copy_count}"

    def restart(self):
        self.host.restart()
        self.started_at = self.host.now

    def rename(self, name):
        rotated = self.name_copy(name)
        (self.host.folder / name).rename(self.host.folder / rotated)
        self.late_writers[rotated] = self.chance.choice([1, 50])
        self.run(self.late_writers[rotated] * STEP_S + 1)
        self.host.pack(rotated)
        self.run(1)
        packed = (self.host.folder / f"{rotated}.gz").read_bytes()
        if len(gzip.decompress(packed)) > 1024:  # gunzip -k
            self.host.write(gzip.decompress(packed), rotated)

    def pack_and_truncate(self, name):
        file = self.host.folder / name
        self.host.write(gzip.compress(file.read_bytes(), 1), f"{self.name_copy(name)}.gz")
        self.run(3)
        self.host.sent(5)  # the truncation would take the last record, which the copy lacks
        os.truncate(file, 0)

    def edit(self, name):
        self.write(name, 60)
        self.run(1)
        self.host.replace(name)

    def move_to_new_disk(self, _):
        for name in BUSY:
            self.write(name, 60)
        self.host.channel.finish(self.host.now + 7)
        self.host.stop()
        self.host.move_to_new_disk()
        self.restart()

    def hide(self, _):
        (self.host.folder / "away.log").rename(self.host.root / "away")
        self.run(self.chance.choice([2, 40]))
        (self.host.root / "away").rename(self.host.folder / "away.log")
        self.write("away.log")
        self.run(4)

    def kill(self, _):
        self.write("app.log", 2)
        self.host.dies = self.chance.choice(["before", "after"])
        with pytest.raises(Killed):
            self.host.sent(STEP_S)
        self.host.dies = ""
        self.restart()


@pytest.mark.parametrize("seed", range(WORLDS // 4))
def test_files_side_by_side_arrive_once_and_soon_and_are_closed(host, seed):
    host.declare(starts="2027-", exclude=["debug.log", "*.gz"][: seed % 2 + 1])
    world = World(host, f"{seeds.seed} {seed}")
    world.run(4)
    actions = [world.rename, world.pack_and_truncate, world.edit, world.move_to_new_disk, world.hide, world.kill] * 2
    world.chance.shuffle(actions)
    for action in actions:
        action(world.chance.choice(BUSY))
        world.run(4)
    sent = host.sent()
    assert sorted(sent) == sorted(world.written_at)
    assert max(host.arrived_at[record] - world.written_at[record] for record in sent) <= SOON_S
    host.sent(OPEN_S)
    assert host.open_files() == []
    assert "gap:" not in host.gaps()
