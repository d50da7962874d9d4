"""Settings that are `auto` are chosen from the samples: crop, pooling, batch and intensities."""

import numpy as np
import pytest

from quorum.core.errors import InputError
from quorum.core.yaml_files import load_yaml, merge
from quorum.networks import check_crop
from quorum.samples.grid import intensity_window
from quorum.samples.sample import Sample
from quorum.tasks import make_plan
from quorum.training.auto_settings import settle


@pytest.fixture
def settings(root):
    """The settings of a folder of images."""
    base, own = (load_yaml(root / "config" / f"{name}.yaml") for name in ("config", "folder"))
    return merge(base, own)["train_model"]


def about(spacing_mm, shape_vox, window=(0.0, 255.0)):
    """Return the grid of samples."""
    found = {"spacing_mm": spacing_mm, "shape_vox": shape_vox, "median_vox": shape_vox}
    return {name: list(map(float, values)) for name, values in {**found, "window": window}.items()}


@pytest.mark.parametrize(
    ("spacing_mm", "shape_vox", "crop_vox", "strides"),
    [
        ((1, 1, 1), (64, 128, 128), [48, 48, 48], [2, 2, 2]),
        # Thick slices are only halved once the other axes are as coarse.
        ((5, 0.8, 0.8), (30, 512, 512), [14, 96, 96], [[1, 2, 2], [1, 2, 2], 2]),
        ((1, 1, 1), (1, 600, 450), [1, 256, 256], [[1, 2, 2]] * 3),
        ((1, 1, 1), (1, 28, 28), [1, 28, 28], [[1, 2, 2], [1, 2, 2], [1, 1, 1]]),
    ],
)
def test_a_crop_is_as_long_along_every_axis(settings, spacing_mm, shape_vox, crop_vox, strides):
    found = settle(settings, about(spacing_mm, shape_vox))
    assert found["network"]["strides"] == strides
    assert found["crop_vox"] == crop_vox
    make_plan("unet3d", found, "majority")
    check_crop({"dimensions": 2 if shape_vox[0] == 1 else 3, **found["network"]}, crop_vox)


@pytest.mark.parametrize(("background", "window"), [(-900, (-900, 40)), (40, (40, 41))])
def test_lesions_of_one_value_have_a_window(settings, background, window):
    image, mask = np.full((1, 8, 8, 8), background, np.int16), np.zeros((1, 8, 8, 8), np.uint8)
    mask[:, 2:6, 2:6, 2:6] = 1
    image[mask > 0] = 40
    found = intensity_window(Sample("a", "p", image, mask))
    assert found == window
    assert settle(settings, about((1, 1, 1), (64,) * 3, found))["intensity"]["noise_hu"] > 0


def test_numbers_that_somebody_set_stay(settings):
    found = settle(
        {**settings, "crop_vox": [16, 32, 32], "batch_size": 3}, about((1, 1, 1), (64,) * 3)
    )
    assert (found["crop_vox"], found["batch_size"]) == ([16, 32, 32], 3)
    assert found["max_shift_vox"] == [24, 16, 16]


def test_nodules_have_nothing_to_settle_it_by(settings):
    with pytest.raises(InputError, match=r"auto for .*crop_vox, "):
        settle(settings, {})
