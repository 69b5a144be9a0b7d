"""Masks secrets in logs: each value that this process has read is replaced by its name, and so is a URL's password."""

from __future__ import annotations

import json
import re
from typing import Any

SHORTEST = 6  # shorter values are often ordinary words, and masking those would reveal them
MASK = "***"
# It leaves a port alone, and ends at a quote or an escaped line end, so that masked JSON stays valid.
_URL_PASSWORD = re.compile(r'(://[^\s/:\["\\]*:)(?!\d+[/?#,;])(?:[^\s"\\]|\\[^nrt])+@')
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----(.*?)(?:-----END|\Z)", re.DOTALL)
_KEY_LINE = re.compile(r"[A-Za-z0-9+/=]{16,}")
# A value after such a word. In a sentence, as in "password authentication failed", the next words are no value. Nor is
# the error that follows a path, such as /etc/passwd.
_NAMED_VALUE = re.compile(
    r"(?im)((?<![\w./-])[\w.-]*(?:pass(?:word|wd)?|secret|token|(?:api|private|access)_?key)"
    r"""["']?(?: *[:=] *| +(?=["']|\S+$)))\S.*"""
)
_concealed: dict[str, str] = {}


def conceal(name: str, text: str) -> None:
    """Add a secret that `masked` replaces, also in its JSON form."""
    if len(text) >= SHORTEST:
        for written in (text, json.dumps(text)[1:-1]):
            _concealed[written] = f"<secret {name}>"


def has_private_key(text: str) -> bool:
    """Whether a text has a private key in the format of PEM, OpenSSH or PGP."""
    return bool(_PRIVATE_KEY.search(text))


def conceal_private_keys(text: str) -> None:
    """Add each line of the private keys in a text, since a log may quote only some of them, each after a prefix."""
    for body in _PRIVATE_KEY.findall(text):
        for line in _KEY_LINE.findall(body.replace("\\n", "\n")):
            conceal("private key", line)


def masked(text: str) -> str:
    """Replace all secrets in a text, longest first, and the passwords in its URLs."""
    for value in sorted(_concealed, key=len, reverse=True):
        text = text.replace(value, _concealed[value])
    return _URL_PASSWORD.sub(rf"\1{MASK}@", text)


def masked_output(text: str) -> str:
    """The same for a program's output, which may also quote a private key, or a line of a file with a password."""
    conceal_private_keys(text)
    return _NAMED_VALUE.sub(rf"\1{MASK}", masked(text))


def masked_data(data: Any) -> Any:
    """The same for all texts in data of JSON's types."""
    return json.loads(masked(json.dumps(data)))
