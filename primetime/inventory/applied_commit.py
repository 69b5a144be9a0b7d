"""The commit that was last applied to a cluster. A checkout that lacks it would undo a colleague's change."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import asdict
from functools import cached_property
from pathlib import Path
from typing import Any

from primetime.core import error_text, git_checkout, identity, notices
from primetime.core.errors import PrimetimeError
from primetime.core.refusals import CheckoutBehind
from primetime.inventory import cluster_record
from primetime.inventory.origins import WHOLE_FILE, FileHistory, Origin, now_text
from primetime.topology import Topology

RECORD = "applied"
OPTION = "--allow-behind"


class Checkout:
    """The checkout that contains a topology's file."""

    def __init__(self, topology: Topology) -> None:
        self._topology, self._folder = topology, Path(topology.file).parent
        self.file = FileHistory(topology)
        self._commit = self.file.head if self._folder == self.file.folder else git_checkout.head(self._folder)

    @cached_property
    def _stored(self) -> dict[str, Any]:
        return dict(json.loads(cluster_record.read(self._topology, RECORD) or "{}"))

    @property
    def applied(self) -> dict[str, Any]:
        """The record; empty if it cannot be read. The command reports the cause, if it affects its work."""
        with suppress(PrimetimeError, OSError):
            return self._stored
        return {}

    @cached_property
    def is_behind(self) -> bool:
        """Whether it lacks the last applied commit."""
        commit = self.applied.get("commit", "")
        return commit not in ("", self._commit) and not git_checkout.contains(self._folder, commit)

    def check(
        self, *, is_allowed: bool, dry: bool = False, is_required: bool = False, harm: str = "its changes may be undone"
    ) -> str:
        """Warn if it lacks the last applied commit, and return that.

        With `operators`, or if the commit `is_required`, it raises CheckoutBehind unless that `is_allowed`.
        """
        is_strict = (is_required or bool(self._topology.operators)) and not is_allowed
        applied = self._stored if is_strict else self.applied
        if not (applied and self.is_behind):
            return ""
        lacks = "this checkout lacks" if self._commit else f"{self._folder} is not a git checkout, so it may lack"
        commit = applied["commit"][: git_checkout.SHOWN_DIGITS]
        problem = f"{lacks} commit {commit}, which {applied['by']} applied to {self._topology.name} on {applied['at']}"
        if is_strict and not dry:
            hint = f"get it with git pull (in a shallow clone: --unshallow), or add {OPTION} to undo its changes"
            raise CheckoutBehind(problem, hint=hint)
        result = f"without {OPTION}, this is refused" if is_strict else harm
        notices.send(f"warning: {problem}: {result}")
        return str(applied["commit"])

    def warn_of_lacking_edit(self) -> None:
        """Warn if the last applied topology had uncommitted edits that this file has never had."""
        if fields := self.applied.get("edit"):
            edit = Origin(**fields)
            if self.file.values.get(WHOLE_FILE) != edit.value and not self.file.has_had(WHOLE_FILE, edit):
                applied = f"{edit.by} applied to {self._topology.name} on {edit.at}"
                notices.send(f"warning: this checkout lacks uncommitted edits that {applied}: they may be undone")

    def record(self) -> None:
        """Note that its commit and its topology's edits were applied, wholly or in part. A failure is only a notice."""
        if not self._commit:
            return
        applied, edit = self.applied, asdict(self.file.origin(WHOLE_FILE)) if self.file.is_edited else {}
        if (applied.get("commit"), applied.get("edit", {}).get("value")) != (self._commit, edit.get("value")):
            applied = {"commit": self._commit, "by": identity.operator(), "at": now_text(), "edit": edit}
            try:
                cluster_record.write(self._topology, RECORD, json.dumps(applied))
                self._stored = applied
            except Exception as error:  # also libcloud's
                notices.send(f"the applied commit was not recorded: {error_text.describe(error)}")
