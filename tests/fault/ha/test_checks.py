"""Makes the checks fail that only a redundant store has, as tests/checks/test_walk.py does with all others."""

from collections.abc import Iterator

import pytest

from tests.checks.walk import Walked, cases, names_exactly, until, whole
from tests.conftest import Cli
from tests.fault.store import Store

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def paired(store: Store) -> Iterator[Cli]:
    """The store passes all checks before these tests, and after them."""
    until(whole, store.demo)
    yield store.demo
    until(whole, store.demo)


@pytest.mark.parametrize("walks", cases("ha"))
def test_verify_names_exactly_what_was_broken_of_two_namenodes(paired: Cli, walks: list[Walked]) -> None:
    names_exactly(paired, "ha", walks)
