"""AWS keys for services on hosts without an instance role."""

from __future__ import annotations

from primetime.topology.secrets import access_key
from primetime.topology.secrets.value import Value

__all__ = ["profile"]


def profile(secret: Value) -> Value:
    """Convert a secret `ID:SECRET` to the format of ~/.aws/credentials."""
    key_id, key = access_key.split(secret)
    return Value(secret.name, f"[default]\naws_access_key_id = {key_id}\naws_secret_access_key = {key}")
