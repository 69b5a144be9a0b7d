"""The syntax of systemd's unit files."""

import re


def unit_name(service: str) -> str:
    return service if service.endswith((".service", ".timer", ".path", ".socket", ".mount")) else f"{service}.service"


def unit_word(text: str) -> str:
    """Quote an argument of a command in a unit, so that `%`, `$` and spaces are literal."""
    plain = text.replace("\\", "\\\\").replace("%", "%%").replace("$", "$$")
    return '"' + plain.replace('"', '\\"') + '"' if re.search(r"[\s'\"]", plain) else plain
