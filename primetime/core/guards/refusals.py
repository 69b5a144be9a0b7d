"""The errors with which the guards refuse a change. `code` is `error.code` in a command's JSON."""

import os

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError


class Refusal(PrimetimeError):
    """A guard has refused."""

    code: str


class Locked(Refusal):
    """Another command holds the lock."""

    code = "locked"


class ShowOnAir(Refusal):
    """A show is on air, or about to be."""

    code = "on_air"


class Frozen(Refusal):
    """The cluster is under `show freeze`."""

    code = "frozen"


class DataProtected(Refusal):
    """The cluster has `protect_data`, and the action would delete data or put it at risk."""

    code = "data_protected"


class OtherCluster(Refusal):
    """The topology file is not that of the cluster."""

    code = "other_cluster"


class NotConfirmed(Refusal):
    """The operator was asked, and did not answer yes."""

    code = "not_confirmed"


class Unanswered(NotConfirmed, UsageError):
    """A question needs a terminal, or the option that answers it."""


class CheckoutBehind(Refusal, NotAsDeclared):
    """The checkout would undo an applied change that it has never had."""

    code = "checkout_behind"


class EmptySelector(Refusal, UsageError):
    """A value that chooses what to change is empty, as if from an unset variable."""

    code = "empty_selector"


def is_empty_variable(name: str) -> bool:
    """Whether an environment variable is set, but empty or blank."""
    return name in os.environ and not os.environ[name].strip()


def require_named(what: str, values: object) -> None:
    """EmptySelector if a text, or any text of a list, names nothing. None, for an option that is left out, passes."""
    for value in values if isinstance(values, list | tuple) else [values]:
        if isinstance(value, str) and not value.replace(",", "").strip():
            raise EmptySelector(f"{what} is empty, so nothing was changed", hint="check that its variable is set")
