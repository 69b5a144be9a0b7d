"""Other revisions of the repository, and this one with a change, in folders of their own."""

import subprocess
from pathlib import Path

from primetime.core.paths import REPO
from tests.support.suite.capabilities import require

RELEASES = {
    "0.1.0": "57ea3e3",
    "0.2.0": "cbf971f",
    "0.3.0": "d36fc7a0",  # one commit after the release, whose `verify` sends probe packets off the host
    "0.4.0": "88e648c2",
    "0.5.0": "564b5b2e",
    "0.6.0": "7d84633a",
    "0.7.0": "3ed879ba",
    "0.8.0": "ac9be9c3",
    "0.9.0": "e5f9570b",
    "0.10.0": "f62b1ad3",
    "0.11.0": "b67d5e06",
    "0.12.0": "8526dde9",
}
*_, LAST_RELEASE = RELEASES


def upgrades_since(version: str) -> list[str]:
    """This release and the later ones."""
    return list(RELEASES)[list(RELEASES).index(version) :]


def checkout(folder: Path, revision: str = "HEAD") -> Path:
    """A clone of the repository at that revision."""
    require("repository")
    subprocess.run(["git", "clone", "-q", "--shared", "--no-checkout", REPO, folder], check=True)
    subprocess.run(["git", "-C", folder, "checkout", "-q", "--detach", git("rev-parse", revision)], check=True)
    return folder


def requirement_of_checkout() -> str:
    """A pipeline's line for this commit. `init --ci` names the origin, which may lack it."""
    return f"primetime @ git+{REPO.as_uri()}@{git('rev-parse', 'HEAD')}"


def git(*words: str, check: bool = True) -> str:
    """Standard output of a git command in this repository."""
    done = subprocess.run(["git", "-C", str(REPO), *words], capture_output=True, text=True, check=check)
    return done.stdout.strip()
