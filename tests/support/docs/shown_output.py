"""Compares the output that a page shows, in blocks marked `text output`, with that of a real run."""

import re

from tests.support.docs.documented import texts

OMITTED = "..."  # on a page, it stands for lines or a part of a line
_VARYING = re.compile(r"\b[0-9A-Z]{18,}\b|\b[0-9a-f]{8,}\b|\d+(?:[.,:]\d+)*")  # ids, hashes, numbers and addresses


def _form(line):
    return " ".join(_VARYING.sub("N", line).split())


def missing_lines(shown, printed):
    """The shown lines that were not printed in that form and order. Numbers, ids and spacing may differ."""
    rest, missing = [_form(line) for line in printed.splitlines()], []
    for line in shown.splitlines():
        if _form(line) in ("", OMITTED):
            continue
        pattern = re.compile(".*".join(map(re.escape, _form(line).split(OMITTED))))
        place = next((place for place, form in enumerate(rest) if pattern.fullmatch(form)), None)
        if place is None:
            missing.append(line)
        else:
            del rest[: place + 1]
    return missing


def assert_shown(page, printed, part=""):
    """Assert that the page's blocks of output that contain `part` are still printed."""
    blocks = [text for text in texts(page, "text output") if part in text]
    assert blocks, f"{page} shows no such output"
    missing = [line for text in blocks for line in missing_lines(text, printed)]
    assert not missing, f"{page} shows {missing}, but the output is now:\n{printed}"
