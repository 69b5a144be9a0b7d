"""The file that an option such as --junit names."""

from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs


def report_file(option: str, given: str | None) -> Path | None:
    """The path of a report, whose folder is created now, so that a mistake does not show after the test."""
    if not given:
        return None
    report = Path(given).absolute()
    if report.is_dir():
        raise UsageError(f"{option} {report} is a folder", hint="name a file")
    try:
        outputs.make_folder(report.parent)
    except OSError as error:
        raise UsageError(
            f"{option} {report}: cannot create folder {report.parent} ({error.strerror})", hint="choose another one"
        ) from None
    return report


def junit_file(given: str | None, verb: str) -> Path | None:
    """The path of --junit. An earlier report becomes an error, which a CI server finds if the command stops."""
    if (file := report_file("--junit", given)) and file.is_file():
        from primetime.project.role_matrix import junit  # imported late, because it loads all of validate

        outputs.write(file, junit.document([(verb, verb, [junit.UNFINISHED])], verb))
    return file
