"""Settings that are `auto` are chosen from the samples: crop, pooling, batch and intensities."""

import numpy as np
import pytest

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.yaml_files import load_yaml
from quorum.images.label_map import LabelMap
from quorum.samples.grid import intensity_window
from quorum.samples.sample import Sample
from quorum.training.auto_settings import SampleStatistics, resolve_auto
from quorum.training.experiments import complete_experiment


@pytest.fixture
def settings() -> TrainingConfig:
    """The settings for a folder of images."""
    return TrainingConfig.parse(load_yaml(CONFIG / "folder.yaml")["train_model"], "folder.yaml")


def samples_of(spacing_mm, shape_vox, window=(0.0, 255.0)) -> SampleStatistics:
    """Return the statistics of samples that all have one shape."""
    return SampleStatistics(
        shape_vox=shape_vox, median_vox=shape_vox, spacing_mm=spacing_mm, window=window
    )


@pytest.mark.parametrize(
    ("spacing_mm", "shape_vox", "crop_vox", "strides"),
    [
        ((1, 1, 1), (64, 128, 128), (48, 48, 48), [2, 2, 2, [1, 1, 1]]),
        # Thick slices are only halved once the other axes are as coarse.
        ((5, 0.8, 0.8), (30, 512, 512), (14, 96, 96), [[1, 2, 2], [1, 2, 2], 2, [1, 2, 2]]),
        ((1, 1, 1), (1, 600, 450), (1, 256, 256), [[1, 2, 2]] * 4),
        ((1, 1, 1), (1, 28, 28), (1, 28, 28), [[1, 2, 2], [1, 2, 2], [1, 1, 1], [1, 1, 1]]),
    ],
)
def test_the_crop_strides_and_dimensions_follow_from_spacing_and_shape(
    settings, spacing_mm, shape_vox, crop_vox, strides
):
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    chosen = complete_experiment(experiment, samples_of(spacing_mm, shape_vox)).settings
    assert chosen.network.to_dict()["strides"] == strides
    assert chosen.crop_vox == crop_vox
    assert chosen.network.dimensions == (2 if shape_vox[0] == 1 else 3)
    assert chosen.auto == (), "nothing is left to choose"


@pytest.mark.parametrize(("background", "expected"), [(-900, (-900, 40)), (40, (40, 41))])
def test_lesions_of_one_value_have_a_window(settings, background, expected):
    """The lesion has 40 HU. The window reaches to the background, and is at least 1 HU wide."""
    mask = np.zeros((1, 8, 8, 8), np.uint8)
    mask[:, 2:6, 2:6, 2:6] = 1
    image = np.where(mask, 40, background).astype(np.int16)
    window = intensity_window(
        Sample(sample_id="a", patient_id="p", image=image, masks=LabelMap.from_readers(mask))
    )
    assert window == expected
    chosen = resolve_auto(settings, samples_of((1, 1, 1), (64, 64, 64), window))
    assert chosen.hu_window == expected
    assert chosen.intensity.noise_hu > 0


def test_explicit_settings_are_kept_and_the_automatic_ones_follow_them(settings):
    settings = settings.with_changes({"crop_vox": [16, 32, 32], "batch_size": 3}, "a test")
    chosen = resolve_auto(settings, samples_of((1, 1, 1), (64, 64, 64)))
    assert chosen.crop_vox == (16, 32, 32)
    assert chosen.batch_size == 3
    # Half of what the samples exceed the crop by.
    assert chosen.max_shift_vox == (24, 16, 16)


def test_auto_needs_the_table_of_the_images(settings):
    with pytest.raises(InputError, match=r"auto for .*crop_vox, "):
        resolve_auto(settings, None)


@pytest.mark.parametrize(
    ("spacing_mm", "shape_vox", "downsampling"),
    [
        ((1, 1, 1), (1, 224, 224), (1, 1, 1)),
        ((1, 1, 1), (1, 960, 1024), (1, 4, 4)),
        ((5, 1, 1), (32, 256, 256), (1, 4, 4)),
    ],
)
def test_a_classifier_sees_the_whole_image(settings, spacing_mm, shape_vox, downsampling):
    changes = load_yaml(CONFIG / "experiments/classification/classes.yaml")
    chosen = resolve_auto(
        settings.with_changes(changes, "a test"), samples_of(spacing_mm, shape_vox)
    )
    assert chosen.crop_vox == shape_vox
    assert chosen.task.downsampling == downsampling
