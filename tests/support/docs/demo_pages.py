"""The pages of the manual whose commands run on the demo."""

from __future__ import annotations

# In this order: the README makes the cluster, and what comes last removes it.
PAGES = ("README", "docs/ledger", "docs/logs", "docs/report", "docs/load", "docs/archive", "docs/backup")
PAGES += ("docs/warehouse", "docs/audiences", "docs/failures", "docs/stage", "docs/operations")
