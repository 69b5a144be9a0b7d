"""Looks for credentials in an environment of the test's own, and moves the clock by which they expire."""

import os
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from unittest import mock

import pytest
from botocore.credentials import RefreshableCredentials

from primetime.drivers.aws import credentials


@pytest.fixture(autouse=True)
def own_environment() -> Iterator[None]:
    """Undoes `find_in`."""
    with mock.patch.dict(os.environ):
        yield


def find_in(environ: Mapping[str, str]) -> Any:
    """Make this the whole environment, and look for credentials. It must name a metadata service on loopback."""
    assert environ["AWS_EC2_METADATA_SERVICE_ENDPOINT"].startswith("http://127.")
    os.environ.clear()
    os.environ.update(environ)
    return credentials.find()


@pytest.fixture
def later(monkeypatch: pytest.MonkeyPatch) -> Callable[[float], None]:
    """Makes it so many seconds later than it really is."""
    remaining = RefreshableCredentials._seconds_remaining

    def move(seconds: float) -> None:
        monkeypatch.setattr(RefreshableCredentials, "_seconds_remaining", lambda self: remaining(self) - seconds)

    return move
