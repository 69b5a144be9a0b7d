"""An operator's slips, on processes and moto. `--seed` draws their order, and the cluster and the rules of each."""

import random
import shutil
import signal
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import cycle
from pathlib import Path

import pytest

from primetime.core.paths import home
from primetime.providers.local import expiry
from tests.support import seeds
from tests.support.servers.programs import program
from tests.support.slipping_operator import (
    CLOUD,
    CLUSTERS,
    DEMO,
    SHOWS,
    SLIPS,
    STORE,
    Project,
    Rules,
    slipping,
    text_of,
)
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

PROTECTIONS = ("protect_data", "protect_shows")
OF_STORE = ("show delete --old --yes", "show delete tonight --yes", "demo reset", "down --yes --purge")


class Walk:
    def __init__(self, project, draw):
        self.project, self.draw, self.faults, self.forgotten = project, draw, [], set()

    def prepare(self, name, protection=None):
        """The store is slow to create, so it always has one of the protections."""
        choices = PROTECTIONS if name == STORE else (*PROTECTIONS, "")
        protection = self.draw.choice(choices) if protection is None else protection
        self.project.apply(name, Rules(self.draw.choice((2, 3)), True, protection))

    @contextmanager
    def watching(self, step, named, deletable, must_delete=False):
        """Note a fault if the block deletes anything but `deletable` of the named cluster, or revives a viewer."""
        before = {name: self.project.data(name) for name in CLUSTERS}
        yield
        for name in CLUSTERS:
            after, allowed = self.project.data(name), deletable if name == named else set()
            faults = {
                "lost": {part for part, who in before[name] - after if who not in self.forgotten} - allowed,
                "kept": {part for part, _ in after} & allowed if must_delete else (),
                "has again": {who for _, who in after} & self.forgotten,
            }
            self.faults += [f"{step}: {name} {verb} {sorted(parts)}" for verb, parts in faults.items() if parts]
            self.forgotten -= faults["has again"]  # so that it is reported once

    def slip(self, name, slip):
        self.prepare(name)
        for line in OF_STORE if name == STORE else ("down --yes --purge", "down --yes --purge --during-show"):
            deletable = self.project.deletable(name, line, slip)
            with (
                self.watching(f"{slip}, {line}", name, deletable, slip == "none"),
                slipping(self.project, name, slip) as call,
            ):
                if call.named is None:
                    deletable.clear()
                self.project.run(call, line, check=False)

    def expire_with_another_file(self):
        for name in (DEMO, CLOUD):
            self.prepare(name, "")
        with self.watching("timer", DEMO, {"hosts"}, must_delete=True), slipping(self.project, DEMO, "none"):
            self.project.run(DEMO, "demo --no-stage --expires 15s --accept no-demo")
            self.project.file(DEMO).write_text(text_of(CLOUD, Rules()))
            timer = Path("/proc", str(expiry.waiting(DEMO).told()["pid"]), "cwd")
            wait_for(lambda: not timer.exists(), "the timer has ended", 300)

    def backed_up_viewer(self):
        self.prepare(STORE)
        viewer = self.project.send(SHOWS)
        self.project.run(STORE, "backup --to disk/backups --accept-loss")
        return viewer

    def forget(self, viewer):
        """Returns whether it reports a problem, such as stray backups that it cannot reach."""
        code = self.project.run(STORE, f"forget {viewer} --yes", check=False)
        assert code in (0, 3)
        self.forgotten.add(viewer)
        return code == 3

    def forget_during_restore(self):
        viewer = self.backed_up_viewer()
        self.lose_store()  # otherwise HBase's delete markers would hide what the restore writes
        with (
            self.watching("forget during restore", STORE, set()),
            self.project.start(STORE, "restore --from disk/backups --during-show") as restore,
        ):
            assert any("restoring " in line for line in restore.stdout)
            restore.send_signal(signal.SIGSTOP)
            try:
                self.forget(viewer)
            finally:
                restore.send_signal(signal.SIGCONT)
            restore.communicate()

    def forget_without_the_disk(self):
        """An operator repeats a `forget` that reports a problem. Then the cluster is lost, and restored."""
        viewer, project = self.backed_up_viewer(), self.project
        with self.watching("forget without the disk", STORE, set()):
            unmounted = (disk := project.folder / "disk").rename(project.elsewhere / "disk")
            project.run(STORE, "backup --to disk/backups", check=False)
            has_failed = self.forget(viewer)
            shutil.rmtree(disk, ignore_errors=True)
            unmounted.rename(disk)
            if has_failed:
                self.forget(viewer)
            self.lose_store()
            shutil.rmtree(home() / "erasures")  # as on another laptop
            project.run(STORE, "restore --from disk/backups")

    def lose_store(self):
        self.delete(STORE)
        self.project.apply(STORE, Rules())

    def delete(self, name):
        self.project.file(name).write_text(text_of(name, Rules()))
        if self.project.run(name, "down --yes --purge --during-show", check=False):
            self.project.run(name, "up --yes --no-wait --during-show", check=False)
            self.project.run(name, "down --yes --purge --during-show")


def test_data_goes_only_from_the_named_cluster_and_only_by_its_applied_rules(moto, tmp_path, monkeypatch):
    program("nginx")  # skips where nothing can be fetched
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.delenv("PRIMETIME_PROJECT", raising=False)
    walk = Walk(Project(tmp_path), random.Random(seeds.seed))
    slips = walk.draw.sample(SLIPS, len(SLIPS))
    steps = [partial(walk.slip, name, slip) for name, slip in zip(cycle(CLUSTERS), slips)]
    steps.append(partial(walk.slip, STORE, "none"))  # it must delete the old shows
    steps += [walk.expire_with_another_file, walk.forget_during_restore, walk.forget_without_the_disk]
    walk.draw.shuffle(steps)
    with ExitStack() as cleanup:
        cleanup.callback(lambda: print("\n".join(walk.faults)))  # also if a later step cannot be taken
        for name in CLUSTERS:
            cleanup.callback(walk.delete, name)
            walk.prepare(name)
        for step in steps:
            step()
    assert not walk.faults
