"""The operator's settings for AWS, for modules that must start without botocore."""

from __future__ import annotations


def configured_region() -> str:
    """As in profiles.py."""
    from primetime.drivers.aws import profiles  # imported late: slow

    return profiles.configured_region()
