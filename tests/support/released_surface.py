"""Describes what scripts can rely on. To record a release, run this file with its checkout as PYTHONPATH:

    python -P released_surface.py options | imports | api | session FILE TOPOLOGY

A line of a session is `command line | exit code | JSON fields with their types`. Recording needs only the first part.
"""

import argparse
import ast
import contextlib
import io
import json
import re
import shlex
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

from primetime.cli import COMMANDS, _parser, _run
from primetime.core.paths import REPO, child_environment
from primetime.core.terminal.console import Console
from tests.support.slow_rehearsals import untimed

RECORDED = REPO / "tests" / "unit" / "recorded" / "0.12.0"
WORDS = {None: "{}", "?": "[{}]", "*": "[{}...]", "...": "[{}...]", "+": "{}..."}


def recorded_lines(name):
    return (RECORDED / name).read_text().splitlines()


def listed_breaks():
    """The lines of breaks/*.txt, without comments. tests/README.md has their form."""
    lines = [line for file in RECORDED.glob("breaks/*.txt") for line in file.read_text().splitlines()]
    return {line for line in lines if line and not line.startswith("#")}


def assert_only_listed_breaks(kind, broken):
    """`broken` maps the name of each broken promise to the way in which it is broken."""
    listed = {line.removeprefix(f"{kind} ") for line in listed_breaks() if line.startswith(f"{kind} ")}
    unlisted = [f"# {how}\n{kind} {name}" for name, how in broken.items() if name not in listed]
    assert not unlisted, "\n".join([f"Repair these, or list them in {RECORDED}/breaks/SUBJECT.txt:", *unlisted])
    assert listed <= set(broken), f"listed as breaks, but not broken: {sorted(listed - set(broken))}"


def subparsers(parser):
    return next((action for action in parser._actions if isinstance(action, argparse._SubParsersAction)), None)


def parsers(words, parser=None):
    """(words, parser) of a command and of all its actions."""
    parser = parser or subparsers(_parser([words])).choices[words]
    yield words, parser
    for name, below in subparsers(parser).choices.items() if subparsers(parser) else ():
        yield from parsers(f"{words} {name}", below)


def accepted(parser):
    """The arguments of a parser, with `=` where a value follows."""
    for action in parser._actions:
        if action is subparsers(parser):
            yield from () if action.required else ["[ACTION]"]
        elif action.option_strings:
            yield "|".join(action.option_strings) + {0: "", "?": "=?"}.get(action.nargs, "=")
        else:
            yield WORDS[action.nargs].format("|".join(action.choices or ["WORD"]))


def options():
    for verb in COMMANDS:
        for words, parser in parsers(verb):
            yield "  ".join([words, *accepted(parser)])


def imports():
    """The names that roles, examples and the manual import from primetime."""
    sources = [path.read_text() for folder in ("roles", "examples") for path in (REPO / folder).rglob("*.py")]
    for page in (REPO / "docs").rglob("*.md"):
        sources += re.findall(r"^from primetime\S* import [\w, ]+$", page.read_text(), re.M)
    names = defaultdict(set)
    for node in (node for source in sources for node in ast.walk(ast.parse(source))):
        if isinstance(node, ast.ImportFrom) and (node.module or "").split(".")[0] == "primetime":
            names[node.module].update(alias.name for alias in node.names)
    return [" ".join([module, *sorted(names[module])]) for module in sorted(names)]


def api():
    """The names of docs/api.md, with the parameters of functions. `=` marks a default, `*` the end of positions."""
    module = owner = ""
    for line in (REPO / "docs" / "api.md").read_text().splitlines():
        if line.startswith("## primetime"):
            module = owner = line.removeprefix("## ")
        elif module and line.startswith("### "):
            yield (owner := f"{module}.{line.strip('# `')}")
        elif module and (row := re.match(r"\| `(\w+)(\(.*?)?(: .*?)?` \|", line)):
            signature = line.split("`")[1].replace("\\|", "|")
            yield " ".join([f"{owner}.{row[1]}", *(_parameters(signature) if row[2] else ())])


def _parameters(signature):
    given = ast.parse(f"def {signature}: ...").body[0].args
    positional = [*given.posonlyargs, *given.args]
    required = len(positional) - len(given.defaults)
    yield from (argument.arg + "=" * (place >= required) for place, argument in enumerate(positional))
    yield "*"
    yield from (
        argument.arg + "=" * bool(default)
        for argument, default in zip(given.kwonlyargs, given.kw_defaults, strict=True)
    )


def fields(data, prefix=""):
    """`name:type` of the fields of a result, and of its error."""
    for name, value in data.items():
        kind = {"int": "number", "float": "number"}.get(type(value).__name__, type(value).__name__)
        yield f"{prefix}{name}" + ("" if value is None else f":{kind}")
        if name == "error":
            yield from fields(value, "error.")


def _small_bundle(topology, folder, progress):
    (folder / "tree.tar").write_text("a tree")
    return [sys.modules["primetime.providers.ec2.boot.config_bundle"].File("tree", folder / "tree.tar")]


def session(file, topology):
    from primetime.providers.ec2.boot import config_bundle

    config_bundle.files = _small_bundle
    for line in Path(file).read_text().splitlines():
        command = line.split(" | ")[0]
        words = [topology if word == "T" else word for word in shlex.split(command)]
        with contextlib.redirect_stdout(io.TextIOWrapper(io.BytesIO(), write_through=True)) as output:
            code = _run(words, Console(as_json=True, quiet=True))
        result = json.loads(output.buffer.getvalue().splitlines()[-1])
        yield f"{command} | {untimed(code, json.dumps(result))} | {' '.join(fields(result))}"


def assert_session_is_kept(name, topology, folder):
    """Run a recorded session in a folder, and compare each exit code and field."""
    words = [sys.executable, "-P", __file__, "session", RECORDED / f"{name}.txt", topology]
    process = subprocess.run(words, cwd=folder, env=child_environment(), input="", stdout=subprocess.PIPE, text=True)
    broken = {}
    for released, present in zip(recorded_lines(f"{name}.txt"), process.stdout.splitlines(), strict=True):
        _, old_code, old = released.split(" | ")
        command, code, new = present.split(" | ")
        missing = set(old.split()) - set(new.split()) - {field.partition(":")[0] for field in new.split()}
        if code != old_code or missing:
            broken[command] = f"exit code {code} (was {old_code}), lacks {sorted(missing)}"
    assert_only_listed_breaks(name, broken)


if __name__ == "__main__":
    for line in {"options": options, "imports": imports, "api": api, "session": session}[sys.argv[1]](*sys.argv[2:]):
        print(line, flush=True)
