"""Declarations of a role: misspelt names are errors."""

from dataclasses import dataclass
from typing import ClassVar

import pytest

from primetime.rolespec import RoleSettings


def test_a_misspelt_declaration_is_an_error_that_names_the_right_one() -> None:
    with pytest.raises(TypeError, match=r"Counter declares quorom, which is unknown: did you mean quorum\?"):

        @dataclass(frozen=True)
        class Counter(RoleSettings):
            group: ClassVar[str] = "counter"
            quorom = True


def test_a_misspelt_declaration_with_a_type_is_an_error_too() -> None:
    with pytest.raises(TypeError, match=r"did you mean services\?"):

        class Counter(RoleSettings):
            servces: ClassVar[tuple[str, ...]] = ("primetime-counter",)


def test_fields_methods_and_constants_in_capitals_are_the_role_s_own() -> None:
    @dataclass(frozen=True)
    class Counter(RoleSettings):
        group: ClassVar[str] = "counter"
        MOST: ClassVar[int] = 7
        port: int = 8125

        @property
        def doubled(self) -> int:
            return self.port * 2

    assert (Counter().doubled, Counter.MOST, Counter().exposes(), Counter.quorum) == (16250, 7, [], False)


def test_a_setting_with_the_name_of_a_declaration_is_an_error() -> None:
    with pytest.raises(TypeError, match="both a setting and a declaration"):

        class Counter(RoleSettings):
            data_dirs: tuple[str, ...] = ("/scratch",)
