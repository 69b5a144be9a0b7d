"""Two operators work on one local cluster for a week, each in their own clones of the project and of its app.

They type real commands, without a terminal and without any option that sets a guard aside.
"""

import subprocess
from datetime import UTC, datetime, timedelta
from itertools import count
from pathlib import Path

import yaml

from primetime.core.paths import REPO
from tests.support.team import commit, git

NAME = "test-week"
FILE = f"inventories/{NAME}.yml"
NOTICE = "roles/notice/notice.txt"
ROLE = '''"""notice: a file for the crew."""

from pyinfra.operations import files

files.put(name="Write the notice", src="notice.txt", dest="/srv/notice/notice.txt")
'''
TOPOLOGY = {
    **{"name": NAME, "provider": "nspawn", "image": "bookworm", "partial": True, "shows": ["quiz"]},
    "polls": {"final": ["a", "b"]},
    "app": {"name": NAME, "source": "../../app", "watch": "2s", "drain_within": "2s"},
    "groups": {"edge": {"roles": ["collector", "shipper", "app/web", "notice"], "count": 1, "memory_mb": 640}},
}
LINES = 5  # of the notice. Git merges edits of its first and its last


class Operator:
    def __init__(self, hub: Path, name: str) -> None:
        self.project = hub.parent / name / "project"
        self.app = self.project.with_name("app")
        for clone in (self.project, self.app):
            git(hub, "clone", clone.name, str(clone))
            git(clone, "checkout", "-B", "main")

    def attempt(self, line: str) -> subprocess.CompletedProcess[str]:
        command = [REPO / "bin/primetime", *line.split()]
        return subprocess.run(command, cwd=self.project, input="", capture_output=True, text=True)

    def run(self, line: str) -> str:
        done = self.attempt(line)
        assert done.returncode == 0, f"{line} exited {done.returncode}:\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def pull(self) -> None:
        for clone in (self.project, self.app):
            git(clone, "pull", "--rebase", "origin", "main")

    def push(self) -> None:
        for clone in (self.project, self.app):
            git(clone, "push", "origin", "main")

    @property
    def declared(self) -> dict:
        return yaml.safe_load((self.project / FILE).read_text())

    def declare(self, **keys) -> None:
        (self.project / FILE).write_text(yaml.safe_dump(self.declared | keys))
        commit(self.project)

    def edit_notice(self, index: int, text: str) -> None:
        lines = (self.project / NOTICE).read_text().splitlines()
        lines[index] = text
        (self.project / NOTICE).write_text("\n".join([*lines, ""]))
        commit(self.project)


class Week:
    """Each job begins with both operators up to date, and ends with its work applied and on `main`."""

    def __init__(self, folder: Path, draw) -> None:
        self.draw = draw
        self._numbers = count(1)
        hub = folder / "hub"
        for repository in ("project", "app"):
            git(folder, "init", "--bare", "-b", "main", str(hub / repository))
        self.first = Operator(hub, "first")
        files = {
            "project/primetime.toml": f'topology = "{NAME}"\n',
            f"project/{FILE}": yaml.safe_dump(TOPOLOGY),
            "project/roles/notice/deploy.py": ROLE,
            f"project/{NOTICE}": "".join(f"line {number}\n" for number in range(LINES)),
            "app/Procfile": "web: python -m http.server --bind 127.0.0.1 $PORT\n",
            "app/index.html": "first page",
        }
        for name, text in files.items():
            file = self.first.project.parent / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        commit(self.first.project)
        commit(self.first.app)
        self.first.push()
        self.people = [self.first, Operator(hub, "second")]

    def work(self, *jobs) -> None:
        """Do these jobs in a random order."""
        for job in self.draw.sample(jobs, len(jobs)):
            one, other = self.draw.sample(self.people, 2)
            for person in self.people:
                person.pull()
            print(job.__name__, "by", one.project.parent.name)
            job(one, other)
            one.pull()
            assert one.run("ssh edge-1 -- cat /srv/notice/notice.txt") == (one.project / NOTICE).read_text()

    def _new(self, word: str) -> str:
        return f"{word}{next(self._numbers)}"

    def create(self, one, _) -> None:
        for line in ("up", "converge", "app deploy"):
            one.run(line)

    def create_again(self, one, other) -> None:
        one.run("down --yes")
        for line in ("up", "converge"):
            other.run(line)

    def merge_an_applied_branch(self, one, other) -> None:
        """Meanwhile, the other has pushed an edit of the same file, and is told what to wait for."""
        git(one.project, "checkout", "-b", "change")
        one.edit_notice(0, self._new("top"))
        one.run("converge")
        other.edit_notice(LINES - 1, self._new("bottom"))
        other.push()
        assert "pull or merge commit" in other.attempt("converge").stderr
        git(one.project, "checkout", "main")
        one.pull()
        way = self.draw.choice(["merge --squash", "merge --no-commit", "cherry-pick --no-commit"])
        git(one.project, *way.split(), "change")
        commit(one.project)
        git(one.project, "branch", "-D", "change")
        one.push()
        other.pull()
        other.run("converge")

    def take_a_setting_back(self, one, other) -> None:
        one.declare(settings={"collector_connections": self.draw.choice([1000, 2000])})
        one.run("converge")
        one.push()
        other.pull()
        git(other.project, "revert", "--no-edit", "HEAD")
        other.push()
        other.run("converge")

    def borrow_a_host(self, one, other) -> None:
        groups = one.declared["groups"]
        one.declare(groups=groups | {"spare": {"roles": ["notice"], "count": 1, "memory_mb": 128}})
        one.run("up")
        one.run("converge")
        one.push()
        other.pull()
        other.declare(groups=groups)
        other.push()
        other.run("down --node spare-1 --yes")
        other.run("converge")

    def deploy_after_a_colleague(self, one, other) -> None:
        """The other has forgotten to pull, and follows the advice."""
        (one.app / "index.html").write_text(self._new("page"))
        commit(one.app)
        one.push()
        one.run("app deploy")
        (other.app / "news.html").write_text(self._new("news"))
        commit(other.app)
        assert "run git pull" in other.attempt("app deploy").stderr
        other.pull()
        other.push()
        other.run("app deploy")

    def go_on_air(self, one, _) -> None:
        start = datetime.now(UTC) - timedelta(minutes=5)
        times = {"start": f"{start:%Y-%m-%d %H:%M}", "time_zone": "UTC", "lasts": "3h"}
        one.declare(shows=[{"name": "quiz", **times, "updates": 1000, "within": "5s"}])
        one.push()
        one.run("converge")
        assert "is on air" in one.attempt("down --yes").stderr

    def add_a_poll_and_a_show(self, one, _) -> None:
        declared = one.declared
        polls = declared["polls"] | {self._new("poll"): ["a", "b"]}
        one.declare(polls=polls, shows=[*declared["shows"], self._new("show")])
        one.push()
        one.run("converge")

    def overrun(self, one, other) -> None:
        """The other applies a notice afterwards, from a file that has the earlier end."""
        one.run("show extend quiz 30m")
        other.edit_notice(0, self._new("late"))
        other.push()
        other.run("converge")
