"""Follows docs/develop/apps.md: its Procfile, its topology and its commands, with a small Flask app."""

from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from tests.support.docs.documented import Block, Shell, texts, typed

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PAGE = "docs/develop/apps.md"
REQUIREMENTS = REPO / "tests" / "apps" / "flask" / "requirements.txt"
SHOP = """\
import os

import flask

app = flask.Flask(__name__)
app.secret_key = os.environ["SESSION_KEY"]
app.add_url_rule("/", "home", lambda: "shop")
app.add_url_rule("/up", "up", lambda: "up")
"""


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    folder = tmp_path_factory.mktemp("apps")
    (folder / "shop").mkdir()
    (folder / "shop" / "shop.py").write_text(SHOP)
    (folder / "shop" / "requirements.txt").write_text(REQUIREMENTS.read_text())
    (folder / "shop" / "Procfile").write_text(texts(PAGE, "")[0])
    (folder / "inventories").mkdir()
    [declared] = (text for text in texts(PAGE, "yaml") if "provider:" in text)
    topology = declared.replace("name: shop\nprovider", "name: test-shop\nprovider")
    (folder / "inventories" / "shop.yml").write_text(topology)
    reader = Shell(folder, "shop")
    try:
        yield reader
    finally:
        reader.run("bin/primetime down --purge")


@pytest.mark.parametrize("block", typed(PAGE), ids=lambda block: block.commands[0])
def test_the_page_s_commands_work_as_written(shell: Shell, block: Block) -> None:
    if "rollback" in block.commands[0]:  # there must be a release to go back to
        (shell.folder / "shop" / "news.txt").write_text("changed")
        shell.run("primetime app deploy -t shop")
    shell.run(*block.commands)
