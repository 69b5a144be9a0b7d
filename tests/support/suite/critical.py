"""Decides by a failure's exception whether the gate may repeat the file."""

import subprocess

import pytest

from tests.support.waiting import LostEvent, TimedOut

TIME_OUTS = (TimedOut, TimeoutError, subprocess.TimeoutExpired)


def is_critical(error: BaseException, phase: str) -> bool:
    """A lost event, a wrong deletion or an admitted login is a fault even once, and any assertion can be about one.

    So only two failures are forgiven: a time-out, and a cluster that could not be created, which has lost nothing.
    """
    if any(isinstance(cause, LostEvent) for cause in _list_causes(error)):
        return True
    return phase != "setup" and not _is_time_out(error)


def _list_causes(error: BaseException | None) -> list[BaseException]:
    """The error, and those that were being handled, as when the clean-up after a loss times out."""
    return [error, *_list_causes(error.__context__)] if error else []


def _is_time_out(error: BaseException) -> bool:
    is_limit_of_test = isinstance(error, pytest.fail.Exception) and "pytest-timeout" in str(error)
    return is_limit_of_test or isinstance(error, TIME_OUTS)
