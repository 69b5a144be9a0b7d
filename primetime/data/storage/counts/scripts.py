"""The texts of this package's Lua scripts. Reading them needs no import of Redis' library, which is slow."""

from functools import cache
from importlib import resources


@cache
def script_text(name: str) -> str:
    return resources.files(__package__).joinpath(name).read_text()
