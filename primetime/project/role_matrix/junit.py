"""Writes outcomes as JUnit XML: one suite for each role on a distribution, one test for each step."""

from __future__ import annotations

import re
from collections.abc import Sequence
from xml.etree import ElementTree

from primetime.core.masking import masked
from primetime.project.role_matrix.case import Outcome
from primetime.project.role_matrix.steps import ERROR, FAILED, SKIPPED, Step

_TAGS = {FAILED: "failure", ERROR: "error", SKIPPED: "skipped"}
_NOT_XML = re.compile("[^\t\n\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def report(outcomes: Sequence[Outcome]) -> str:
    """The XML document."""
    return document(
        [(str(outcome.case), f"{outcome.case.release}.{outcome.case.role}", outcome.steps) for outcome in outcomes]
    )


def document(suites: Sequence[tuple[str, str, Sequence[Step]]], title: str = "validate") -> str:
    """The XML document of any suites: (name, class name of its tests, steps)."""
    steps = [step for _, _, own in suites for step in own]
    root = ElementTree.Element("testsuites", {"name": title, **_counts(steps)})
    for name, where, own in suites:
        suite = ElementTree.SubElement(root, "testsuite", {"name": _NOT_XML.sub("?", masked(name)), **_counts(own)})
        for step in own:
            _test(suite, where, step)
    ElementTree.indent(root)
    return f'<?xml version="1.0" encoding="utf-8"?>\n{ElementTree.tostring(root, encoding="unicode")}\n'


def _counts(steps: Sequence[Step]) -> dict[str, str]:
    def how_many(verdict: str) -> str:
        return str(sum(step.verdict == verdict for step in steps))

    return {
        "tests": str(len(steps)),
        "failures": how_many(FAILED),
        "errors": how_many(ERROR),
        "skipped": how_many(SKIPPED),
        "time": f"{sum(step.seconds for step in steps):.1f}",
    }


def _test(suite: ElementTree.Element, where: str, step: Step) -> None:
    test = ElementTree.SubElement(suite, "testcase", classname=where, name=step.name, time=f"{step.seconds:.1f}")
    messages = [_NOT_XML.sub("?", masked(sentence)) for sentence in step.said]
    if step.verdict in _TAGS:
        element = ElementTree.SubElement(test, _TAGS[step.verdict], message=messages[0] if messages else "not run")
        element.text = "\n".join(messages)
    elif messages:
        ElementTree.SubElement(test, "system-out").text = "\n".join(messages)
