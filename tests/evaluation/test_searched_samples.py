"""The model card's candidates come from the exported detector."""

import numpy as np
import pandas as pd
import pytest
from sample_steps import make_data_set

from quorum.evaluation.searched_samples import search_again
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.screening.models.loading import load_models
from quorum.tasks.detection.measures import COORDINATES_MM

BALL_VOX = (20, 25, 18)
ORIGIN_LPS_MM = (-30, 10, 200)


@pytest.mark.integration
def test_candidates_are_replaced_and_placed_in_samples_of_different_sizes(tmp_path):
    root = tmp_path / "data"
    for name, shape in {"small": (41, 47, 39), "large": (50, 58, 48)}.items():
        geometry = Geometry.regular(shape, (1, 1, 1), ORIGIN_LPS_MM)
        distances_mm = np.linalg.norm(np.stack(np.indices(shape), -1) - BALL_VOX, axis=-1)
        image_hu = np.interp(distances_mm, [3, 5], [40, -900]).astype(np.int16)
        for folder, volume in {"images": image_hu, "masks": distances_mm < 15}.items():
            (root / folder).mkdir(parents=True, exist_ok=True)
            write_volume(root / folder / f"{name}.nii.gz", volume, geometry)
    samples, _ = make_data_set(tmp_path, kind="folder", root=root)
    detections = pd.DataFrame(
        {"sample_id": sample_id, "subject": subject, "probability": 2.0}
        for sample_id in samples.sample_id
        for subject in ("nodule", "network")
    ).assign(patient_id="a", is_cube=True, fold=0, seed=0, outcome="hit")

    searched = search_again(detections, load_models().detection, samples)

    assert (searched["subject"] == "nodule").sum() == 2
    listed = searched.query("subject == 'network' and probability > 0.1")
    assert listed["sample_id"].tolist() == list(samples.sample_id)
    ball_lps_mm = np.add(ORIGIN_LPS_MM, BALL_VOX[::-1])
    np.testing.assert_allclose(listed[COORDINATES_MM], [ball_lps_mm] * 2, atol=0.6)
