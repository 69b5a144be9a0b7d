"""Hashes of passwords, as they are stored on hosts."""

from __future__ import annotations

import base64
import hashlib
import hmac
import string

import bcrypt

__all__ = ["hashed", "scram"]

SCRAM_ROUNDS = 4096  # PostgreSQL's default
BCRYPT_COST = 10  # Jenkins' default, about 50 ms per login
_BASE64_ALPHABET = string.ascii_uppercase + string.ascii_lowercase + string.digits + "+/"
_BCRYPT_ALPHABET = "./" + string.ascii_uppercase + string.ascii_lowercase + string.digits


def hashed(password: str, user: str, salt: str) -> str:
    """The bcrypt hash of a password, for Jenkins and crypt(3).

    It is deterministic, so that a second converge changes nothing. `salt` is a secret of the topology, so that equal
    passwords of other topologies have other hashes.
    """
    user_salt = base64.b64encode(hmac.digest(salt.encode(), user.encode(), "sha256")[:16]).decode()[:22]
    prefix = f"$2a${BCRYPT_COST}${user_salt.translate(str.maketrans(_BASE64_ALPHABET, _BCRYPT_ALPHABET))}"
    return bcrypt.hashpw(password.encode(), prefix.encode()).decode()


def scram(password: str, user: str, salt: str) -> str:
    """The SCRAM verifier of a password for PostgreSQL (RFC 5803), deterministic like `hashed`."""
    user_salt = hmac.digest(salt.encode(), user.encode(), "sha256")[:16]
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), user_salt, SCRAM_ROUNDS)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    encoded = [
        base64.b64encode(part).decode() for part in (user_salt, stored, hmac.digest(salted, b"Server Key", "sha256"))
    ]
    return f"SCRAM-SHA-256${SCRAM_ROUNDS}:{encoded[0]}${encoded[1]}:{encoded[2]}"
