"""An app on one real host gets its words, variables and signals as declared, also in a release of 0.11.0."""

import random
import shlex
from dataclasses import dataclass

import pytest
import yaml

from primetime.core import http_client
from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support.waiting import wait_for
from tests.support.words import arbitrary_words

pytestmark = pytest.mark.release

NAME, NETWORK, ADDRESS = "test-app-as-declared", "10.78.17.0/24", "10.78.17.10"
RELEASE_OF_0_11_0 = REPO / "tests/unit/recorded/app_release_of_0.11.0.tar"
chance = random.Random(1)
VARIABLES = {f"WORD_{number}": word for number, word in enumerate(arbitrary_words(chance, 100))}
VARIABLES |= {"PYTHONPATH": "lib", "PYTHONUNBUFFERED": ""}
WORDS = arbitrary_words(chance, 100)
SERVE = 'test "$POOL" -gt 0 && exec python -m http.server --bind 127.0.0.1 $PORT'
# Like Celery's, its child has no handler. Unlike Celery, it does not wait for that child.
WORKER = """\
import os, pathlib, signal, time
stopping, done = pathlib.Path.home() / "stopping", pathlib.Path.home() / "done"
stopping.unlink(missing_ok=True)
if os.fork():
    signal.signal(signal.SIGTERM, lambda *_: stopping.touch())
    signal.pause()
else:
    while not stopping.exists():
        time.sleep(0.1)
    time.sleep(1)
    done.touch()
"""


@dataclass(frozen=True)
class App(Cli):
    def declare(self, pool: str = "5") -> None:
        head = {"name": NAME, "provider": "nspawn", "image": "bookworm", "network": NETWORK, "shows": ["quiz"]}
        app = {"name": "page", "source": "page", "watch": "1s", "drain_within": "5s", "secrets": ["KEY"]}
        app["env"] = {**VARIABLES, "POOL": pool}
        box = {"roles": ["app/web", "app/process"], "count": 1, "memory_mb": 256, "addresses": [ADDRESS]}
        declared = {**head, "app": app, "groups": {"box": box}}
        self.topology.write_text(yaml.safe_dump(declared, allow_unicode=True, width=1000))

    def write(self, page: str, **processes: str) -> None:
        source = self.topology.parent / "page"
        source.mkdir(exist_ok=True)
        lines = {"web": SERVE, "worker": "cd . && python work.py; echo ended", **processes}
        (source / "Procfile").write_text("".join(f"{name}: {line}\n" for name, line in lines.items()))
        (source / "index.html").write_text(page)
        (source / "work.py").write_text(WORKER)

    def deploy(self, page: str, **processes: str) -> None:
        self.write(page, **processes)
        self.run("app", "deploy")

    def printed(self, *words: str) -> list[str]:
        return self.run("app", "run", "--", *words).stdout.split("\0")[:-1]


def page() -> str:
    try:
        with http_client.urlopen(f"http://{ADDRESS}:8100/", timeout=30) as answer:
            return answer.read().decode().strip()
    except OSError as error:
        return str(error)


@pytest.fixture(scope="module")
def app(tmp_path_factory):
    made = App(tmp_path_factory.mktemp("app") / f"{NAME}.yml")
    made.declare()
    made.write("first")
    with made.converged():
        yield made


def test_a_release_of_0_11_0_deploys_and_is_rolled_back_to(app):
    app.run("app", "deploy", str(RELEASE_OF_0_11_0))
    assert page() == "built by 0.11.0"
    app.deploy("new")
    assert page() == "new"
    app.run("app", "rollback")
    assert page() == "built by 0.11.0"


def test_arbitrary_words_and_variables_come_back_from_app_run_and_a_procfile(app):
    app.deploy("words", echo=f"printf '%s\\0' {shlex.join(WORDS)}; printenv -0 {' '.join(VARIABLES)}")
    assert app.printed("../run/echo") == [*WORDS, *VARIABLES.values()]
    words = arbitrary_words(chance, 300, more=("\n", "\t", "\x1b"))
    assert app.printed("printf", "%s\\0", *words) == words


def test_a_deploy_signals_the_worker_behind_a_shell_and_lets_its_child_finish(app):
    app.deploy("words")
    app.ssh("box-1", "rm -f /var/lib/app/done")
    app.deploy("next")
    assert "done" in app.ssh("box-1", "ls /var/lib/app")


def test_a_failed_migration_and_the_logs_show_no_secret(app):
    [key] = app.printed("printenv", "-0", "KEY")
    app.write("failing", release='echo "login $KEY"; echo "no such revision $KEY" >&2; exit 255')
    failed = app.run("app", "deploy", check=False)
    assert "process failed with exit code 255:\nno such revision <secret KEY>" in failed.stderr
    app.write("failing", web='echo "login $KEY"; exit 1')
    unstarted = app.run("app", "deploy", "--json", check=False)
    logs = app.run("app", "logs")
    assert "login <secret KEY>" in unstarted.stdout and "login <secret KEY>" in logs.stdout
    assert not any(key in done.stdout + done.stderr for done in (failed, unstarted, logs))


def test_after_a_failed_converge_a_restart_and_a_rollback_serve_what_last_worked(app):
    app.deploy("older")
    app.deploy("newer")
    app.declare(pool="five")
    assert app.run("converge", check=False).returncode
    app.ssh("box-1", "systemctl try-restart primetime-app-web-blue primetime-app-web-green")
    wait_for(lambda: page() == "newer", "the restarted app", 60)
    app.run("app", "rollback")
    assert (page(), app.printed("printenv", "-0", "POOL")) == ("older", ["5"])
    assert app.ssh("box-1", "cd /etc/primetime/app && grep -l five *").split() == ["environment"]
    app.declare()
    app.run("converge")
    assert app.json("converge")["changes"] == []
    app.run("verify")
