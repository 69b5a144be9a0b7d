"""Prints the credentials that botocore resolves for its environment, or its error, as one JSON object.

Usage: python -P botocore_login.py REGION TIMEOUT_S

This file is a program of its own. botocore reads only the environment of its process, and needs 30 MB of memory that
a command would otherwise hold until it ends.
"""

from __future__ import annotations

import json
import shlex
import sys
from typing import Any

import botocore.config
import botocore.session

SESSION_NAME = "primetime"  # of an assumed role, in CloudTrail


def resolve(region: str, timeout_s: float) -> dict[str, Any]:
    """The fields of `credentials.Credentials`. Raises botocore's errors."""
    session = botocore.session.Session()
    session.set_config_variable("region", region)
    session.set_config_variable("ec2_metadata_v1_disabled", True)
    retries = {"mode": "standard", "total_max_attempts": 3}
    session.set_default_client_config(
        botocore.config.Config(connect_timeout=timeout_s, read_timeout=timeout_s, retries=retries)
    )
    profiles = session.full_config["profiles"]
    profiles.setdefault("default", {})  # read for a web identity in the environment
    for name, profile in profiles.items():
        if profile.pop("login_session", None):  # botocore would need awscrt; the CLI that logged in has it
            export = ["aws", "configure", "export-credentials", "--profile", name, "--format", "process"]
            profile.setdefault("credential_process", shlex.join(export))
        profile.setdefault("role_session_name", SESSION_NAME)
    credentials = session.get_credentials()
    frozen = credentials.get_frozen_credentials()
    expires = getattr(credentials, "_expiry_time", None)  # botocore has no public name for it
    return {
        "access_key": frozen.access_key,
        "secret": frozen.secret_key,
        "token": frozen.token,
        "expires": expires and expires.timestamp(),
    }


if __name__ == "__main__":
    try:
        print(json.dumps(resolve(sys.argv[1], float(sys.argv[2]))))
    except Exception as error:  # botocore also lets errors of files, JSON and child processes pass
        print(json.dumps({"error": type(error).__name__, "message": " ".join(str(error).split())}))
