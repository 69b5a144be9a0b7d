"""The commands of the documentation: a test runs each as written, or its block is marked as an example."""

import os
import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from primetime.core.paths import REPO
from tests.support.slow_rehearsals import untimed

OUTSIDE_DOCS = ("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "DESIGN.md", "tests/README.md")
BLOCK = re.compile(r"^( *)```([^\n]*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Block:
    """A block of command lines. An example needs what a test cannot have: AWS, another host, a file of the reader's."""

    kind: str
    example: bool
    commands: tuple[str, ...]


def name(page: Path) -> str:
    return str(page.relative_to(REPO))


def fenced(page: Path) -> list[tuple[str, str]]:
    """(what follows the fence, the text) of every block of a page, in order."""
    found = BLOCK.findall(page.read_text())
    return [(kind, re.sub(f"^{indent}", "", text, flags=re.MULTILINE)) for indent, kind, text in found]


def blocks(page: Path) -> list[Block]:
    """The command blocks of a page; `$ ` stands before a command where its output is shown, too."""
    found = []
    for words, text in fenced(page):
        kind, _, more = words.partition(" ")
        if kind in ("console", "sh", "bash"):
            lines = [line for line in text.replace("\\\n", " ").splitlines() if line.strip()]
            commands = [line[2:] for line in lines if line.startswith("$ ")] or lines
            found.append(Block(kind, more == "example", tuple(commands)))
    return found


def typed(page: str) -> list[Block]:
    """The blocks that are not marked as examples."""
    return [block for block in blocks(REPO / page) if not block.example]


def block_with(page: str, part: str) -> tuple[str, ...]:
    """The commands of the page's first block that contains `part`, also if it is an example."""
    of_page = [block.commands for block in blocks(REPO / page)]
    found = [commands for commands in of_page if any(part in line for line in commands)]
    assert found, f"{page} has no command with {part}"
    return found[0]


def texts(page: str, kind: str) -> list[str]:
    """The blocks of a page that a reader saves as files, such as `yaml`."""
    return [text for words, text in fenced(REPO / page) if words == kind]


def named_files(page: str) -> dict[str, str]:
    """The Python and YAML blocks whose first line is a comment with their path, by that path."""
    found = (*texts(page, "yaml"), *texts(page, "python"))
    return {text.split()[1]: text for text in found if text.startswith("# ")}


@dataclass(frozen=True)
class Shell:
    """A reader's shell, in a folder of their own, where `bin/primetime` and `primetime` are this checkout's."""

    folder: Path
    topology: str
    own: Mapping[str, str] = field(default_factory=dict)  # what stands on the pages → what this reader types there

    def __post_init__(self) -> None:
        (self.folder / "bin").symlink_to(REPO / "bin")
        (self.folder / "primetime.toml").touch()

    def start(self, block: Block) -> subprocess.Popen[str]:
        text = "\n".join(block.commands)
        for written, own in self.own.items():
            text = text.replace(written, own)
        variables = {"PRIMETIME_TOPOLOGY": self.topology, "PATH": f"{REPO / 'bin'}:{os.environ['PATH']}"}
        return subprocess.Popen(
            ["bash", "-ec", text],
            cwd=self.folder,
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def run(self, *commands: str) -> str:
        """Type these commands, and return their standard output. Each must exit 0."""
        with self.start(Block("sh", False, commands)) as process:
            out, err = process.communicate()
        assert untimed(process.returncode, out) == 0, f"{commands}\n{out[-3000:]}\n{err[-3000:]}"
        return out
