"""Generates each framework's starter app with its own tool, and serves it from a host of Debian 13.

Each function of STARTERS shows all the edits that its app needs.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urljoin

import pytest
import yaml

from primetime.artifacts.release import ruby
from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.drivers.nspawn import workshop
from tests.conftest import Cli
from tests.support.browser.blink import chromium
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("npm")]

NETWORK, WEB, COLLECTOR = "10.78.1.0/24", "10.78.1.10", "10.78.1.11"
ORIGIN = f"http://{WEB}:8100"
RAILS = ["rails", "ruby-rails-propshaft"]  # Debian 13 has version 7.2


@dataclass(frozen=True)
class Starter:
    """`app` has its keys for the topology. `page` contains `text`, and links static files unless it `is_api`."""

    procfile: str
    text: str
    app: dict[str, Any] = field(default_factory=dict)
    page: str = "/"
    is_api: bool = False
    warns_of: tuple[str, ...] = ()


def call(folder: Path, *command: str, **variables: str) -> None:
    subprocess.run(command, cwd=folder, check=True, stdin=subprocess.DEVNULL, env=os.environ | variables)


def install_tool(folder: Path, *arguments: str) -> Path:
    call(folder, sys.executable, "-m", "pip", "install", "--quiet", "--target", "tool", *arguments)
    return folder / "tool"


def generate_with_npx(page: Path, *command: str) -> None:
    call(page.parent, "npx", "--yes", *command)
    call(page, "npm", "install", "--package-lock-only")


def append(file: Path, text: str) -> None:
    file.write_text(file.read_text() + text)


def django(page: Path) -> Starter:
    """Django needs Python 3.12, so its tool runs in Debian 13. Its welcome page exists only with DEBUG."""
    install_tool(page.parent, "--ignore-requires-python", "Django==6.1.4")
    program = "PYTHONPATH=tool python3 -m django startproject page"
    (inner := page.parent / "generated").mkdir()
    (page.parent / "tool").rename(inner / "tool")
    workshop.run("trixie", ["python3"], program, [], inner, print)
    (inner / "page").rename(page)
    (page / "requirements.txt").write_text("Django==6.1.4\ngunicorn\nwhitenoise\n")
    settings = f"""
DEBUG = False
ALLOWED_HOSTS = ["localhost", "{WEB}"]
STATIC_ROOT = BASE_DIR / "staticfiles"
MIDDLEWARE.insert(1, "whitenoise.middleware.WhiteNoiseMiddleware")
"""
    append(page / "page/settings.py", settings)
    procfile = "web: gunicorn page.wsgi"
    return Starter(procfile, "Django administration", {"health": "/admin/login/"}, "/admin/login/")


def fastapi(page: Path) -> Starter:
    tool = install_tool(page.parent, "fastapi-new==0.0.7", "uv==0.14.0")
    variables = {"PYTHONPATH": str(tool), "PATH": f"{tool}/bin:{os.environ['PATH']}", "UV_PYTHON_DOWNLOADS": "never"}
    call(page.parent, "fastapi-new", "page", **variables)
    # uv writes this machine's version, so the lock lacks the hosts' wheels. This is the build's advice.
    project = page / "pyproject.toml"
    project.write_text(re.sub(r"requires-python = .*", 'requires-python = ">=3.13"', project.read_text()))
    call(page, "uv", "lock", **variables)
    newer_python = (".python-version asks for Python",)
    return Starter("web: fastapi run --port $PORT", "Hello World", is_api=True, warns_of=newer_python)


def express(page: Path) -> Starter:
    generate_with_npx(page, "express-generator@4.16.1", "--no-view", "page")
    return Starter("web: npm start", "Welcome to Express", {"runtime": "node"})


def vite(page: Path) -> Starter:
    generate_with_npx(page, "create-vite@9.4.1", "page", "--template", "vanilla", "--no-interactive")
    return Starter("web: python3 -m http.server --directory dist $PORT", '<div id="app">', {"runtime": "node"})


def next_js(page: Path) -> Starter:
    """The full template downloads fonts from Google while it is built, so this is the one without them."""
    options = ("--yes", "--empty", "--use-npm", "--skip-install", "--disable-git")
    generate_with_npx(page, "create-next-app@16.4.3", "page", *options)
    app = {"runtime": "node", "env": {"NEXT_TELEMETRY_DISABLED": "1"}}
    return Starter("web: npm start", "Hello world", app)


def rails(page: Path) -> Starter:
    """Its welcome page exists only in development, so Rails generates a page. Without `names`, there is no HTTPS."""
    (inner := page.parent / "generated").mkdir()
    program = """
        rails new page --minimal --asset-pipeline=propshaft --skip-git --skip-bundle --skip-test --skip-docker \\
            --skip-ci --skip-rubocop --skip-brakeman
        cd page
        bundle lock --local
        bin/rails generate controller pages home
    """
    workshop.run("trixie", RAILS, program, ruby.PACKAGES, inner, print)
    (inner / "page").rename(page)
    production = page / "config/environments/production.rb"
    production.write_text(production.read_text().replace("config.force_ssl = true", "config.force_ssl = false"))
    app = {"runtime": "ruby", "packages": RAILS, "health": "/up", "healthy_within": "3m"}
    app["env"] = {"DATABASE_URL": "sqlite3:/var/lib/app/page.sqlite3"}
    app["secrets"] = ["SECRET_KEY_BASE"]
    return Starter("web: bundle exec puma -C config/puma.rb", "Pages#home", app, "/pages/home")


STARTERS = (django, fastapi, express, next_js, rails)


@contextmanager
def deployed(page: Path, starter: Starter, **groups: Any) -> Iterator[Cli]:
    (page / "Procfile").write_text(f"{starter.procfile}\n")
    head = {"name": "test-starter", "provider": "nspawn", "image": "trixie", "network": NETWORK, "partial": True}
    app = {"name": "page", "source": "page", "visit": starter.page, "watch": "1s", "drain_within": "1s", **starter.app}
    groups["web"] = {"roles": ["app/web"], "count": 1, "memory_mb": 768, "addresses": [WEB]}
    settings = {"collector_origins": [ORIGIN]} if "collector" in groups else {}
    cli = Cli(page.parent / "starter.yml")
    cli.topology.write_text(
        yaml.safe_dump({**head, "shows": ["quiz"], "app": app, "groups": groups, "settings": settings})
    )
    with cli.converged():
        done = cli.run("app", "deploy")
        print(done.stdout, done.stderr)
        for warning in (line for line in done.stderr.splitlines() if "warning" in line):
            assert any(expected in warning for expected in starter.warns_of), warning
        yield cli


def get(path: str) -> tuple[str, str]:
    """The type and the text of an answer."""
    with http_client.urlopen(urljoin(ORIGIN, path), timeout=60, redirects=False) as answer:
        return answer.headers.get_content_type(), answer.read().decode(errors="replace")


def check_page(starter: Starter) -> list[str]:
    """Returns the page's scripts and styles, after each has arrived as what it is."""
    _, html = get(starter.page)
    files = re.findall(r'(?:src|href)="(/[^"]+\.(?:js|css))"', html)
    assert starter.text in html and bool(files) != starter.is_api
    for file in files:
        assert get(file)[0].endswith("css" if file.endswith(".css") else "javascript"), file
    return files


@pytest.mark.parametrize("generate", STARTERS)
def test_a_starter_app_serves_its_page_with_its_static_files(
    tmp_path: Path, generate: Callable[[Path], Starter]
) -> None:
    starter = generate(tmp_path / "page")
    with deployed(tmp_path / "page", starter) as cli:
        check_page(starter)
        if "runtime" not in starter.app:
            assert cli.ssh("web-1", "find /srv/app/releases/*/vendor -name '*.pyc' -print -quit")


VOTE = """
import { PrimetimeClient } from "./primetime-client.js"

export function vote() {
  const client = new PrimetimeClient([import.meta.env.VITE_COLLECTOR_URL])
  return client.save({ show: "quiz", pos_ms: 1, user: "ann", type: "vote", data: { poll: "q1", choice: "CHOICE" } })
}
"""
ON_CLICK = """
document.querySelector("#counter").addEventListener("click", async () => {
  await (await import("./vote.js")).vote()
  document.title = "saved"
})
"""


def test_a_vite_page_that_was_opened_before_a_deploy_loads_its_script_and_votes(tmp_path: Path) -> None:
    starter = vite(page := tmp_path / "page")
    starter.app["env"] = {"VITE_COLLECTOR_URL": f"http://{COLLECTOR}:8080"}
    shutil.copy(REPO / "docs/clients/primetime-client.js", page / "src")
    (page / "src/vote.js").write_text(VOTE.replace("CHOICE", "of-the-old-page"))
    append(page / "src/main.js", ON_CLICK)
    collector = {"roles": ["collector"], "count": 1, "memory_mb": 288, "addresses": [COLLECTOR]}
    only_hosts = {WEB: WEB, COLLECTOR: COLLECTOR}
    with deployed(page, starter, collector=collector) as cli, chromium(tmp_path / "profile", names=only_hosts) as phone:
        old_files = check_page(starter)
        phone.get(ORIGIN)
        (page / "src/vote.js").write_text(VOTE.replace("CHOICE", "of-the-new-page"))
        cli.run("app", "deploy")
        assert check_page(starter) != old_files
        phone.find_element("id", "counter").click()
        wait_for(lambda: phone.title == "saved", "the collector's answer", 60)
        assert cli.ssh("collector-1", "grep -rl of-the-old-page /var/spool/primetime")
