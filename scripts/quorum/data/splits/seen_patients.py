"""Tell whether a model has learned from patients that it is scored on."""

from collections.abc import Collection, Iterable
from typing import NamedTuple

from quorum.core.pseudonyms import key_id
from quorum.data.samples.patient_ids import is_among


class SeenPatients(NamedTuple):
    """The patients that a model has seen for sure, and why there may be more, if so."""

    patient_ids: set[str]
    doubt: str | None


def find_seen(patient_ids: Iterable[str], digests: Collection[str]) -> SeenPatients:
    """Return which of the patients are among a model's, given the `patient_digest` of those."""
    candidates = {str(patient_id) for patient_id in patient_ids}
    listed = set(digests)
    seen = {patient_id for patient_id in candidates if is_among(listed, patient_id)}
    keys = {digest.rpartition(":")[0] for digest in listed} | set(map(key_id, candidates))
    if not listed:
        return SeenPatients(seen, "the model doesn't list its patients")
    if len(keys) > 1:
        return SeenPatients(
            seen,
            "its patients' pseudonyms and this study's were made with different keys, so they "
            "can't be compared",
        )
    return SeenPatients(seen, None)


def has_foreign_key(patient_ids: Iterable[str], digests: Collection[str]) -> bool:
    """Return whether a model's patients have pseudonyms of a key that these patients' don't."""
    keys = {digest.rpartition(":")[0] for digest in digests}
    return bool(keys - {"", *map(key_id, patient_ids)})
