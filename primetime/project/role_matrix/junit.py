"""Writes outcomes as JUnit XML: a test for each step of `validate`, and for each check of `verify`."""

import re
from collections import defaultdict
from collections.abc import Sequence
from xml.etree import ElementTree

from primetime.core.messages.masking import masked
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED, RecordedStep
from primetime.project.role_matrix.case import Outcome
from primetime.project.role_matrix.steps import JUNIT_TAGS, Suite
from primetime.verify.result import Result

UNFINISHED = RecordedStep("runs to its end", ERROR, said=("see its output",))
_NOT_XML = re.compile("[^\t\n\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def report(outcomes: Sequence[Outcome]) -> str:
    """The XML document of `validate`: for each case a suite of its steps, then the suites of its checks."""
    suites: list[Suite] = []
    for outcome in outcomes:
        case = outcome.case
        suites.append((str(case), f"{case.release}.{case.role}", outcome.steps))
        suites += [(f"{case}: {name}", f"{case.release}.{where}", checks) for name, where, checks in outcome.checks]
    return document(suites)


def of_checks(results: Sequence[Result]) -> str:
    """The XML document of `verify`: a suite for each role on a host. Operations without drift are one test."""
    suites: dict[tuple[str, str], list[RecordedStep]] = defaultdict(list)
    for result in dict.fromkeys(results):
        messages = () if result.passed else tuple(filter(None, (result.why or result.check, result.details)))
        check = RecordedStep(result.check, _verdict_of(result), result.seconds, messages, place=result.place)
        suites[result.node or "all", result.role].append(check)
    named = [(f"{node}: {role}", f"{node}.{role}", steps) for (node, role), steps in sorted(suites.items())]
    return document(named, "verify")


def _verdict_of(result: Result) -> str:
    if result.passed:
        return OK
    if result.skipped:
        return SKIPPED
    return ERROR if result.is_error else FAILED


def document(suites: Sequence[Suite], title: str = "validate") -> str:
    """The XML document of any suites."""
    steps = [step for _, _, own in suites for step in own]
    root = ElementTree.Element("testsuites", {"name": title, **_counts(steps)})
    for name, where, own in suites:
        suite = ElementTree.SubElement(root, "testsuite", {"name": _NOT_XML.sub("?", masked(name)), **_counts(own)})
        for step in own:
            _test(suite, where, step)
    ElementTree.indent(root)
    return f'<?xml version="1.0" encoding="utf-8"?>\n{ElementTree.tostring(root, encoding="unicode")}\n'


def _counts(steps: Sequence[RecordedStep]) -> dict[str, str]:
    def how_many(verdict: str) -> str:
        return str(sum(step.verdict == verdict for step in steps))

    return {
        "tests": str(len(steps)),
        "failures": how_many(FAILED),
        "errors": how_many(ERROR),
        "skipped": how_many(SKIPPED),
        "time": f"{sum(step.seconds for step in steps):.1f}",
    }


def _test(suite: ElementTree.Element, where: str, step: RecordedStep) -> None:
    name = _NOT_XML.sub("?", masked(step.name))
    test = ElementTree.SubElement(suite, "testcase", classname=where, name=name, time=f"{step.seconds:.1f}")
    if step.place:
        file, _, line = _NOT_XML.sub("?", step.place).rpartition(":")
        test.set("file", file)
        test.set("line", line)
    messages = [_NOT_XML.sub("?", masked(sentence)) for sentence in step.said]
    if step.verdict in JUNIT_TAGS:
        element = ElementTree.SubElement(test, JUNIT_TAGS[step.verdict], message=messages[0] if messages else "not run")
        element.text = "\n".join([*messages, *(_NOT_XML.sub("?", line) for line in step.evidence)])
    elif messages:
        ElementTree.SubElement(test, "system-out").text = "\n".join(messages)
