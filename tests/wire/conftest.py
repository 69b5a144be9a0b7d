"""Fixtures that several files of this folder use."""

from tests.support.aws.show_day import small_bundle
from tests.support.hbase.hdfs_machine import machine

__all__ = ["machine", "small_bundle"]
