"""Pseudonyms that stay the same from run to run, and can't be traced without their key."""

import base64
import contextlib
import hmac
import re
import secrets
import stat
from collections.abc import Iterator
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.files import atomic_file, copy_permissions, private_files, sha256_text

_KEY_BYTES = 32
_KEY_ID_CHARACTERS = 5
# 50 bits: among 100,000 patients, two share a pseudonym once in 200,000 cohorts.
_NUM_CHARACTERS = 10
_PSEUDONYM = re.compile(rf"P([A-Z2-7]{{{_KEY_ID_CHARACTERS}}})-[A-Z2-7]{{{_NUM_CHARACTERS}}}")
_UUID_BYTES = 16


class Pseudonyms:
    """Keyed hashes of IDs. Plain hashes could be undone by trying all numbers.

    Args:
        key_file: The secret key. It is created if it doesn't exist.

    Raises:
        InputError: If the file isn't a key, or another user keeps it private.

    Source: HMAC, RFC 2104.
    """

    def __init__(self, key_file: Path) -> None:
        if not key_file.is_file():
            with private_files(), atomic_file(key_file, is_shared=True) as temporary:
                temporary.write_bytes(secrets.token_bytes(_KEY_BYTES))
        try:
            self._key = key_file.read_bytes()
        except PermissionError as error:
            raise InputError(
                f"you have no permission to read {key_file}, the key that turns patient IDs into "
                "pseudonyms, because it is private to another user",
                "a key file that everyone who works in this folder can read",
                f"ask its owner to share it with your group: chmod g+r {key_file.absolute()}",
            ) from error
        if len(self._key) != _KEY_BYTES:
            raise InputError(
                f"{key_file}, the key that turns patient IDs into pseudonyms, is damaged: it has "
                f"{len(self._key)} bytes",
                f"a key of {_KEY_BYTES} bytes",
                "restore the file from a backup; or delete it, and Quorum creates a new key, which "
                "gives all patients new pseudonyms",
            )

    def of(self, patient_id: str) -> str:
        """Return a pseudonym, such as `PX3BNA-K7QD2MXA4F`. Its first part identifies the key."""
        return f"P{self.token('')[:_KEY_ID_CHARACTERS]}-{self.token(patient_id)}"

    def token(self, text: str) -> str:
        """Return ten letters and digits to replace a text."""
        return base64.b32encode(self._digest(text)).decode()[:_NUM_CHARACTERS]

    def uid(self, original: str) -> str:
        """Return a DICOM UID to replace another (PS3.5 section B.2)."""
        return f"2.25.{int.from_bytes(self._digest(original)[:_UUID_BYTES])}"

    def _digest(self, text: str) -> bytes:
        return hmac.digest(self._key, text.encode(), "sha256")


@contextlib.contextmanager
def as_private_as(secret: Path, *tables: Path) -> Iterator[None]:
    """Give the tables that a block writes atomically the group and the permissions of a key.

    A table that links real IDs to pseudonyms is as sensitive as the key. Until the block ends,
    only their owner can read the tables. `secret` can also be another such table.
    """
    with private_files():
        yield
    for table in tables:
        # A CSV file has its metadata beside it.
        for path in (table, table.with_name(f"{table.name}-metadata.json")):
            copy_permissions(secret, path)


def share_in_group_folder(path: Path) -> None:
    """Open a private file to its group, if that group may write to the file's folder."""
    # A colleague's file can't be changed, and some file systems have no permissions.
    with contextlib.suppress(OSError):
        if path.parent.stat().st_mode & stat.S_IWGRP:
            path.chmod(0o660)


def key_id(patient_id: str) -> str:
    """Return the part of a pseudonym that identifies its key; "" for any other ID."""
    match = _PSEUDONYM.fullmatch(patient_id)
    return match[1] if match else ""


def first_key_id(text: str) -> str:
    """Return the `key_id` of the first pseudonym in a text; "" if it has none."""
    match = _PSEUDONYM.search(text)
    return match[1] if match else ""


def patient_digest(patient_id: str) -> str:
    """Return how a model lists a patient: the ID's SHA-256, after the key's ID of a pseudonym."""
    digest = sha256_text(patient_id)
    return f"{key}:{digest}" if (key := key_id(patient_id)) else digest
