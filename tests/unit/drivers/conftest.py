"""Fixtures for the drivers' tests."""

from tests.support.aws.logins import later, own_environment

__all__ = ["later", "own_environment"]
