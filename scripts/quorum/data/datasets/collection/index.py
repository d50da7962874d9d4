"""List the samples of a public collection from its index, before anything is downloaded."""

from collections.abc import Callable
from pathlib import Path

import pandas as pd

from quorum.core.tables import read_table
from quorum.data.samples.sample import ListedSample

# The index has no headers, so only the modality tells which series are volumes.
_SCAN_MODALITIES = ("CT", "MR", "PT")


def list_index(
    index: Path, name_samples: Callable[[pd.DataFrame], pd.Series] | None = None
) -> list[ListedSample]:
    """Return one sample per series of images, with the masks of its examination to download.

    Args:
        index: Table `dataset_series`.
        name_samples: Combines several series into one sample. Given the table's rows of image
            series, it returns a sample id for each. Series whose id is missing aren't used.
    """
    series = read_table(index, "dataset_series")
    is_image = series["modality"].isin(_SCAN_MODALITIES)
    masks_by_study = series[~is_image].groupby("study_uid")["series_uid"].agg(list).to_dict()
    images = series[is_image]
    sample_ids = images["series_uid"] if name_samples is None else name_samples(images)

    samples = []
    groups = images.assign(sample_id=sample_ids).groupby(["sample_id", "patient_id"])
    for (sample_id, patient_id), rows in groups:
        studies = rows["study_uid"].unique()
        sample = ListedSample(
            sample_id=sample_id,
            patient_id=patient_id,
            series_uids=tuple(rows["series_uid"]),
            mask_uids=tuple(uid for study in studies for uid in masks_by_study.get(study, ())),
            is_listed_later=True,
        )
        samples.append(sample)
    return samples
