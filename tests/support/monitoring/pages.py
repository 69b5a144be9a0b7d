"""Reads from their templates what the Prometheus pages show."""

import re
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from primetime.core.paths import REPO
from primetime.rolespec.alerts import Alert, alerts_by_role, of
from roles.monitoring import runbook_page, verdict_library
from roles.monitoring.settings import Monitoring

TEMPLATES = REPO / "templates" / "monitoring"
FOLDER = TEMPLATES / "consoles"
_TITLE = re.compile(r'\{\{ template "head" "([^"]+)" ')
_SHOWN = re.compile(r'\{\{ template "(row|graph)" \(args ((?:"[^"]*" ?)+)\) \}\}')
SUMMARIES = {"total": ("sum", "total"), "highest": ("max", "highest host"), "lowest": ("min", "lowest host")}


@dataclass(frozen=True)
class Row:
    """A line of a page's table: one number, and when it is well."""

    title: str
    expression: str
    well: str
    abnormal: str = ""  # a comparison, such as "> 15"


@dataclass(frozen=True)
class Graph:
    """Lines over time, in `unit`; `line` names one, with `[[ label ]]` in it. `summary` has words of SUMMARIES."""

    title: str
    unit: str
    expression: str
    line: str
    summary: str = ""
    why_empty: str = ""

    @property
    def drawn(self) -> str:
        """The expression that the graph draws at first, as page.lib makes it."""
        lines = [
            f"label_replace({function} without (node, instance) ({self.expression}), 'node', '{name}', '', '')"
            for word, (function, name) in SUMMARIES.items()
            if word in self.summary
        ]
        return " or ".join(lines) or self.expression


@dataclass(frozen=True)
class Page:
    """A page by its file's name."""

    name: str
    title: str
    rows: tuple[Row, ...]
    graphs: tuple[Graph, ...]

    @property
    def expressions(self) -> list[str]:
        return [row.expression for row in self.rows] + [graph.drawn for graph in self.graphs]


def page(name: str, text: str) -> Page:
    """A page from its template."""
    shown = [(kind, re.findall(r'"([^"]*)"', words)) for kind, words in _SHOWN.findall(text)]
    return Page(
        name,
        _TITLE.findall(text)[0],
        tuple(Row(*words) for kind, words in shown if kind == "row"),
        tuple(Graph(*words) for kind, words in shown if kind == "graph"),
    )


def pages() -> list[Page]:
    """All of them, in order of their names."""
    return [page(path.stem, path.read_text()) for path in sorted(FOLDER.glob("*.html"))]


def page_options(folder: Path, watched: Sequence[Alert] = ()) -> list[str]:
    """Prometheus' options for the pages, with the files that the role installs."""
    user = folder / "user"
    user.mkdir()
    (user / "static").symlink_to(TEMPLATES / "static")
    (user / "runbooks.html").write_text(runbook_page.render("tv", watched))
    libraries = shutil.copytree(TEMPLATES / "libraries", folder / "libraries")
    verdicts = verdict_library.render(watched or of(alerts_by_role()), Monitoring.scrape_interval_s)
    (libraries / verdict_library.FILE).write_text(verdicts)
    return [
        f"--web.console.templates={TEMPLATES / 'consoles'}",
        f"--web.console.libraries={libraries}",
        f"--web.user-assets={user}",
    ]
