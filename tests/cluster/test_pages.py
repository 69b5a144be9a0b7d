"""Runs the commands of the documentation on the demo's hosts."""

import signal
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from primetime.shows.rehearsal.seeding import seed_items
from tests.support.docs.demo_pages import PAGES
from tests.support.docs.documented import Block, Shell, texts, typed

pytestmark = pytest.mark.release

TYPED = [
    pytest.param(block, id=f"{page}: {block.commands[0]}")
    for page in PAGES
    for block in typed(f"{page}.md")
    if page != "docs/repair/troubleshooting" or block.kind == "sh"  # test_operations_page.py types the others
]
OWN = {
    "/srv/shows": "shows",
    "/mnt/backups": "backups",
    "s3://evenings/production": "logs",
}


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """Beside the demo's topology the files that the page on audiences has one write."""
    folder = tmp_path_factory.mktemp("pages")
    audiences = "docs/data/audiences.md"
    viewer = seed_items.viewers("quiz-20261114", 1)[0].user
    (folder / "inventories").mkdir()
    demo = (REPO / "inventories" / "demo.yml").read_text().replace("name: demo", "name: test-pages")
    added = [text for text in texts(audiences, "yaml") if text.startswith("audiences:")]
    (folder / "inventories" / "pages.yml").write_text(demo + "keep_shows: 20\n" + "".join(added))
    (folder / "audiences").mkdir()
    (folder / "audiences" / "big-givers.sql").write_text("SELECT DISTINCT viewer FROM events WHERE type = 'share'")
    [running_order] = texts(audiences, "")
    (folder / "tonight.csv").write_text(running_order)
    (folder / "friends.csv").write_text("\n".join(map(",".join, seed_items.friends("quiz-20261114", 1))))
    reader = Shell(folder, str(folder / "inventories" / "pages.yml"), {**OWN, "u-17": viewer})
    try:
        reader.run("primetime demo")
        yield reader
    finally:
        reader.run("bin/primetime down --purge")


@pytest.mark.parametrize("block", TYPED)
def test_a_documented_command_works_as_written(shell: Shell, block: Block) -> None:
    if block.commands != ("primetime stage",):
        shell.run(*block.commands)
        return
    with shell.start(block) as process:  # until Ctrl-C
        assert process.stdout and any("http://" in line for line in process.stdout)
        process.send_signal(signal.SIGINT)
        process.communicate()
    assert process.returncode == 0
