"""Keep a hospital's patient IDs, file names and UIDs out of the results."""

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace

from quorum.core.errors import Dropped
from quorum.core.pseudonyms import Pseudonyms
from quorum.core.tables import Row
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import SourceConfig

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
