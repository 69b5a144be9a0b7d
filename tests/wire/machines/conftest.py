"""Fixtures that several files of this folder use."""

from tests.support.aws.realistic import aws

__all__ = ["aws"]
