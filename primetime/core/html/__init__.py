"""Shared parts of HTML reports, which are single files without external resources."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from importlib import resources
from typing import Any

from jinja2 import PackageLoader, StrictUndefined

from primetime.core.messages.compiled_templates import CompiledTemplates
from primetime.core.texts import ENGLISH


@dataclass(frozen=True)
class Drawing:
    """The size and margins of a chart, in SVG units."""

    inner_width: float = 860
    inner_height: float = 240
    left: float = 64
    top: float = 14

    @property
    def right(self) -> float:
        return self.left + self.inner_width

    @property
    def base(self) -> float:
        return self.top + self.inner_height

    @property
    def middle(self) -> float:
        return self.left + self.inner_width / 2

    @property
    def width(self) -> float:
        return self.right + 16

    @property
    def height(self) -> float:
        return self.base + 28


BURST = Drawing()


def render(package: str, template: str, filters: Mapping[str, Callable[[Any], str]] = {}, **values: Any) -> str:
    """Render a template of a package. Missing values are errors. The value `t` has the texts of a language."""
    environment = CompiledTemplates(
        loader=PackageLoader(__name__, ""),
        undefined=StrictUndefined,
        autoescape=True,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    texts = values.get("t", ENGLISH)
    environment.globals |= {"drawing": BURST, "t": texts}
    environment.filters["number"] = lambda value: "-" if value is None else texts.separators(f"{value:,}")
    environment.filters |= filters
    text = resources.files(package).joinpath(template).read_text(encoding="utf-8")
    return environment.from_string(text).render(**values)
