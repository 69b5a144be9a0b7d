"""Finds the programs that some test files need, by the names in their code and in the helpers that they use."""

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path

from primetime.providers.doctor import prerequisites

_HELPERS = ("tests", "bench")
# Debian package → words of tests that need it without naming it, because a script or the product starts it.
_INDIRECT = {
    **dict.fromkeys([*prerequisites.BOX_BUILDER.values(), "qemu-user-static", "qemu-utils"], "build-box"),
    **dict.fromkeys(["libvirt-clients", "dnsmasq-base", "iptables", "qemu-system-x86"], "libvirtd"),
    **dict.fromkeys(["libnginx-mod-http-lua", "lua-resty-core"], "nginx"),
    "ffmpeg": "signal|wav|mp4",
    "libclang-rt-22-dev": "libfuzzer",
    "npm": "package.json|express",
    "odbc-postgresql": "isql",
    "postgresql": "initdb",
}


def read_code(repository: Path, files: Iterable[Path]) -> str:
    """The code of these files, of each conftest.py whose fixtures they name, and of all helpers that those import."""
    texts: dict[Path, str] = {}
    queue = [path for file in files for path in (file, *_list_conftests(repository, file))]
    while queue:
        if (path := queue.pop()) not in texts and path.is_file():
            texts[path] = path.read_text()
            for name in _list_imports(texts[path]):
                if name.partition(".")[0] in _HELPERS:
                    module = repository / name.replace(".", "/")
                    queue += [module.with_suffix(".py"), module / "__init__.py"]
    return "\n".join(texts.values())


def select_needed(packages: Mapping[str, str], code: str) -> dict[str, str]:
    """The part of a table of `prerequisites` that this code needs."""
    return {
        name: package
        for name, package in packages.items()
        if name in prerequisites.DEMO
        or re.search(
            rf"""["'/]{re.escape(name)}["' ]|\b({re.escape(package)}|{_INDIRECT.get(package, package)})\b""", code
        )
    }


def _list_conftests(repository: Path, file: Path) -> Iterator[Path]:
    words = set(re.findall(r"\w+", file.read_text()))
    for folder in file.relative_to(repository).parents:
        path = repository / folder / "conftest.py"
        if path.exists() and words.intersection(re.findall(r"^def (\w+)", path.read_text(), re.MULTILINE)):
            yield path


@cache
def _list_imports(text: str) -> list[str]:
    try:
        tree = ast.parse(text)
    except SyntaxError:
        return []  # pytest reports it
    names = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            names += [node.module, *(f"{node.module}.{alias.name}" for alias in node.names)]
    return names
