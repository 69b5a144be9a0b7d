"""The lines with which a run of the release gate ends."""

from pathlib import Path

from primetime.core.plurals import plural
from tests.support.runner import suite_record


def list_findings(run: Path, repeated: set[str]) -> list[str]:
    """A line for each file or recovery that needs a look. `repeated` are the files that had a second try."""
    critical = suite_record.list_files(run, suite_record.CRITICAL)
    failed = suite_record.list_files(run, "failed") - critical
    return [
        *(f"slow recovery: {text}" for text in suite_record.list_slow_recoveries(run)),
        *(f"unstable: {file}" for file in sorted(repeated - failed - critical)),
        *(f"failed twice: {file}" for file in sorted(failed)),
        *(f"failed critically: {file}" for file in sorted(critical)),
    ]


def describe_verdict(run: Path, exit_code: int, minutes: float) -> str:
    """The verdict of a whole gate."""
    if failed := suite_record.list_files(run, "failed", suite_record.CRITICAL):
        return f"the release gate has failed in {plural(len(failed), 'file')}: see {run.with_suffix('.txt')}"
    if exit_code:
        return "the release gate is not proved, because not all of its tests have run"
    tests = plural(suite_record.totals(run)["passed"], "test")
    return f"the release gate has passed, with {tests} in {minutes:.0f} min"
