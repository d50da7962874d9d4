"""Any public collection of config/datasets.yaml whose images have DICOM SEG or RTSTRUCT files.

Only the public index is known when its samples are listed; a shard's files tell the rest once they
are downloaded.
"""

import numpy as np
import pandas as pd

from quorum.core.config import ROOT
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.datasets import CT, folder
from quorum.images.dicom_files import STACK_MODALITIES

SOURCE = "a public collection of the Imaging Data Commons; see config/datasets.yaml"
# An empty `patient` trusts the files: a shard may hold one patient with several examinations.
KEYS = {"collection": None, "structures": None, "patient": "", "reader": None}

measure, read_sample = folder.measure, folder.read_sample


def fields(source: dict) -> list:
    """Return that the images are in HU, if the collection is of CT."""
    entry = load_yaml(ROOT / "config" / "datasets.yaml").get(source["collection"], {})
    return [CT] if "CT" in np.ravel(entry.get("modality")) else []


def structures(source: dict) -> list:
    """Return the names of what is outlined."""
    if not source["structures"]:
        raise InputError(
            "source.structures is empty",
            "the names of the structures to learn, each with a regular expression",
            "set it, for example: --config 'source={structures: {tumour: gtv}}'",
        )
    return list(source["structures"])


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per series; from the index, or from downloaded files."""
    return folder.list_samples(source) if source["root"] else list_index(tables["index"])


def list_index(path, name_of=None) -> pd.DataFrame:
    """Return one row per series of images in an index, with the masks of its examination.

    `name_of` maps the index to names of samples that have several series, or to missing values.
    """
    series = read_table(path, "dataset_series")
    is_image = series["modality"].isin(STACK_MODALITIES)
    masks = series[~is_image].groupby("study_uid")["series_uid"].agg(list).to_dict()
    images = series[is_image]
    images = images.assign(sample_id=images["series_uid"] if name_of is None else name_of(images))
    rows = []
    for (name, patient), own in images.groupby(["sample_id", "patient_id"]):
        drawn = [uid for study in own["study_uid"].unique() for uid in masks.get(study, ())]
        ids = {"sample_id": name, "patient_id": patient, "is_listed_later": True}
        rows.append({**ids, "images": own["series_uid"].tolist(), "masks": drawn})
    return pd.DataFrame(rows)
