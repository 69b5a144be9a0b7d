"""Detects text that YAML reads differently than people: octal numbers, decimal commas, odd spaces, `#` and `&`."""

from __future__ import annotations

import re
from functools import lru_cache

import yaml

from primetime.core.errors import Problem
from primetime.core.parsing import yaml_text

_INT = "tag:yaml.org,2002:int"
_ODD_SPACE = re.compile("[\u00a0\u2000-\u200b\u202f\u205f\u3000\ufeff]")
_BEFORE = re.compile(r"(\d+)$")


def number(node: yaml.ScalarNode) -> Problem | None:
    """Why YAML reads a number differently than written, and what to write; None if it does not."""
    text = str(node.value)
    if node.tag != _INT:
        return None
    digits = text.lstrip("+-")
    if ":" in digits:
        value = yaml_text.construct(node)
        return Problem(f"{text} is the number {value} to YAML", "write a time like 90m, or put it in quotes")
    if len(digits) > 1 and digits[0] == "0" and digits.replace("_", "").isdigit():
        value = yaml_text.construct(node)
        hint = f'write {digits.lstrip("0") or 0} for a number, or "{text}" in quotes for a name or a choice'
        return Problem(f"{text} is {value} to YAML, where a leading 0 means octal", hint)
    return None


def cut_text(text: str, node: yaml.ScalarNode) -> Problem | None:
    """Why YAML drops a part of unquoted text, as of `Symphony #5` or `&ME live`; None if it does not."""
    if node.style:
        return None
    lines = _lines(text)
    comment = re.match(r" (#[^\s#]\S*)", lines[node.end_mark.line][node.end_mark.column :])
    anchor = re.match(r"&(\S+)", lines[node.start_mark.line][node.start_mark.column :])
    if comment:
        cause, hint = f"{comment[1]} begins a comment", "put the text in quotes, or a space after #"
    elif anchor and f"*{anchor[1]}" not in text:
        cause, hint = f"{anchor[0]} is an anchor", "put the text in quotes"
    else:
        return None
    return Problem(f"{cause} to YAML, so the text is only {node.value!r}", hint)


@lru_cache(maxsize=1)  # each value of a file asks for them
def _lines(text: str) -> tuple[str, ...]:
    return (*text.splitlines(), "")


def comma(text: str, key: yaml.Node) -> str:
    """What to write instead of `0,5` in braces, where the comma starts the next key; empty for other keys."""
    if not isinstance(key, yaml.ScalarNode) or not str(key.value).isdigit():
        return ""
    line = text.splitlines()[key.start_mark.line][: key.start_mark.column]
    before = _BEFORE.search(line.removesuffix(","))
    if not before or not line.endswith(","):
        return ""
    whole, part = before[1], str(key.value)
    if len(part) == 3 and whole != "0":  # with a point, these digits would be refused as ambiguous
        return f"a comma ends a value here: write {whole}{part}"
    return f"a comma ends a value here: write {whole}.{part}"


def hint_for_error(problem: str, error: yaml.YAMLError) -> str:
    """The usual cure for an error of PyYAML; empty if there is none."""
    start = getattr(error, "context_mark", None)
    line = start.line + 1 if start else 0
    if "could not find expected ':'" in problem:
        return f"write line {line} as key: value, with a space after the colon"
    if "expected ','" in problem:
        return f"close the bracket of line {line}, and separate its items with commas"
    if "unexpected end of stream" in problem:
        return f"close the quotes of line {line}"
    if "mapping values are not allowed" in problem:
        return "indent this line like the keys beside it, end the key above with a colon, or quote a text with a colon"
    if "expected <block end>" in problem:
        return "indent this line like the keys beside it, and write nothing after a closing bracket or quote"
    if "alias" in f"{problem} {getattr(error, 'context', '')}" or "cannot start any token" in problem:
        return "put this value in quotes"
    return ""


def odd_space(text: str, line: int) -> Problem | None:
    """`:line:column: ...` of the last unusual space up to a line, which YAML does not accept; None without one."""
    lines = text.split("\n")
    for number in range(min(line, len(lines) - 1), -1, -1):
        if space := _ODD_SPACE.search(lines[number].partition("#")[0]):
            where = f":{number + 1}:{space.start() + 1}"
            return Problem(
                f"{where}: not YAML: this space is the character U+{ord(space[0]):04X}, probably copied from a "
                "web page",
                "replace it",
            )
    return None
