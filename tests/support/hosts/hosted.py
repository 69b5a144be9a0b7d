"""Loads programs for hosts in the way they are installed there, with the modules that their roles put beside them."""

import shutil
from pathlib import Path

from primetime.core.paths import REPO

MODULES = {"telling": "agents/metrics_server.py", "series": "core/shows/recurrence.py"}  # as hosts call them


def hosted(folder: Path, program: Path, *modules: str) -> Path:
    """A copy of `program` in `folder`, beside these modules of primetime."""
    for module in modules:
        shutil.copy(REPO / "primetime" / MODULES[module], folder / f"{module}.py")
    return Path(shutil.copy(program, folder / program.stem))
