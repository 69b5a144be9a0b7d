"""The commit that was last applied to a cluster. A checkout that lacks it would undo a colleague's change."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path

from primetime.core import git_checkout, identity, notices
from primetime.core.errors import PrimetimeError
from primetime.core.refusals import CheckoutBehind
from primetime.inventory import cluster_record
from primetime.topology import Topology

RECORD = "applied"
OPTION = "--allow-behind"


class Checkout:
    """The checkout that contains a topology's file."""

    def __init__(self, topology: Topology) -> None:
        self._topology, self._folder = topology, Path(topology.file).parent
        self._commit, self._applied = git_checkout.head(self._folder), ""

    def check(
        self, *, is_allowed: bool, dry: bool = False, is_required: bool = False, harm: str = "its changes may be undone"
    ) -> str:
        """Warn if it lacks the last applied commit, and return that.

        With `operators`, or if the commit `is_required`, it raises CheckoutBehind unless that `is_allowed`.
        """
        is_strict = (is_required or bool(self._topology.operators)) and not is_allowed
        try:
            applied = json.loads(cluster_record.read(self._topology, RECORD) or "{}")
        except (PrimetimeError, OSError):
            if is_strict:
                raise
            return ""  # the command reports the cause, if it affects its work
        self._applied = str(applied.get("commit", ""))
        if self._applied in ("", self._commit) or git_checkout.contains(self._folder, self._applied):
            return ""
        lacks = "this checkout lacks" if self._commit else f"{self._folder} is not a git checkout, so it may lack"
        commit = self._applied[: git_checkout.SHOWN_DIGITS]
        problem = f"{lacks} commit {commit}, which {applied['by']} applied to {self._topology.name} on {applied['at']}"
        if is_strict and not dry:
            hint = f"get it with git pull (in a shallow clone: --unshallow), or add {OPTION} to undo its changes"
            raise CheckoutBehind(problem, hint=hint)
        result = f"without {OPTION}, this is refused" if is_strict else harm
        notices.send(f"warning: {problem}: {result}")
        return self._applied

    def record(self) -> None:
        """Note that its commit was applied, wholly or in part. A failure is only a notice."""
        if self._commit not in ("", self._applied):
            at = f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC"
            text = json.dumps({"commit": self._commit, "by": identity.operator(), "at": at})
            try:
                cluster_record.write(self._topology, RECORD, text)
                self._applied = self._commit
            except Exception as error:  # also libcloud's
                notices.send(f"the applied commit was not recorded: {error}")
