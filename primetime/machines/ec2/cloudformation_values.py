"""Values that CloudFormation fills in when it creates a stack."""

from __future__ import annotations

from typing import Any

from primetime.machines.ec2.base_images import RELEASES, architecture


def image_id(image: str, size: str) -> str:
    """For a Debian release, the newest image when the stack is created: Debian publishes it as an SSM parameter."""
    if image not in RELEASES:
        return image
    return f"{{{{resolve:ssm:/aws/service/debian/release/{RELEASES[image]}/latest/{architecture(size)}}}}}"


def substituted(value: Any) -> Any:
    """The same structure, with Fn::Sub around every text that has a placeholder."""
    if isinstance(value, dict):
        return {key: substituted(each) for key, each in value.items()}
    if isinstance(value, list):
        return [substituted(each) for each in value]
    return {"Fn::Sub": value} if isinstance(value, str) and "${" in value else value
