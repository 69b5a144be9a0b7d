"""The built-in checks have a runner of their own, which must agree with pytest."""

import pytest

from tests.support.compared_checks import compare_built_in

pytestmark = pytest.mark.release


def test_plain_pytest_gives_the_same_results_for_the_demo(demo, tmp_path):
    assert ("store-1", "primetime-hbase-master is running", "passed") in compare_built_in(demo, tmp_path)
