"""Encrypted pieces that are named after their content: backups share equal pieces, and any changed bit is detected.

A piece is compressed, then encrypted with AES-256-GCM: 12 random bytes, followed by the ciphertext with its tag. Its
name has its topology and an HMAC of its content, which reveals nothing without the key.
"""

from __future__ import annotations

import errno
import hmac
import os
from base64 import b64decode
from contextlib import suppress

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, AESSIV
from isal import isal_zlib

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.archive.places import THAW_HINT, Destination, InColdStorage

LEVEL = 1  # of ISA-L's compression, which writes zlib's format
KEY_BYTES = 32
NONCE_BYTES = 12
TAG_BYTES = 16
PIECES = "pieces/"


class Damaged(PrimetimeError):
    """A file is missing or has other content than was written. Not raised if the place fails or refuses."""

    def __init__(self, name: str, how: str, hint: str = "") -> None:
        super().__init__(
            f"{name} of the backup {how}",
            hint
            or "check the key; `backup check` names the backups that are whole, `restore --at` takes one of them, and "
            "`backup --full` writes again what the store still has",
        )
        self.name = name


class Cold(Damaged):
    """A file is whole, but in cold storage."""

    def __init__(self, name: str, address: str) -> None:
        super().__init__(address, "is in cold storage", THAW_HINT)
        self.name = name
        self.address = address


def _decode_key(text: str) -> bytes:
    """Takes both alphabets. Python 3.15's urlsafe_b64decode would accept a key that lacks its last character."""
    return b64decode(text.replace("-", "+").replace("_", "/"))


def is_key(text: str) -> bool:
    """Whether a text is 32 bytes in base64."""
    try:
        return len(_decode_key(text)) == KEY_BYTES
    except ValueError:
        return False


class Vault:
    """A place with encrypted files. `key` writes and reads, and the `earlier` keys only read."""

    def __init__(self, place: Destination, key: str, *earlier: str) -> None:
        if not is_key(key):
            raise UsageError("the key of the backups is invalid", hint="copy all of its 44 characters")
        self.place = place
        self.keys = tuple(dict.fromkeys((key, *filter(is_key, earlier))))  # an invalid key has encrypted nothing
        self._keys = [_decode_key(text) for text in self.keys]

    def by_key(self) -> list[Vault]:
        """The place with each key alone, the current one first."""
        return [Vault(self.place, key) for key in self.keys]

    def name_of(self, topology: str, content: bytes) -> str:
        return f"{PIECES}{topology}.{_hmac(self._keys[0], content)}"

    def pieces(self, topology: str) -> dict[str, int]:
        """The sizes of a topology's pieces, by name. Pieces of format 1 belong to no topology."""
        sizes = self.place.sizes(PIECES)
        return {name: size for name, size in sizes.items() if name.startswith(f"{PIECES}{topology}.")}

    def get(self, name: str) -> bytes:
        """Return a piece's content, or raise Damaged."""
        content = self.read(name)
        if not any(name.endswith(_hmac(key, content)) for key in self._keys):
            raise Damaged(name, "has the content of another piece")
        return content

    def write(self, name: str, content: bytes) -> int:
        """Encrypt and write a file, read it back, and return its size."""
        return self.write_sealed(name, self.seal(content))

    def seal(self, content: bytes) -> bytes:
        """Compress and encrypt. Any thread may call this."""
        nonce = os.urandom(NONCE_BYTES)
        return nonce + AESGCM(self._keys[0]).encrypt(nonce, isal_zlib.compress(content, LEVEL), None)

    def write_sealed(self, name: str, sealed: bytes) -> int:
        """Write the result of `seal`, read it back, and return its size."""
        self.place.write(name, sealed)
        if self.place.read(name) != sealed:
            raise PrimetimeError(f"{name} differs from what was just written", hint="check the disk or the server")
        return len(sealed)

    def read(self, name: str) -> bytes:
        """Decrypt a file and return its content, or raise Damaged."""
        try:
            sealed = self.place.read(name)
        except FileNotFoundError:
            raise Damaged(name, "is missing") from None
        except InColdStorage as error:
            raise Cold(name, error.address) from None
        except OSError as error:
            if error.errno == errno.EIO:
                raise Damaged(name, "is on a damaged part of the disk") from error
            raise PrimetimeError(f"{name} of the backup cannot be read: {error}", hint="check the place") from error
        if len(sealed) < NONCE_BYTES + TAG_BYTES:
            raise Damaged(name, "was cut short")
        nonce = sealed[:NONCE_BYTES]
        for key in self._keys:
            with suppress(InvalidTag):
                return isal_zlib.decompress(AESGCM(key).decrypt(nonce, sealed[NONCE_BYTES:], None))
        raise Damaged(name, "was changed, or encrypted with another key")

    def seal_name(self, purpose: bytes, topology: str, record: bytes) -> str:
        """Encrypt a short record into a file's name. Equal records get equal names."""
        return _name_cipher(self._keys[0], purpose).encrypt(record, [topology.encode()]).hex()

    def open_name(self, purpose: bytes, topology: str, name: str) -> bytes | None:
        """The record in a result of `seal_name`; None if no key fits."""
        for key in self._keys:
            with suppress(InvalidTag):
                return _name_cipher(key, purpose).decrypt(bytes.fromhex(name), [topology.encode()])
        return None


def _name_cipher(key: bytes, purpose: bytes) -> AESSIV:
    return AESSIV(hmac.digest(key, purpose, "sha512"))


def _hmac(key: bytes, content: bytes) -> str:
    return hmac.digest(key, content, "sha256").hex()
