"""`check` notices a tuple of one name that lacks its comma."""

import pytest

from primetime.project.project_checks import role_checks
from roles.redis.settings import Redis


@pytest.mark.parametrize(("name", "value"), [("packages", "x"), ("services", "x"), ("packages_on", {"trixie": "x"})])
def test_the_warning_names_the_role_and_the_comma(monkeypatch, name, value):
    monkeypatch.setattr(Redis, name, value)
    [warning] = role_checks.warnings()
    assert warning.startswith(f"role redis: {name}") and '("x",)' in warning
