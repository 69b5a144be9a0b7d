from dataclasses import replace

import pytest

from primetime.topology import handover, load, names


@pytest.mark.parametrize("name", names())
def test_roles_get_the_value_of_the_command_instead_of_the_file(name):
    changed = replace(load(name), keep_shows=77)
    with handover.pinned(handover.decode(handover.encode(changed))):
        assert load(changed.file) == changed
    assert load(changed.file) != changed
