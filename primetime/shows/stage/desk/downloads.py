"""The files of a final result. Each is complete and compared with the result before its first byte is sent."""

import zipfile
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.polls.results import final_standing


def write_table(control: PollControl, file: IO[bytes]) -> None:
    """Write the table of `events --csv --poll`. Raises PrimetimeError unless counting it gives the result."""
    with control.table() as table:
        _require_final(table.poll)
        file.writelines(table.blocks())
    if table.verdict.is_failed:
        raise NotAsDeclared(table.verdict.sentence(""))


def write_proof(control: PollControl, file: IO[bytes]) -> None:
    """Write the folder of `poll result --output` as a ZIP file. Raises PrimetimeError."""
    with control.table() as table:
        poll = table.poll
    _require_final(poll)
    with TemporaryDirectory(prefix="primetime-") as folder, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        control.export(final_standing(poll), Path(folder))
        for path in sorted(Path(folder).iterdir()):
            archive.write(path, path.name)


def _require_final(poll: Poll) -> None:
    if not poll.result:
        raise UsageError(f"poll {poll.name} has no final result yet", hint="close it, and count its votes")
