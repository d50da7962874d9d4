"""Position inputs: 0 in the middle of the series, 1 at its ends, mirrored by flips."""

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import QUICK, tiny_experiment, tiny_settings

from quorum.chest.positions import sample_positions
from quorum.core.errors import InputError
from quorum.core.tables import write_table
from quorum.data.samples.shards import open_shards
from quorum.learning.training.added_inputs import add_positions, crop_positions
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.store import load_store
from quorum.results.prediction.prediction_files import open_predictions

CROP = (16, 32, 32)
SLICES = pd.DataFrame({"series_uid": ["a"] * 3 + ["b"] * 2, "z_mm": [-300, -200, -100, 0, 50]})


@pytest.fixture
def slices(tmp_path):
    """The slices of the cohort's series, as a file."""
    rows = [
        {"series_uid": f"1.3.6.1.{series}", "slice_index": index, "z_mm": z_mm}
        for series in range(12)
        for index, z_mm in enumerate([-100.0, 100.0])
    ]
    write_table(rows, tmp_path / "slices.parquet", "slices")
    return tmp_path / "slices.parquet"


def test_positions_of_cubes_by_hand():
    """Series a spans z from -300 to -100 mm, and b from 0 to 50; y and x are in units of 200 mm.

    Centres are (x, y, z). Each result is the position (z, y, x), then its change per voxel.
    """
    centers_mm = [[0, 0, -200], [100, -200, -100], [0, 0, 0]]
    positions = sample_positions(centers_mm, ["a", "a", "b"], slices=SLICES, spacing_mm=1.0)
    centers, change_per_vox = positions[:, 0], positions[:, 1]
    np.testing.assert_allclose(centers, [[0, 0, 0], [1, -1, 0.5], [-1, 0, 0]])
    # Along z, the unit is half of the series' length.
    np.testing.assert_allclose(change_per_vox[:, 0], [1 / 100, 1 / 100, 1 / 25])
    np.testing.assert_allclose(change_per_vox[:, 1:], 1 / 200)


def test_a_series_without_slices_is_refused():
    with pytest.raises(InputError, match="series c"):
        sample_positions([[0, 0, 0]], ["c"], slices=SLICES, spacing_mm=1.0)


def test_a_moved_crop_moves_its_position_and_a_flipped_one_mirrors_it():
    """Three crops: the central one, one 2 voxels higher, and the central one flipped along x.

    The sample has the position (0.2, 0.3, -0.4) as (z, y, x). Along z, it grows by 0.01 per voxel.
    """
    position = torch.tensor([[[0.2, 0.3, -0.4], [0.01, 0.02, 0.02]]] * 3)
    spec = fixed_spec(sample=[0, 0, 0], start=[[2, 4, 4], [4, 4, 4], [2, 4, 4]])
    spec.is_flipped[2, 2] = True  # the third crop, along x
    expected = torch.tensor([[0.2, 0.3, -0.4], [0.22, 0.3, -0.4], [0.2, 0.3, 0.4]])
    torch.testing.assert_close(crop_positions(position, (20, 40, 40), spec, CROP), expected)


def test_inputs_hold_the_position_where_the_experiment_says_so(cohort, slices):
    """The central crop starts at (2, 4, 4), and is at the position 0. Each slice up adds 0.01."""

    def inputs_at(start, kind):
        cubes = open_shards(cohort.shards)
        settings = tiny_settings(inputs=kind)
        add_positions(cubes, settings, slices)
        return crop_batch(load_store(cubes, [0, 1]), fixed_spec([1], start), CROP, settings).inputs

    assert inputs_at([2, 4, 4], "image").shape == (1, 1, *CROP)
    central = inputs_at([2, 4, 4], "position")
    assert central.shape == (1, 4, *CROP)
    assert not central[:, 1:].any()
    torch.testing.assert_close(inputs_at([4, 4, 4], "position")[0, 1], torch.full(CROP, 0.02))


def test_position_inputs_need_the_table_of_slices(cohort):
    with pytest.raises(InputError, match="--slices"):
        add_positions(open_shards(cohort.shards), tiny_settings(inputs="position"), slices=None)


def test_the_position_network_needs_position_inputs():
    with pytest.raises(InputError, match="inputs: position"):
        tiny_experiment(network={"name": "position_unet"})


def test_a_network_that_is_told_its_position_trains_and_predicts(cohort, tmp_path, slices):
    network = {"name": "position_unet", "channels": [4, 8], "width": 4}
    experiment = cohort.write_experiment(inputs="position", max_steps=3, network=network, **QUICK)
    cohort.train(experiment, tmp_path, slices=slices)
    cohort.predict(experiment, tmp_path, slices=slices)
    with open_predictions(tmp_path / "predictions.h5") as predictions:
        assert predictions["probability"][:].max() > 0
    with pytest.raises(InputError, match="--slices"):
        cohort.predict(experiment, tmp_path)
