"""The model card's candidates come from the exported detector and the original files."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from chest_factory import NODULE_LPS_MM, write_chest
from cohort_factory import write_chest_series

import quorum
from quorum.core.errors import InputError
from quorum.data.samples.listing import write_listing
from quorum.data.samples.sample import ListedSample
from quorum.learning.tasks.detection.measures import COORDINATES_MM
from quorum_ct_reader.datasets.cubes_and_lungs.images import MarkedImage
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.pretraining.evaluation.searched_samples import search_again

pytestmark = pytest.mark.integration

UID = "1.2.826.7.0"


def best_candidate(results: Path, path: Path, series_uids: tuple[str, ...] = ()) -> pd.Series:
    """Search a study's only scan again, which had a nodule and a candidate without a position."""
    sample = ListedSample(UID, "patient", MarkedImage(path, ignored=[]), series_uids=series_uids)
    write_listing([sample], results / "list_samples/samples.parquet")
    detections = pd.DataFrame({"subject": ["nodule", "network"], "probability": [np.nan, 1]})
    detections = detections.assign(sample_id=UID, patient_id="patient", is_cube=False)
    detections = detections.assign(fold=0, seed=0, outcome="hit")
    searched = search_again(detections, load_models().detection, results)
    assert (searched["subject"] == "nodule").sum() == 1
    return searched.loc[searched["probability"].idxmax()]


def test_a_local_scan_is_searched_in_the_patients_coordinates(tmp_path):
    best = best_candidate(tmp_path, write_chest(tmp_path / "chest.nii", radius_mm=6))
    assert best[COORDINATES_MM].tolist() == pytest.approx(NODULE_LPS_MM, abs=2)


def test_a_downloaded_scan_gets_the_probability_of_a_reading(tmp_path):
    folder = tmp_path / "download_images/shard01" / UID
    write_chest_series(folder, patient_id="patient", series_uid=UID)
    best = best_candidate(tmp_path, Path(UID), (UID,))
    finding = quorum.read_scan(folder).findings[0]
    assert best["probability"] == pytest.approx(finding.probability, abs=1e-3)


def test_a_download_that_was_deleted_is_an_error(tmp_path):
    with pytest.raises(InputError, match="keep_dicom"):
        best_candidate(tmp_path, Path(UID), (UID,))
