"""A line of archived logs: a journal entry as JSON, with text in place of journalctl's lists of bytes."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import itemgetter
from typing import Any

import orjson

AT = "__REALTIME_TIMESTAMP"
NUMBER = "PRIMETIME_SEQNUM"  # tells equal lines of one microsecond apart; versions up to 0.8.0 did not write it
EXACT_SUFFIX = "_BASE64"  # of a field with the bytes of another one that is not UTF-8
_NUMBER_FIELD = re.compile(rb'"%b":"\d+",' % NUMBER.encode())
_OF_THE_FILE = ("__CURSOR", "__SEQNUM", "__SEQNUM_ID")  # differs when a line is sent again or forwarded

Entry = tuple[int, bytes]  # Unix time in microseconds, and the line


def from_journal(text: bytes, is_original: bool = False) -> Entry | None:
    """Parse a line of `journalctl -o json`. None if the line is cut off.

    A line that `is_original` comes from its host's own journal, and gets the number that the sender would add.
    """
    try:
        fields = orjson.loads(text)
    except ValueError:
        return None
    if not isinstance(fields, dict):
        return None
    if is_original and (number := re.search(r";i=([0-9a-f]+)", fields.get("__CURSOR", ""))):
        fields[NUMBER] = str(int(number[1], 16))
    return from_fields(fields)


def from_fields(fields: dict[str, Any]) -> Entry | None:
    """Return the line for the fields of a journal entry. None if it has no time."""
    try:
        at_us = int(fields[AT])
    except (ValueError, KeyError, TypeError):
        return None
    kept = {name: value for name, value in fields.items() if name not in _OF_THE_FILE}
    return at_us, _encode(kept)


def from_archive(line: bytes) -> Entry:
    """Parse an archived line. One of version 0.9.0 or earlier gets the present form, so that repetitions are equal."""
    fields = orjson.loads(line)
    may_have_list = b'":[' in line
    return int(fields[AT]), _encode(fields) if may_have_list else line.rstrip(b"\n")


def distinct(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Yield each line once, from lines in the order of time. A line with a number replaces its copy without one."""
    for at_us, group in groupby(entries, itemgetter(0)):
        lines = {line for _, line in group}
        if len(lines) > 1:
            lines -= {_NUMBER_FIELD.sub(b"", line) for line in lines if _NUMBER_FIELD.search(line)}
        for line in sorted(lines):
            yield at_us, line


def _encode(fields: dict[str, Any]) -> bytes:
    """journalctl prints a list for a value with a control character or invalid UTF-8, and for a repeated field."""
    lists = {name: value for name, value in fields.items() if isinstance(value, list)}
    for name, value in lists.items():
        if name != "MESSAGE" and not _is_bytes(value):
            continue  # the values of a repeated field, such as tags, stay apart
        content = _join_bytes(value)
        try:
            fields[name] = content.decode()
        except UnicodeDecodeError:
            fields[name] = content.decode(errors="backslashreplace")
            fields[name + EXACT_SUFFIX] = base64.b64encode(content).decode()
    return orjson.dumps(fields, option=orjson.OPT_SORT_KEYS)


def _is_bytes(value: list[Any]) -> bool:
    return not value or isinstance(value[0], int)


def _join_bytes(value: str | list[Any] | None) -> bytes:
    if not isinstance(value, list):
        return (value or "").encode()
    if _is_bytes(value):
        return bytes(value)
    return b"\n".join(map(_join_bytes, value))
