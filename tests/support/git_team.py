"""Three people work on one cluster with ordinary git habits, in a random order. Git and the guard are real.

The model numbers each edit, and follows the numbers through git's steps. So it knows which edits a checkout has seen
without looking at its contents, its history or the product's records. A converge must be refused exactly if it would
replace the value of an applied edit that the checkout has not seen.
"""

import shutil
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from primetime.core import notices
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import CheckoutBehind, NotConfirmed
from primetime.topology import load
from primetime.workflows.guards import changing as guard
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides
from tests.support.guarded_cluster import KEY, NAME
from tests.support.team import git

FIRST = {"key": True, "protection": False, "start": 0, "updates": 0, "top": 0, "bottom": 0}
GUARDED = ("key", "protection", "start", "updates")
SUBJECTS = {"key": "key of guest", "protection": "protect_data", "start": "show quiz", "updates": "show quiz"}
# Unchanged lines lie between the edited ones, so that git merges them.
TOPOLOGY = f"""name: {NAME}
protect_data: {{protection}}
provider: nspawn
operators:
  first: {KEY}
{{guest}}
partial: true
shows:
  - name: quiz
    start: "{{year}}-03-06 20:15"
    time_zone: UTC
    lasts: 90m
    updates: 1{{updates:03}}
    within: 5s
image: bookworm
groups:
  cache:
    roles: [redis]
    count: 1
    memory_mb: 256
"""


@dataclass
class Clone:
    folder: Path
    edits: dict  # subject → (number, value) of its last edit
    seen: frozenset = frozenset({0})
    is_shallow: bool = False

    def git(self, *lines):
        for line in lines:
            git(self.folder, *line.split())

    def write(self):
        values = {subject: value for subject, (_, value) in self.edits.items()}
        guest = f"  guest: {KEY[:-1]}B" if values["key"] else "  # no guest"
        (self.folder / "cluster.yml").write_text(TOPOLOGY.format(**values, guest=guest, year=2100 + values["start"]))
        (self.folder / "site.conf").write_text("top {top}\nsecond\nthird\nbottom {bottom}\n".format(**values))


class GitTeam:
    """Each habit ends with its edits on `main`. Only the people who took part have pulled them."""

    def __init__(self, folder, draw):
        self.folder, self.draw, self.faults, self.outcomes = folder, draw, [], Counter()
        self._numbers, self._habit = count(1), "start"
        git(folder, "init", "--bare", "-b", "main", "hub")
        self.applied = {subject: (0, value) for subject, value in FIRST.items()}
        self.main = self.applied, frozenset({0})
        first = self.clone("first")
        first.write()
        (first.folder / "primetime.toml").touch()
        (first.folder / "deploy.py").write_text(
            'files.put(src="site.conf", dest="/etc/")\nfiles.sync("conf.d", "/etc")\n'
        )
        first.git("checkout -B main", "add .", "commit -m Begin")
        self.tags = {}
        self.push(first)
        self.converge(first)
        self.people = [first, self.clone("second"), self.clone("third")]

    def walk(self, rounds):
        habits = [self.squash, self.rebase, self.revert, self.hotfix, self.restore, self.apply_first]
        habits += [self.review, self.try_and_adopt, self.add_file]
        for habit in self.draw.sample(habits * rounds, len(habits) * rounds):
            self._habit = habit.__name__
            one, other, absent = self.draw.sample(self.people, 3)
            self.pull(one)
            habit(one, other)
            self.pipeline()
            if self.undone_by(absent):
                self.converge(absent)

    def clone(self, name, *options):
        git(self.folder, "clone", *options, (self.folder / "hub").as_uri(), name)
        return Clone(self.folder / name, *self.main, is_shallow=bool(options))

    def edit(self, clone, subject, value=None, *, commits=True):
        number, old = next(self._numbers), clone.edits[subject][1]
        new = value if value is not None else not old if isinstance(old, bool) else number
        clone.edits, clone.seen = clone.edits | {subject: (number, new)}, clone.seen | {number}
        if value is None:
            clone.write()
        if commits:
            clone.git(f"commit -am Edit-{number}")

    def pull(self, clone):
        clone.git("checkout main", "pull --ff-only --tags origin main")
        clone.edits, clone.seen = self.main

    def push(self, clone):
        tag = f"v{len(self.tags)}"
        clone.git(f"tag {tag}", "push --tags origin main")
        self.main = self.tags[tag] = clone.edits, clone.seen

    def merged(self, clone, subject, edit):
        """Git has put an edit on top of `main`."""
        clone.edits, clone.seen = self.main[0] | {subject: edit}, self.main[1] | {edit[0]}
        self.push(clone)

    def work_in_parallel(self, one, other):
        """One applies an edit, while the other pushes one of the same show or file."""
        own, theirs = self.draw.sample(self.draw.choice([("top", "bottom"), ("start", "updates"), GUARDED[:2]]), 2)
        self.edit(one, own)
        self.converge(one)
        self.pull(other)
        self.edit(other, theirs)
        self.push(other)
        self.converge(other)
        return own, one.edits[own]

    def squash(self, one, other):
        one.git("checkout -b change")
        edit = self.work_in_parallel(one, other)
        self.pull(one)
        one.git("merge --squash change", "commit -m Squash", "branch -D change")
        self.merged(one, *edit)

    def rebase(self, one, other):
        edit = self.work_in_parallel(one, other)
        one.git(f"pull --tags {self.draw.choice(['--rebase', '--rebase', '--no-rebase'])} origin main")
        self.merged(one, *edit)

    def revert(self, one, other):
        subject = self.draw.choice(list(FIRST))
        before = one.edits[subject][1]
        self.edit(one, subject)
        self.push(one)
        self.converge(one)
        self.pull(other)
        one.git("revert --no-commit HEAD")
        self.edit(one, subject, before)
        self.push(one)
        self.converge(one)
        self.converge(other)

    def hotfix(self, one, other):
        """It starts from an old tag, and is cherry-picked afterwards."""
        tag = self.draw.choice([tag for tag, (edits, _) in self.tags.items() if edits["top"] == one.edits["top"]][:2])
        one.git(f"checkout -B hotfix {tag}")
        one.edits, one.seen = self.tags[tag]
        self.edit(one, "top")
        if not self.converge(one):
            self.converge(one, hotfix=True)
        edit = one.edits["top"]
        self.pull(one)
        one.git("cherry-pick -x hotfix")
        self.merged(one, "top", edit)

    def restore(self, one, other):
        """An applied edit is thrown away. That takes it back, but a script must not take back a revocation."""
        is_revocation = one.edits["key"][1] and self.draw.random() < 0.5
        subject = "key" if is_revocation else self.draw.choice(["start", "top"])
        self.edit(one, subject, commits=False)
        self.converge(one)
        edit = one.edits[subject]
        one.git(self.draw.choice(["restore .", "reset --hard"]))
        one.edits, one.seen = self.main[0], self.main[1] if is_revocation else one.seen
        self.converge(one, has_terminal=False)
        if is_revocation:
            one.edits = one.edits | {subject: edit}
            one.write()
            one.git("commit -am Again")
            self.merged(one, subject, edit)

    def apply_first(self, one, other):
        """The other has not pulled, and commits a change of the same show."""
        self.pull(other)
        self.edit(one, "start", commits=False)
        self.converge(one)
        one.git("commit -am Applied")
        self.push(one)
        self.edit(other, "updates")
        self.converge(other)
        other.git("pull --tags --rebase origin main")
        self.merged(other, "updates", other.edits["updates"])

    def review(self, one, other):
        """An applied branch gets a comment, and a correction of a script that reaches no host."""
        one.git("checkout -b change")
        (script := one.folder / "report.sh").write_text(f"draft {next(self._numbers)}")
        one.git("add .")
        self.edit(one, "start")
        self.converge(one)
        edit, file = one.edits["start"], one.folder / "cluster.yml"
        script.write_text(f"corrected {next(self._numbers)}")
        file.write_text(f"{file.read_text()}# a comment\n")
        one.git("commit -am Review", "checkout main", "merge --squash change", "commit -m Squash", "branch -D change")
        one.write()
        one.git("commit -am Tidy")
        self.merged(one, "start", edit)

    def try_and_adopt(self, one, other):
        """A branch tries a value and takes it back. After its squash, a colleague chooses that value."""

        def choose(clone, value):
            self.edit(clone, subject, value, commits=False)
            clone.write()
            clone.git("commit -am Choose")
            self.converge(clone)

        subject, tried = self.draw.choice(["top", "updates"]), next(self._numbers)
        one.git("checkout -b trial")
        for value in (tried, one.edits[subject][1]):
            choose(one, value)
        one.git("checkout main", "merge --squash trial", "commit --allow-empty -m Squash", "branch -D trial")
        self.push(one)
        self.pull(other)
        self.converge(other)
        choose(other, tried)
        self.push(other)

    def add_file(self, one, other):
        """A new file is applied before git knows it. A colleague is asked before it is undone."""
        self.pull(other)
        (file := one.folder / "conf.d/new.conf").parent.mkdir(exist_ok=True)
        file.write_text("new")
        self.converge(one)
        questions = []
        confirmation.ask_with(lambda question: questions.append(question) or "no")
        with suppress(NotConfirmed), changing(load(str(other.folder / "cluster.yml")), "converge"):
            self.expect(False, "undid an untracked file")
        self.expect("remove conf.d/new.conf" in str(questions), f"asked {questions}")
        file.unlink()
        self.converge(one)

    def pipeline(self):
        """A new clone of `main`, which is shallow at times. It follows the advice to fetch the history."""
        runner = self.clone("runner", *self.draw.choice([(), ("--depth=1",)]))
        if not self.converge(runner) and runner.is_shallow:
            runner.git("fetch --unshallow")
            runner.is_shallow = False
            self.converge(runner)
        shutil.rmtree(runner.folder)

    def undone_by(self, clone):
        return [name for name in self.changed_by(clone) if self.applied[name][0] not in clone.seen]

    def changed_by(self, clone):
        return [name for name, (_, value) in self.applied.items() if value != clone.edits[name][1]]

    def expect(self, is_true, fault):
        if not is_true:
            self.faults.append(f"{self._habit}: {fault}")

    def converge(self, clone, has_terminal=True, **options):
        """Whether the guard has admitted it."""
        answers = [] if has_terminal else list(confirmation.Answer)
        undone, questions, overrides = self.undone_by(clone), [], Overrides(accept=answers, **options)
        notices.listen((warnings := []).append)
        confirmation.ask_with((lambda question: questions.append(question) or "yes") if has_terminal else None)
        topology = load(str(clone.folder / "cluster.yml"))
        topology = guard.to_apply(topology, overrides) if options.get("hotfix") else topology
        try:
            with changing(topology, "converge", overrides) as change, change.applying():
                change.record_commit()
        except CheckoutBehind as refusal:
            self.outcomes["refused"] += 1
            return self._judge_refusal(clone, [] if options else undone, str(refusal))
        self.outcomes["applied"] += 1
        [show], before = topology.timed, self.applied
        kept = GUARDED if options.get("hotfix") else ()
        self.applied = before | {name: clone.edits[name] for name in self.changed_by(clone) if name not in kept}
        given = ["guest" in topology.operators, topology.protect_data, show.start.year - 2100, show.updates - 1000]
        self.expect(given == [self.applied[name][1] for name in GUARDED], f"the hosts got {given}")
        self.expect(options or not undone, f"undid {undone}: {warnings}")
        self.expect(options or "lacks" not in str(warnings), f"warned falsely: {warnings}")
        is_readmitted = self.applied["key"][1] and not before["key"][1]
        self.expect(is_readmitted == ("guest" in str(questions)), f"readmitted: {is_readmitted}, asked: {questions}")
        return True

    def _judge_refusal(self, clone, undone, text):
        if clone.is_shallow and self.changed_by(clone) and "cannot tell" in text and "--unshallow" in text:
            return False
        if not undone:
            self.expect(False, f"refused falsely: {text}")
            return self.converge(clone, allow_behind=True)
        self.expect(all(SUBJECTS.get(name, "site.conf") in text for name in undone), f"hid one of {undone}: {text}")
        self.expect("--allow-behind" not in text, "advised --allow-behind")
        return False
