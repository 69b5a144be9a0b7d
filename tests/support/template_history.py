"""Writes the digests of the released templates, by which `check` recognises an outdated copy. It needs git."""

import io
import subprocess
import tarfile
from collections import defaultdict

from primetime.core.paths import REPO
from primetime.project.project_checks.copied_templates import HISTORY, digests
from tests.support.checkouts import RELEASES


def lines():
    before = defaultdict(set)
    for version, commit in RELEASES.items():
        packed = subprocess.check_output(["git", "archive", commit, "templates"], cwd=REPO)
        with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
            for member in archive:
                if member.isfile() and (REPO / member.name).is_file():
                    now = digests(archive.extractfile(member).read().decode(errors="replace"))
                    if changed := now ^ before[member.name]:
                        yield " ".join((member.name, version, *sorted(changed))) + "\n"
                    before[member.name] = now


if __name__ == "__main__":
    HISTORY.write_text("".join(lines()))
