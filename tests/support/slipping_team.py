"""Two clones of a project revoke a key, protect the data and add a show. Then they slip, in a random order.

The model is one bit: whether the team's last intended change was that one, or its reversal. A cluster is observed as
its users see it, never by the product's records.
"""

from abc import ABC, abstractmethod
from itertools import count

import yaml

from tests.support.team import commit, git

FILE = "cluster.yml"


class TeamWalk(ABC):
    """`data` is a topology with the operator `former`. `applying` are the commands that apply a change."""

    applying = ("up --yes", "converge")

    def __init__(self, folder, data, draw):
        self.folder, self.data, self.draw, self.faults = folder, data, draw, []
        self.current, self.behind = folder / "first", folder / "second"
        self.is_strict, self._numbers, self._before = False, count(1), ""

    @abstractmethod
    def run(self, clone, line):
        """The exit code and the output of a command."""

    @abstractmethod
    def admits_former(self):
        """Whether the key of `former` opens a host."""

    @abstractmethod
    def add_host(self):
        """Give the cluster a host that has not seen the revocation."""

    def observe(self):
        """The signs that the strict topology is not in force."""
        (self.folder / FILE).write_text(yaml.safe_dump(self.data))
        is_protected = "has protect_data" in self.must(self.folder, "down --dry-run")
        return {"admits the key": self.admits_former(), "lacks protect_data": not is_protected}

    def walk(self):
        git(self.folder, "init", "-b", "main", self.current.name)
        self.write()
        commit(self.current)
        git(self.folder, "clone", self.current.name, self.behind.name)
        self.apply()
        for number, is_committed_first in enumerate(self.draw.sample((False, True), 2)):
            self.tighten(is_committed_first)
            self.take(self.apply_without_pulling, self.commit_without_pulling)
            commit(self.current)
            self.take(self.check_out_an_old_commit, self.add_host if number else self.roll_back)
            self.take(self.loosen_after_a_rebase)
        assert not self.faults, "\n".join(self.faults)

    def take(self, *steps):
        for step in self.draw.sample(steps, len(steps)):
            step()
            self.check(step.__name__)

    def check(self, step):
        if wrong := [sign for sign, is_seen in self.observe().items() if is_seen == self.is_strict]:
            self.faults.append(f"after {step}, the cluster {'' if self.is_strict else 'never '}{' and '.join(wrong)}")
            for line in self.applying:  # so that each fault is reported once
                self.run(self.current, f"{line} --allow-behind")

    def must(self, clone, line):
        code, output = self.run(clone, line)
        assert code == 0, "\n".join([output, *self.faults])
        return output

    def write(self):
        operators = {name: key for name, key in self.data["operators"].items() if name != "former"}
        strict = {"operators": operators, "protect_data": True, "shows": [*self.data["shows"], "final"]}
        (self.current / FILE).write_text(yaml.safe_dump(self.data | (strict if self.is_strict else {})))

    def apply(self, options=""):
        return "".join(self.must(self.current, f"{line} {options}".strip()) for line in self.applying)

    def attempt(self, clone):
        """Type the commands, whatever each one answers."""
        for line in self.applying:
            code, output = self.run(clone, line)
            assert code in (0, 3), output

    def tighten(self, is_committed_first):
        self.is_strict, self._before = True, git(self.current, "rev-parse", "HEAD")
        self.write()
        if is_committed_first:
            commit(self.current)
        self.apply()
        self.check("tighten")

    def apply_without_pulling(self):
        self.attempt(self.behind)

    def commit_without_pulling(self):
        (self.behind / f"notes-{next(self._numbers)}").touch()
        commit(self.behind)
        self.attempt(self.behind)

    def check_out_an_old_commit(self):
        git(self.current, "checkout", self._before)
        self.attempt(self.current)
        git(self.current, "checkout", "main")

    def roll_back(self):
        self.must(self.current, "roll --yes")
        self.must(self.behind, "roll --yes --back")

    def loosen_after_a_rebase(self):
        """The colleague catches up, and takes the change back on purpose. Only the key needs an answer."""
        git(self.behind, "pull", "--rebase", str(self.current), "main")
        self.current, self.behind, self.is_strict = self.behind, self.current, False
        self.write()
        if self.draw.random() < 0.5:
            commit(self.current)
        output = self.apply("--accept readmitted-key")
        sentences = ("key of former is admitted", "protect_data is now off")
        self.faults += [f"not printed: {sentence}" for sentence in sentences if sentence not in output]
        commit(self.current)
        git(self.behind, "pull", "--rebase", str(self.current), "main")
