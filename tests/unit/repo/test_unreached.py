"""The script that lists what no test reaches finds each kind of guard, and leaves Lua's meaning as it is."""

import re
from pathlib import Path

from primetime.core.paths import REPO
from tests.support.unreached import lua, python
from tests.support.unreached.__main__ import PACKAGES, files_of

SOURCE = """\
def check(value):
    if value is None:
        return
    if value < 0:
        raise ValueError
    if value > 9:
        yield f"{value} is too large"
    try:
        total = value + 1
    except OSError:
        total = 0
    time.sleep(total)
"""


def test_refusals_retries_and_waits_are_found_and_other_statements_are_not() -> None:
    found = [(line, kind) for line, kind, _ in python.guards(SOURCE)]
    assert found == [(3, "refusal"), (5, "refusal"), (7, "refusal"), (11, "retry"), (12, "wait")]


def test_each_branch_of_lua_is_marked_but_no_comment_or_string() -> None:
    source = '-- do this\nif a then return "then" else return 2 end\n'
    marked = lua.instrument("a.lua", source, Path("log")).splitlines()
    assert marked[0].endswith("-- do this")
    assert marked[1] == 'if a then REACHED("a.lua:2:16"); return "then" else REACHED("a.lua:2:35"); return 2 end'
    assert [line for line, _ in lua.unreached("a.lua", source, {"a.lua:2:16"})] == [2]


def test_each_folder_of_the_rule_is_searched() -> None:
    rule = (REPO / "CONTRIBUTING.md").read_text().partition("Each refusal, retry and wait in")[2].partition("needs")[0]
    assert re.findall(r"`(\S+)/`", rule) == list(PACKAGES)
    assert [package for package in PACKAGES if not files_of(REPO, package)] == []
