"""The process that serves a demo's live page in the background."""

from primetime.providers.local.background import BackgroundProcess
from primetime.workflows.control import session_state

STOP_TIMEOUT_S = 60.0  # it first repairs faults


def background_process(name: str) -> BackgroundProcess:
    """The background process of a topology. Its status has the `url`, without the token."""
    return BackgroundProcess(name, "stage", STOP_TIMEOUT_S)


def discard(name: str) -> None:
    """End the live page, and remove everything that a killed one left behind."""
    background_process(name).end()
    session_state.discard(name)
