"""Writes verdicts.lib: the templates of the pages that follow from the verdicts' definition and from the alerts."""

import json
from collections.abc import Iterable

from primetime.core import vote_verdicts as verdicts
from primetime.rolespec.alerts import Alert
from roles.monitoring import verdict_queries
from roles.monitoring.verdict_queries import Finding, Queries

FILE = "verdicts.lib"
SOON_S = 60  # a page that is pending for longer is no news: it comes and goes with every burst or repair
_HEAD = "{{/* Managed by primetime (roles/monitoring, from primetime/core/vote_verdicts.py); edits are lost */}}\n"
_THIS_SHOW = "label_replace(vector(1), 'show', '<show>', '', '')"
_COLOURS = {verdicts.YES: "good", verdicts.IDLE: "quiet"}


def render(watched: Iterable[Alert], scrape_interval_s: int) -> str:
    """Each template passes its results to one of the other libraries. The prefix leaves plain names to a team's own."""
    queries = Queries(_THIS_SHOW, max(verdicts.WINDOW_S, 3 * scrape_interval_s))
    soon = "|".join(alert.name for alert in watched if alert.lasts_s <= SOON_S)
    pending = f"ALERTS{{alertstate='pending',severity='page',alertname=~'{soon}'}}"
    has_bar = "ALERTS{alertstate='firing',severity='page',incident!=''}"
    templates = {
        "shows to judge": _pass("cards", verdict_queries.shows_to_judge()),
        "unopened polls": "{{ $show := . }}"
        + _pass("unopened", f"{verdict_queries.UNOPENED} and on (show) {_THIS_SHOW}"),
        "pending pages": _pass("pending", f"{pending} unless on (incident) {has_bar}"),
        "reason": "".join(_if(f'eq . "{key}"', text) for key, text in verdicts.REASONS.items()),
    }
    for step in verdicts.STEPS:
        templates[step] = _step(step, queries)
    return _HEAD + "".join(
        _action(f'define "primetime {name}"') + text + "{{ end }}\n" for name, text in templates.items()
    )


def _step(step: str, queries: Queries) -> str:
    """The word, a figure, and a line for each finding. The template's argument is the show."""
    findings = queries.findings(step)
    names = {finding: f"$found{number}" for number, finding in enumerate(findings)}
    lines = ["{{ $show := . }}", '{{ $colour := "warning" }}']
    lines.append(_if(_query(queries.alert(step)), '{{ $colour = "bad" }}'))
    for finding in sorted(findings, key=lambda each: each.given is not None):
        name = names[finding]
        condition = names[finding.given] if finding.given else _query(finding.needs or "vector(1)")
        lines.append(_action(f"{name} := false") + _if(condition, _action(f"{name} = {_query(finding.query)}")))
    word = _word(verdicts.IDLE)
    for finding in reversed(findings):
        word = _if(names[finding], _word(finding.state), word)
    lines.append(word)
    lines.append(
        _pass("lag", verdict_queries.lag(step)) if step in verdicts.SINKS else '{{ template "primetime events" $show }}'
    )
    explained = [finding for finding in findings if finding.says]
    for finding in explained:
        lines.append(_with(names[finding], _why(step, _sentence(finding, step, queries))))
    has_line = " ".join(names[finding] for finding in explained)
    only_alert = _why(step, f"the alert {verdicts.alert_of(step)} is pending or fires")
    lines.append(_if(f'and (eq $colour "bad") (not (or {has_line}))', only_alert))
    return "\n".join(lines)


def _why(step: str, sentence: str) -> str:
    return '<p class="why {{ $colour }}">' + f"<b>{step.title()}:</b> {sentence}</p>"


def _word(state: str) -> str:
    return f'<p class="verdict {_COLOURS.get(state, "{{ $colour }}")}">{state.title()}</p>'


def _sentence(finding: Finding, step: str, queries: Queries) -> str:
    fault = _query(f"topk(1, {verdict_queries.FAULTS} and on (show) {_THIS_SHOW})")
    parts = {
        "HOSTS": '{{ template "primetime hosts" . }}',
        "SHARE": '{{ template "primetime share" . }}',
        "POLL": '{{ first . | label "poll" }}',
        "REASON": _main_reason(step, queries),
        "FAULT": _with(fault, '{{ template "primetime reason" (first . | label "outcome") }}'),
    }
    text = finding.says
    for name, template in parts.items():
        text = text.replace(name, template)
    if finding.affects:
        text += _with(_query(finding.affects), ' ({{ template "primetime share" . }} of the events)')
    return text


def _main_reason(step: str, queries: Queries) -> str:
    text = '{{ $reason := first . | label "reason" }}{{ template "primetime reason" $reason }}'
    for comparison in verdicts.COMPARISONS[step]:
        for cause in (each for each in comparison.causes if each.is_of_host):
            host = _with(_query(queries.worst_host(cause)), ', on {{ template "primetime hosts" . }}')
            text += _if(f'eq $reason "{cause.reason}"', host)
    return _with(_query(f"topk(1, {queries.reasons(step)})"), text)


def _action(text: str) -> str:
    return "{{ " + text + " }}"


def _if(condition: str, then: str, otherwise: str = "") -> str:
    return _action(f"if {condition}") + then + _action("else") + otherwise + _action("end")


def _with(value: str, text: str) -> str:
    return _action(f"with {value}") + text + _action("end")


def _pass(template: str, expression: str) -> str:
    return _action(f'template "primetime {template}" {_query(expression)}')


def _query(expression: str) -> str:
    text = json.dumps(expression)
    return f'(query (reReplaceAll "<show>" $show {text}))' if "<show>" in text else f"(query {text})"
