"""The roles on a server with the Python, coreutils and sudo of Ubuntu 26.04. The tests depend on their order."""

import pytest

from primetime.core.files import write_text
from primetime.core.paths import REPO
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES
from primetime.rolespec.dependencies import daemons, label
from tests.support.hosts import like_ubuntu
from tests.support.hosts.company_servers import FIRST, PORT, company
from tests.support.hosts.edited_cluster import Edited
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PREFIX = "10.47.188"
LEFT_OUT = ("base", "jenkins", "hdfs_journalnode")  # a journal needs three hosts
ROLES = [label(group) for role in BUILT_IN_ROLES for group in daemons(role) if group not in LEFT_OUT]
SERVE = "gunicorn page:app --bind 127.0.0.1:$PORT"
APP = {
    "Procfile": f"web: {SERVE}\nworker: {SERVE}\nclock: sleep infinity\n",
    "requirements.txt": "flask==3.0.3\ngunicorn==23.0.0\n",  # MarkupSafe has a wheel for each Python
    "page.py": "import flask\napp = flask.Flask(__name__)\napp.get('/')(lambda: 'ok')\n",
}


def topology(prefix, ssh_config):
    return {
        "name": "test-like-ubuntu",
        "provider": "ssh",
        "image": like_ubuntu.RELEASE,
        "partial": True,
        "shows": ["quiz-1", "rehearsal"],
        "network": f"{prefix}.0/24",
        "controllers": [f"{prefix}.10/32"],
        "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(ssh_config)},
        "groups": {"show": {"roles": ROLES, "memory_mb": 6144, "hosts": [{"address": f"{prefix}.21"}]}},
        "app": {"name": "page", "source": "page", "queues": {"jobs": None}},
        "settings": {
            "app_process_name": "clock",
            "hdfs_replication": 1,
            "logs_archive_to": "/srv/archive",
            "logs_sender_files": {"shop": {"path": "/var/log/shop/*.log", "exclude": "debug.log"}},
        },
    }


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    like_ubuntu.python_of(like_ubuntu.RELEASE)
    folder = tmp_path_factory.mktemp("company")
    with company("test-like-ubuntu-rack", PREFIX, folder, count=1, memory_mb=8192, release="trixie") as made:
        like_ubuntu.convert(made, FIRST)
        yield made


@pytest.fixture(scope="module")
def cli(server, tmp_path_factory):
    return Edited.of(tmp_path_factory.mktemp("project"), topology(server.prefix, server.ssh_config))


def test_the_server_has_the_other_programs(server):
    versions = server.console(FIRST, "stat --version; sudo --version 2>&1; python3 --version")
    assert [name for name in ("uutils", "sudo-rs", "Python 3.14") if name not in versions] == []


def test_it_is_claimed_with_a_warning_and_converges_once(cli):
    assert "Ubuntu 26.04 is untested" in cli.run("doctor", check=False).stdout
    cli.run("up", "--accept", "disturbed-services")
    cli.run("converge")
    assert cli.json("converge")["changes"] == []
    cli.require_checks()


def test_votes_are_stored(cli):
    assert "all 2,000 acknowledged updates are stored" in cli.run("rehearse", "--updates", "2000").stdout


def test_a_log_file_reaches_the_archive_without_its_excluded_neighbour(server, cli):
    server.console(FIRST, "mkdir /var/log/shop; cd /var/log/shop; echo private >debug.1.log; echo wanted >app.log")
    wait_for(lambda: "wanted" in cli.run("logs", "--unit", "shop").stdout, "the line arrives", CLUSTER_S)
    archived = server.console(FIRST, "systemctl start primetime-logs-archive; zcat /srv/archive/logs/*/*/*.gz")
    assert ('"wanted"' in archived, '"private"' in archived) == (True, False)


def test_an_app_is_built_for_its_python_and_deployed(server, cli):
    (cli.topology.parent / "page").mkdir()
    for name, text in APP.items():
        write_text(cli.topology.parent / "page" / name, text)
    done = cli.execute(["bin/primetime", "app", "deploy", "-t", str(cli.topology)], REPO)
    assert done.returncode == 0, done.stdout + done.stderr
    program = server.console(FIRST, "readlink /proc/$(pgrep -nf 'gunicorn page:ap[p]')/exe")
    assert program == "/opt/python/bin/python3.14"


def test_the_everyday_commands_pass(cli):
    for words in ("status", "patch --dry-run", "exec -- true", "verify --drift", "down --purge --yes"):
        cli.run(*words.split())
