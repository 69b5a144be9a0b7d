"""Reads a project's drills as `drill --dry-run` does.

The code of drills is imported only if there is one, because it loads the clients of all stores.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.files import source_files
from primetime.core.paths import project
from primetime.topology import load


def files() -> list[Path]:
    """The project's Gherkin files."""
    return list(source_files(project() / "drills", "**/*.feature"))


def problems() -> Iterator[str]:
    """A sentence for each mistake in them."""
    if not files():
        return
    from primetime.shows.drills import feature

    for file in files():
        try:
            feature.read(file)
        except UsageError as error:
            yield from str(error).splitlines()


def warnings(names: Iterable[str]) -> Iterator[str]:
    """A sentence for each valid drill that none of these topologies can run. It may be for one in another folder."""
    if not files():
        return
    from primetime.shows.drills import feature, preconditions

    topologies = [load(name) for name in names]
    for file in files():
        scenarios, reasons = feature.read(file), []
        for topology in topologies:
            try:
                preconditions.require_possible(topology, scenarios)
            except UsageError as error:
                reasons.append(str(error).splitlines()[0])
        if reasons and len(reasons) == len(topologies):
            yield f"{file} fits no topology of this project: {reasons[0]}"
