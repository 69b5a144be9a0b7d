"""Takes over the pauses between botocore's attempts."""

import time
from collections.abc import Callable
from types import SimpleNamespace

import pytest


def pause_with(monkeypatch: pytest.MonkeyPatch, sleep: Callable[[float], object]) -> None:
    monkeypatch.setattr("botocore.endpoint.time", SimpleNamespace(sleep=sleep))


def shorten_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    """So that a storm of refusals takes seconds."""
    sleep = time.sleep
    pause_with(monkeypatch, lambda seconds: sleep(seconds / 200))
