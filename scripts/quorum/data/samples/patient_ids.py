"""Recognise a patient whom another study knows by a digest or a pseudonym."""

import os
from collections.abc import Set

from quorum.core.pseudonyms import Pseudonyms, key_id, patient_digest
from quorum.data.samples.project_key import PROJECT_KEY_FILE
from quorum.names.spellings import common_spellings, is_serial_number


def possible_ids(patient_id: str, original_id: str | None = None) -> set[str]:
    """Return the IDs that another study may have given a patient, by `common_spellings`.

    A pseudonym only has others if its `original_id` and the working directory's key are known.
    The files 1.png and 01.png only count images, so such a name has none.
    """
    if original_id and PROJECT_KEY_FILE.is_file():
        return {patient_id, *map(Pseudonyms(PROJECT_KEY_FILE).of, common_spellings(original_id))}
    if key_id(patient_id) or is_serial_number(patient_id):
        return {patient_id}
    return common_spellings(patient_id)


def is_among(digests: Set[str], patient_id: str, original_id: str | None = None) -> bool:
    """Return whether one of a patient's `possible_ids` has one of some `patient_digest`."""
    if not digests:
        return False
    return not digests.isdisjoint(map(patient_digest, possible_ids(patient_id, original_id)))


def is_listed_under_any_id(digests: Set[str], original_id: str) -> bool:
    """Return whether a patient `is_among` some digests, by their own ID or by its pseudonym."""
    has_key = os.access(PROJECT_KEY_FILE, os.R_OK)
    return is_among(digests, original_id) or (
        has_key and is_among(digests, original_id, original_id)
    )
