"""Writes Grafana's dashboards from the pages of Prometheus: `python -m tests.support.monitoring.grafana`.

It uses Grafana's own generator, a development tool (requirements/dev.in). A unit test fails when the files are out of
date.
"""

import json
import re
from collections.abc import Iterator

from grafana_foundation_sdk.builders.dashboard import (
    Dashboard,
    DatasourceVariable,
    FieldColor,
    QueryVariable,
    ThresholdsConfig,
)
from grafana_foundation_sdk.builders.prometheus import Dataquery
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.builders.timeseries import Panel as Timeseries
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models.common import BigValueTextMode
from grafana_foundation_sdk.models.dashboard import (
    DashboardCursorSync,
    DataSourceRef,
    DynamicConfigValue,
    FieldColorModeId,
    Threshold,
    ThresholdsMode,
    ValueMap,
    ValueMappingResult,
    VariableHide,
    VariableRefresh,
)

from primetime.core.paths import REPO
from primetime.core.vote_verdicts import IDLE, NO, STATES, STEPS, YES
from roles.monitoring.verdict_queries import UNOPENED, Queries, shows_to_judge
from tests.support.monitoring.pages import Graph, Page, Row, pages

FOLDER = REPO / "docs" / "grafana"
SOURCE = DataSourceRef("prometheus", "$prometheus")  # chosen above the panels: nobody's Prometheus has our name
# what Grafana calls our units; others are shown as they are
UNITS = {"bytes": "bytes", "bytes per second": "Bps", "seconds": "s", "ms": "ms"}
UNITS |= {"% of the time": "percent", "% of the limit": "percent"}
WIDE, HIGH = 12, 8  # of 24 columns
ROW_WIDE, ROW_HIGH = 6, 4
STEP_WIDE = 8
STATE_COLOURS = {YES: "green", IDLE: "text", NO: "red"}  # the others are orange
SINK_COLOURS = {"hbase": "green", "redis": "orange", "warehouse": "purple"}
CLUSTERS = "label_values(up{job='prober'}, topology)"
# A cluster's own Prometheus adds the label only to the samples that it passes on. There, the hidden variable `external`
# is empty, and so matches the series without the label. In a company's Prometheus, it repeats the cluster's name.
EXTERNAL = "label_values(up{job='monitoring',topology='$topology'}, topology)"
SELECTOR = "topology=~'$topology|$external'"
# Text that has no metric, or else a metric with the start of its labels.
_PARTS = re.compile(
    r"'[^']*'|\[[^]]*\]|\b(?:by|without|on)\s*\([^)]*\)"
    r"|\b(?P<metric>up|ALERTS|[a-z]\w*_\w+)\b(?!\()(?:\{(?P<labels>(?:'[^']*'|[^}'])*)\})?"
)
# The first page has these as a list, which Grafana's panels cannot be.
OVERVIEW = (
    Row("Alerts that page", "count(ALERTS{alertstate='firing',severity='page'}) or 0 * count(up)", "0", "> 0"),
    Row("Tickets", "count(ALERTS{alertstate='firing',severity='ticket'}) or 0 * count(up)", "0"),
    Row("Shows on air", "count(primetime_show_lead_timestamp_seconds <= time()) or 0 * count(up)", "as scheduled"),
    Row("Daemons that do not answer", "sum(1 - up{job!='probe'})", "0", "> 0"),
)


def of_cluster(expression: str) -> str:
    """The expression for only the cluster that is chosen above the panels."""

    def select(found: re.Match[str]) -> str:
        if not found["metric"]:
            return found[0]
        labels = ",".join(filter(None, (SELECTOR, found["labels"])))
        return f"{found['metric']}{{{labels}}}"

    return _PARTS.sub(select, expression)


def dashboard(page: Page) -> str:
    """The JSON of one page, as Grafana imports it."""
    cluster = QueryVariable("topology").label("Cluster").datasource(SOURCE).query(CLUSTERS)
    external = QueryVariable("external").hide(VariableHide.HIDE_VARIABLE).datasource(SOURCE).query(EXTERNAL)
    made = (
        Dashboard(f"primetime: {page.title}")
        .uid(f"primetime-{page.name}")
        .tags(["primetime"])
        .refresh("5s")
        .time("now-15m", "now")
        .tooltip(DashboardCursorSync.CROSSHAIR)
        .with_variable(DatasourceVariable("prometheus").label("Prometheus").type("prometheus"))
        .with_variable(cluster.refresh(VariableRefresh.ON_TIME_RANGE_CHANGED))
        .with_variable(external.refresh(VariableRefresh.ON_TIME_RANGE_CHANGED))
    )
    for row in OVERVIEW if page.name == "index" else page.rows:
        made = made.with_panel(_stat(row))
    for panel in _verdicts() if page.name == "index" else ():
        made = made.with_panel(panel)
    for graph in page.graphs:
        made = made.with_panel(_timeseries(graph))
    return json.dumps(json.loads(JSONEncoder(sort_keys=True).encode(made.build())), indent=1) + "\n"


def _stat(row: Row) -> Stat:
    """Query A has the value while it is normal, and the red query B while it is not. A limit may itself be a query."""
    panel = Stat().title(row.title).description(f"Normal: {row.well}").datasource(SOURCE)
    panel = panel.thresholds(ThresholdsConfig().mode(ThresholdsMode.ABSOLUTE).steps([Threshold(color="text")]))
    queries = {"A": row.expression}
    if row.abnormal:
        abnormal = f"({row.expression}) {row.abnormal}"
        queries = {"A": f"({row.expression}) unless ({abnormal})", "B": abnormal}
        panel = panel.override_by_query("B", [DynamicConfigValue("color", {"mode": "fixed", "fixedColor": "red"})])
    for name, expression in queries.items():
        panel = panel.with_target(Dataquery().ref_id(name).expr(of_cluster(expression)).instant())
    return panel.span(ROW_WIDE).height(ROW_HIGH)


def _verdicts() -> Iterator[Stat]:
    """The word of each show for each step, then the main reasons, the silent parts and the unopened polls."""
    queries = Queries(shows_to_judge())
    words = {
        str(rank): ValueMappingResult(text=state.title(), color=STATE_COLOURS.get(state, "orange"))
        for rank, state in enumerate(STATES)
    }
    for step in STEPS:
        panel = _named_values(step.title(), queries.rank(step), "show", otherwise=STATES.index(IDLE))
        yield panel.mappings([ValueMap(options=words)])
    for step in STEPS:
        reasons = f"topk by (show) (1, {queries.reasons(step)})"
        yield _named_values(f"Not {step}: the main reason's share", reasons, "show", "reason").unit("percentunit")
    of_steps = [each for step in STEPS for each in queries.silences(step)]
    silences = (each.query for each in of_steps if "HOSTS" in each.says)
    silent = " or ".join(f"({query})" for query in dict.fromkeys(silences))
    panel = _named_values("Parts that do not report", silent, "node", "job", "group")
    yield panel.text_mode(BigValueTextMode.NAME).span(WIDE)
    yield _named_values("Votes of polls that nobody has opened", UNOPENED, "show", "poll").span(WIDE)


def _named_values(title: str, expression: str, *labels: str, otherwise: int = 0) -> Stat:
    """A value for each result, named by these labels. Without a result, it has one with the name "none"."""
    name = " ".join("{{" + label + "}}" for label in labels)
    expression = f"({expression}) or on () label_replace({otherwise} * group(up), '{labels[0]}', 'none', '', '')"
    query = Dataquery().ref_id("A").expr(of_cluster(expression)).legend_format(name).instant()
    panel = Stat().title(title).datasource(SOURCE).with_target(query).text_mode(BigValueTextMode.VALUE_AND_NAME)
    panel = panel.thresholds(ThresholdsConfig().mode(ThresholdsMode.ABSOLUTE).steps([Threshold(color="text")]))
    return panel.span(STEP_WIDE).height(ROW_HIGH)


def _timeseries(graph: Graph) -> Timeseries:
    legend = graph.line.replace("[[", "{{").replace("]]", "}}")
    query = Dataquery().ref_id("A").expr(of_cluster(graph.drawn)).legend_format(legend)
    panel = Timeseries().title(graph.title).datasource(SOURCE).min(0).unit(UNITS.get(graph.unit, "short"))
    panel = panel.interval("5s")  # Grafana's default of 15 s would skip two scrapes of three, and so most bursts
    panel = panel.color_scheme(FieldColor().mode(FieldColorModeId.PALETTE_CLASSIC_BY_NAME))
    for sink, colour in SINK_COLOURS.items() if "sink" in graph.expression else ():
        fixed = DynamicConfigValue("color", {"mode": "fixed", "fixedColor": colour})
        panel = panel.override_by_regexp(f"/^(into {sink}|{sink}, (total|highest host))$/", [fixed])
    if graph.why_empty:
        panel = panel.no_value(graph.why_empty)
    return panel.axis_label(graph.unit).with_target(query).span(WIDE).height(HIGH)


def written() -> dict[str, str]:
    """File → its content. The page of daemons has only lists."""
    return {f"{page.name}.json": dashboard(page) for page in pages() if page.graphs}


if __name__ == "__main__":
    FOLDER.mkdir(exist_ok=True)
    for name, text in written().items():
        (FOLDER / name).write_text(text)
