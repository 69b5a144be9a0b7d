"""The check of the persistent disk, with a local shell and a unit file in another folder."""

from types import SimpleNamespace

import pytest
import testinfra

from roles.base import verify


def check(unit):
    local = testinfra.get_host("local://")
    host = SimpleNamespace(
        run=local.run,
        run_test=lambda command, _: local.run_test(command, str(unit)),
        check_output=lambda command, _: local.check_output(command, str(unit)),
    )
    verify.test_data_is_on_the_persistent_disk(host)


@pytest.mark.parametrize("wrong", ["", "ExecStart=/bin/true vol-1 /proc /proc/self/fd\n"], ids=["empty", "not mounted"])
def test_only_a_missing_unit_or_mounted_folders_pass(wrong, tmp_path):
    unit = tmp_path / "disk.service"
    check(unit)
    unit.write_text("ExecStart=/bin/true vol-1 /proc\n")
    check(unit)
    unit.write_text(wrong)
    with pytest.raises(AssertionError):
        check(unit)
