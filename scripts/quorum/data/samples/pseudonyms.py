"""Keep a hospital's patient IDs, file names and UIDs out of what is shared.

Samples from DICOM files get pseudonyms as they are listed, so no result has their real IDs. Other
samples keep their names in the study's folder, where users' tables and masks are joined by them.
They get pseudonyms in the report and in exports. For both, the table `names` says who is who.
"""

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from quorum.core.errors import Dropped
from quorum.core.pseudonyms import Pseudonyms, as_private_as, key_id, share_in_group_folder
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import SourceConfig
from quorum.pages.private_names import PrivateNames

# The words around a slash or a file's extension, up to the next punctuation.
_PHRASE_WITH_PATH = r"[^:;,(]*(?:/|\.[A-Za-z]\w{1,4}(?=$|[:;,)]))[^:;,)]*"
_UID = r"\d+(?:\.\d+){5,}"
_IDENTIFYING_TEXT = re.compile(f"{_PHRASE_WITH_PATH}|{_UID}")


def pseudonymize(
    samples: Iterable[ListedSample], pseudonyms: Pseudonyms
) -> tuple[list[ListedSample], list[Row]]:
    """Replace the sample and patient IDs of private samples by pseudonyms.

    With one key, a patient has the same pseudonym in every study, so that a network that has seen
    them is still recognised. Without the key, nobody can tell whose a pseudonym is.

    Returns:
        All samples, and the rows of the table `names`, which says who is who.
    """
    renamed_samples = []
    name_rows: list[Row] = []
    samples_per_patient: Counter[str] = Counter()
    for sample in samples:
        if not sample.is_private:
            renamed_samples.append(sample)
            continue
        patient_id = pseudonyms.of(sample.patient_id)
        samples_per_patient[patient_id] += 1
        sample_id = f"{patient_id}-{samples_per_patient[patient_id]}"
        renamed_samples.append(
            replace(
                sample,
                sample_id=sample_id,
                patient_id=patient_id,
                original_patient_id=sample.patient_id,
            )
        )
        name_rows.append(
            {
                "sample_id": sample_id,
                "patient_id": patient_id,
                "original_sample_id": sample.sample_id,
                "original_patient_id": sample.patient_id,
            }
        )
    return renamed_samples, name_rows


def write_names(patient_ids: Mapping[str, str], path: Path) -> None:
    """Write the table `names` for samples that keep their names in the study's folder.

    The key of their pseudonyms lies beside the table, and is created with the first one. So it
    moves with the study, whose pseudonyms stay the same when cases are added.

    Args:
        patient_ids: Each sample's patient, by the sample's ID.
        path: The table to write.
    """
    key_file = path.with_suffix(".key")
    is_new = not key_file.exists()
    pseudonyms = Pseudonyms(key_file)
    if is_new:
        share_in_group_folder(key_file)
    rows: list[Row] = [
        {
            "sample_id": pseudonyms.of(sample_id),
            "patient_id": pseudonyms.of(patient_id),
            "original_sample_id": sample_id,
            "original_patient_id": patient_id,
        }
        for sample_id, patient_id in patient_ids.items()
    ]
    with as_private_as(key_file, path):
        write_table(rows, path, "names")


def read_names(path: Path | None) -> PrivateNames:
    """Return the pseudonyms in a table `names`; none without a table."""
    if path is None:
        return PrivateNames({})
    table = read_table(path, "names")
    # A DICOM sample's pseudonym is its patient's with a number, which says more than its UID.
    samples = table[table["sample_id"].map(key_id).astype(bool)]
    return PrivateNames(
        dict(zip(samples["original_sample_id"], samples["sample_id"], strict=True))
        | dict(zip(table["original_patient_id"], table["patient_id"], strict=True))
    )


def dropped_row(listed: ListedSample, dropped: Dropped, source: SourceConfig) -> Row:
    """Return a sample's row of the table `dropped_samples`.

    Its detail doesn't name the data set's folder, nor any file or UID of a private sample.
    """
    root_prefix = f"{source.root_folder}/" if source.root else ""
    detail = dropped.detail.replace(root_prefix, "")
    if listed.is_private:
        for path in source.private_files(listed):
            detail = detail.replace(path.removeprefix(root_prefix), "its file")
        # Also any other phrase with a path, such as "CT/1.dcm", and any UID.
        detail = _IDENTIFYING_TEXT.sub("its file", detail)
    return {
        "sample_id": listed.sample_id,
        "patient_id": listed.patient_id,
        "reason": dropped.reason,
        "detail": detail,
    }
