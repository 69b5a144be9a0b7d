"""Fixtures that several files of this folder use."""

from tests.support.shipper.process import shipper

__all__ = ["shipper"]
