"""A team's services under the real systemd: a change counts when they answer, and their dependents run.

The tests share one host. Each one takes its mistake back.
"""

import json
from contextlib import contextmanager

import pytest

from primetime.core.paths import REPO
from tests.support.projects import Project

pytestmark = pytest.mark.release

NAME = "test-outcomes"
PUT_BACK = "Its last working files were put back, and it runs on them."
SITE = "templates/shop/site.conf"
DATABASE = "templates/shop/database.conf"
FILES = {
    "primetime.toml": f'topology = "{NAME}"',
    f"inventories/{NAME}.yml": f"""\
name: {NAME}
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups: {{box: {{roles: [shop], count: 1, memory_mb: 512}}}}
""",
    "roles/shop/settings.py": """\
from dataclasses import dataclass

from primetime.rolespec import Endpoint, RoleSettings


@dataclass(frozen=True)
class Shop(RoleSettings):
    group = "shop"
    services = ("nginx",)
    packages = ("nginx-light", "postgresql")
    probe = "/health"

    @staticmethod
    def judge_probe(answer):
        return "the shop is closed" if answer.endswith("closed") else ""

    def exposes(self):
        return [Endpoint("http", 8081, protocol="http")]


SETTINGS = (Shop,)
""",
    "roles/shop/deploy.py": f"""\
from io import StringIO

from pyinfra.operations import apt, files, systemd

PORTER = "[Unit]\\nRequires=nginx.service\\nAfter=nginx.service\\n[Service]\\nExecStart=/bin/sleep infinity\\n"

apt.packages(packages=["nginx-light", "postgresql"], no_recommends=True)
site = files.put(src="{SITE}", dest="/etc/nginx/conf.d/shop.conf", mode="644")
systemd.service("nginx")
systemd.service("nginx", reloaded=True, _if=site.did_change)
options = files.put(src="templates/shop/options.conf", dest="/etc/nginx/conf.d/options.conf", mode="644")
systemd.service("nginx", restarted=True, _if=options.did_change)
files.put(src=StringIO(PORTER), dest="/etc/systemd/system/porter.service", mode="644")
systemd.service("porter")
database = files.put(src="{DATABASE}", dest="/etc/postgresql/15/main/conf.d/shop.conf", mode="644")
systemd.service("postgresql", restarted=True, _if=database.did_change)
""",
    SITE: 'server { listen 8081; return 200 "open"; }\n',
    DATABASE: "work_mem = 4MB\n",
    "templates/shop/options.conf": "keepalive_requests 100;\n",
}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    for name, text in FILES.items():
        project.write(name, text)
    try:
        project.shell("primetime up --yes && primetime converge")
        yield project
    finally:
        project.shell(f"primetime down -t {NAME} --yes --purge")


@contextmanager
def edited(project, name, old, new):
    project.edit(name, old, new)
    try:
        yield
    finally:
        project.write(name, FILES[name])


def fail_to_converge(project, **variables):
    [failure] = json.loads(project.shell("primetime converge --json", 1, **variables).stdout)["failed"]
    return failure["said"]


def on_host(project, command):
    return project.shell('primetime ssh -q box-1 -- "$COMMAND"', COMMAND=command).stdout.strip()


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        ("8081", "127.0.0.1:8081", "still could not bind()"),
        ('"open"', '"closed"', "the shop is closed"),
    ],
)
def test_a_reload_fails_if_nginx_keeps_its_workers_or_the_role_rejects_its_answer(project, old, new, cause):
    with edited(project, SITE, old, new):
        failure = fail_to_converge(project)
    assert cause in failure and PUT_BACK in failure
    assert on_host(project, "cat /etc/nginx/conf.d/shop.conf") == FILES[SITE].strip()


def test_a_reload_passes_with_another_answer_that_the_role_accepts(project):
    with edited(project, SITE, '"open"', '"wide open"'):
        project.shell("primetime converge")


def test_a_unit_that_requires_the_service_runs_again_after_its_files_have_gone_back(project):
    with edited(project, "templates/shop/options.conf", "keepalive_requests", "keepalive_request"):
        assert PUT_BACK in fail_to_converge(project)
    assert on_host(project, "systemctl is-active nginx porter").split() == ["active", "active"]


def test_debian_s_postgresql_gets_its_file_back_although_its_main_unit_starts(project):
    with edited(project, DATABASE, "4MB", "plenty"):
        failure = fail_to_converge(project)
    assert "postgresql@15-main, which depends on postgresql, does not run" in failure and PUT_BACK in failure
    assert on_host(project, "cd /; runuser -u postgres -- psql -Atc 'SHOW work_mem'") == "4MB"


def test_a_first_start_that_fails_its_probe_fails_each_converge_until_it_is_corrected(project):
    limit = "/run/systemd/system/nginx.service.d"
    on_host(project, f"mkdir {limit}; printf '[Service]\\nTimeoutStartSec=20\\n' >{limit}/limit.conf")
    on_host(project, "systemctl daemon-reload; systemctl stop nginx")
    with edited(project, SITE, '"open"', '"closed"'):
        for _ in range(2):  # each waits until its time limit
            assert "the shop is closed" in fail_to_converge(project, PRIMETIME_TIME_FACTOR="1")
    project.shell("primetime converge")
    assert on_host(project, "ls /run /var/lib | grep -E 'primetime-(silent|trial|kept$)' || true") == ""
