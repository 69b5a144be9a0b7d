"""Shows the failures in JUnit reports on GitHub: as annotations of their lines, and in the job's summary.

`ci/run report` runs it in the project's folder, as `python -m primetime.project.github_report FILE...`.
"""

import html
import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from primetime.core.messages import markdown

MAX_SUMMARISED = 20  # failures; GitHub drops a summary of more than 1 MiB


@dataclass(frozen=True)
class Failure:
    """A failed step or check. `file` is relative to the project's folder, absolute, or empty."""

    title: str
    text: str
    file: str
    line: str


def read_failures(report: Path) -> list[Failure]:
    """The failures in a report, without a step that only repeats its failed checks."""
    failures = []
    for suite in ElementTree.parse(report).iter("testsuite"):
        for test in suite.iter("testcase"):
            title = f"{suite.get('name')}: {test.get('name')}"
            for problem in (*test.iter("failure"), *test.iter("error")):
                failures.append(Failure(title, problem.text or "", test.get("file", ""), test.get("line", "")))
    places = [f"{failure.file}:{failure.line}: " for failure in failures if failure.file]

    def repeats_a_check(failure: Failure) -> bool:
        return not failure.file and any(place in failure.text for place in places)

    return [failure for failure in failures if not repeats_a_check(failure)]


def annotation(failure: Failure, repository: Path) -> str:
    """A workflow command. It names a file only if that is the team's, by its path from the repository's top."""
    properties = {"title": failure.title}
    file = Path(failure.file).resolve()
    if failure.file and file.is_relative_to(repository) and "site-packages" not in file.parts:
        properties |= {"file": str(file.relative_to(repository)), "line": failure.line}
    listed = ",".join(f"{name}={_escape(value, ':,')}" for name, value in properties.items())
    return f"::error {listed}::{_escape(failure.text)}"


def summary(failures: Sequence[Failure]) -> str:
    """Markdown with a section for each failure."""
    lines = []
    for failure in failures[:MAX_SUMMARISED]:
        place = f" at <code>{html.escape(failure.file)}:{failure.line}</code>" if failure.file else ""
        lines += [f"<h3>Failed: {html.escape(failure.title)}{place}</h3>", ""]
        lines += [markdown.code_block(failure.text.splitlines()), ""]
    if len(failures) > MAX_SUMMARISED:
        lines.append(f"The job's log has {len(failures) - MAX_SUMMARISED} more.")
    return "\n".join([*lines, ""])


def _escape(text: str, also: str = "") -> str:
    for character in f"%\r\n{also}":
        text = text.replace(character, f"%{ord(character):02X}")
    return text


def main(files: Sequence[str]) -> None:
    reports = [Path(file) for file in files]
    written = [report for report in reports if report.is_file() and report.stat().st_size]  # `drill` first empties it
    failures = [failure for report in written for failure in read_failures(report)]
    repository = Path(os.environ.get("GITHUB_WORKSPACE", ".")).resolve()
    for failure in failures:
        print(annotation(failure, repository))
    with Path(os.environ.get("GITHUB_STEP_SUMMARY", os.devnull)).open("a", encoding="utf-8") as file:
        file.write(summary(failures))


if __name__ == "__main__":
    main(sys.argv[1:])
