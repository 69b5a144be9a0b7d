"""Reads the profiles of AWS's configuration files with botocore."""

from __future__ import annotations

import os
from typing import Any

import botocore.session
from botocore.exceptions import ConfigParseError

from primetime.core.errors import UsageError
from primetime.drivers.aws import regions


def profile_setting(name: str) -> str:
    """A value of the selected profile; empty if it has none. A service may have no home, and needs no profile."""
    try:
        return str(read_profiles().get(profile_name(), {}).get(name, ""))
    except UsageError:
        return ""


def profile_name() -> str:
    return os.environ.get("AWS_PROFILE") or "default"


def read_profiles() -> dict[str, dict[str, Any]]:
    try:
        return dict(new_session(None).full_config["profiles"])
    except ConfigParseError as error:
        raise UsageError(
            f"{error.kwargs['path']} cannot be read", hint="correct the file, and save it without a byte order mark"
        ) from error


def new_session(profile: str | None) -> Any:
    """A session that takes its profile from here. botocore would take an empty AWS_PROFILE for a name."""
    session = botocore.session.Session({"profile": (None, None, profile, None)})
    session.register_component("data_loader", regions.loader())
    return session


def configured_region() -> str:
    """The region that AWS's command line would use: from the environment, or else the profile; or us-east-1."""
    return regions.default_region() or profile_setting("region") or "us-east-1"
