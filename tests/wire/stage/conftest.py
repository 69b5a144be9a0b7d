"""Fixtures that several files of this folder use."""

from tests.support.stage_page import home, saved, told

__all__ = ["home", "saved", "told"]
