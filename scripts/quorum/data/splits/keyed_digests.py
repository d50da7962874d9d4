"""List a model's patients by keyed hashes, so that nobody finds their IDs by trying all numbers.

A stored model lists the `patient_digest` of each patient's pseudonym. For DICOM files, that is the
ID which the whole study uses. Other samples keep their real names in the study's folder, so these
are replaced when a model is written, and restored when it is read, by the study's table `names`.
"""

import os
from collections.abc import Collection, Iterable
from pathlib import Path

from quorum.core.paths import results_folders
from quorum.core.pseudonyms import first_key_id, key_id, patient_digest
from quorum.core.tables import read_table

_NAMES = Path("list_samples", "names.csv")


def keyed_digests(
    patient_ids: Collection[str], names: Path | None, inherited: Iterable[str] = ()
) -> tuple[str, ...]:
    """Return the list of patients that a model stores, sorted.

    Args:
        patient_ids: Those whom it has learned from.
        names: The study's table `names`. Without it, the IDs are taken to be public.
        inherited: The digests of the patients of its starting weights.
    """
    digests = {*map(patient_digest, patient_ids), *inherited}
    has_real_names = not all(map(key_id, patient_ids))
    keyed = _keyed_by_plain(names) if names and has_real_names else {}
    return tuple(sorted({keyed.get(digest, digest) for digest in digests}))


def restore_digests(
    stored: Collection[str], file: Path, names: Path | None = None
) -> dict[str, str]:
    """Return for each stored digest the `patient_digest` of the patient's ID in their study.

    A digest stays as it is if it has no key, or if no table with its key can be read.

    Args:
        stored: The list of patients in a model or its record.
        file: That model or record. The tables of its own study and of all studies in the working
            directory are searched, since its starting weights may come from any of them.
        names: A further table `names`.
    """
    restored = {digest: digest for digest in stored}
    for table in _tables_with_key(stored, file, names):
        pairs = _keyed_by_plain(table).items()
        restored |= {keyed: plain for plain, keyed in pairs if keyed in restored}
    return restored


def studies_with_key(stored: Collection[str], file: Path) -> list[Path]:
    """Return the results folders whose key made some stored digests; see `restore_digests`."""
    return [table.parent.parent for table in _tables_with_key(stored, file)]


def restored_patients(stored: Collection[str], file: Path) -> set[str]:
    """Return the values of `restore_digests`."""
    return set(restore_digests(stored, file).values())


def _tables_with_key(stored: Collection[str], file: Path, names: Path | None = None) -> list[Path]:
    keys = {digest.rpartition(":")[0] for digest in stored} - {""}
    if not keys:
        return []
    folders = [*file.resolve().parents, *results_folders()]
    tables = [folder / _NAMES for folder in folders] + ([names] if names else [])
    return [
        table
        for table in sorted(set(map(Path.resolve, tables)))
        if os.access(table, os.R_OK) and first_key_id(table.read_text("utf-8")) in keys
    ]


def _keyed_by_plain(names: Path) -> dict[str, str]:
    table = read_table(names, "names")
    # A DICOM sample is named after its patient, whose pseudonym the study already uses.
    table = table[table["sample_id"].map(key_id).astype(bool)]
    plain = map(patient_digest, table["original_patient_id"])
    return dict(zip(plain, map(patient_digest, table["patient_id"]), strict=True))
