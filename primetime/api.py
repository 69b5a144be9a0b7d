"""The public Python API: the workflows of the commands, with the same guards."""

import logging

from primetime.cli.environment import normalise
from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards.refusals import (
    CheckoutBehind,
    DataProtected,
    EmptySelector,
    Frozen,
    Locked,
    OtherCluster,
    Refusal,
    ShowOnAir,
)
from primetime.core.messages.progress import Reporter
from primetime.core.terminal.console import Console
from primetime.inventory.selection import Selection
from primetime.providers.base import Created, Deleted, DeletionPlan, DownOptions, Plan, PlanOptions, Result, UpOptions
from primetime.topology import Topology, load
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.converge import Converged, converge
from primetime.workflows.lifecycle.down import down, plan_down, remove_nodes
from primetime.workflows.lifecycle.plan import plan
from primetime.workflows.lifecycle.up import up
from primetime.workflows.lifecycle.verify import verify

__all__ = [
    "CheckoutBehind",
    "Converged",
    "Created",
    "DataProtected",
    "Deleted",
    "DeletionPlan",
    "DownOptions",
    "EmptySelector",
    "Frozen",
    "Locked",
    "NotAsDeclared",
    "OtherCluster",
    "Overrides",
    "Plan",
    "PlanOptions",
    "PrimetimeError",
    "Refusal",
    "Reporter",
    "Result",
    "Selection",
    "ShowOnAir",
    "Topology",
    "UpOptions",
    "UsageError",
    "converge",
    "down",
    "load",
    "plan",
    "plan_down",
    "prepare_process",
    "remove_nodes",
    "terminal",
    "up",
    "verify",
]

# The guards' warnings, which the command prints.
notices.listen(logging.getLogger("primetime").warning)


def prepare_process() -> None:
    """Set this process's umask, PATH, locale and limit of open files as the command does.

    Call it first: in a locale without UTF-8, it starts the program again.
    """
    normalise()


def terminal() -> Reporter:
    """A reporter that shows progress as the command does."""
    return Console()
