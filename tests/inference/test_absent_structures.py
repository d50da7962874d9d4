"""A structure that a model is unsure of is dropped, and 2D images are seen at the right scale."""

import re
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

from quorum.agreement.presence import SENSITIVITY, SPECIFICITY, presence_outcomes
from quorum.core.errors import InputError
from quorum.images.legend import Channel, Legend, Structure
from quorum.inference.description import SegmenterDescription
from quorum.inference.domain import TrainingDomain
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.inference.scale import WholeImageSizes

STRUCTURES = (Structure("muscle", (1,), 1), Structure("infarct", (2,), 2))
MODEL = SegmenterDescription(
    name="heart",
    num_runs=1,
    legend=Legend((Channel("grey", "8-bit"),), STRUCTURES, has_spacing=False),
    num_channels=1,
    image_unit="",
    spacing_zyx_mm=(1, 1, 1),
    crop_vox=(1, 16, 16),
    domain=TrainingDomain(
        min_extent_mm=(1, 16, 16), max_extent_mm=(1, 16, 16), max_tilt_deg=0, channels=()
    ),
    clinical={},
    structures=("muscle", "infarct"),
    thresholds=None,
    largest_component=(),
    min_confidences={"infarct": 0.9},
)
SIZES = WholeImageSizes(median_px=(16, 16), min_px=(14, 14), max_px=(16, 16))


class ReadsPercent(Networks):
    """A pixel's value times a run's gain is the infarct's probability; most else is muscle."""

    def __init__(self, gains):
        self.gains = gains

    def predict(self, crops):
        for gain in self.gains:
            infarct = gain * crops / 100
            yield np.concatenate([0.9 * (1 - infarct), infarct], axis=1)

    def heat_map(self, crop, output):
        return None


def predictor_with(gains=(1,), **changes):
    model = MODEL.replace(num_runs=len(gains), **changes)
    return Predictor([SegmenterInferer(model, ReadsPercent(gains), card=None)])


def heart(percent, side_px=16):
    image = np.zeros((side_px, side_px), np.uint8)
    image[: side_px // 4, : side_px // 4] = percent
    return image


def summary_of(result):
    return result._segmented.summarize()


def test_a_dropped_structure_is_listed_and_leaves_no_hole():
    result = predictor_with().predict(heart(60))
    assert (result.labels == 1).all()
    np.testing.assert_allclose(result.probabilities[:, 0, 0], [0.9 * 0.4, 0.6], atol=1e-5)
    _, infarct = summary_of(result).rows
    assert infarct["is_dropped"]
    assert [infarct[key] for key in ("num_voxels", "removed_voxels", "confidence")] == [0, 16, 0.75]


def test_a_structure_stays_if_the_model_is_sure_or_everything_is_kept():
    predictor = predictor_with()
    assert predictor.predict(heart(95)).mask("infarct").sum() == 16
    assert predictor.with_options(keep_all=True).predict(heart(60)).mask("infarct").sum() == 16


def test_absence_only_lowers_the_quality_if_every_training_case_had_the_structure():
    def quality(percent, **changes):
        return summary_of(predictor_with(**changes).predict(heart(percent))).expected_quality

    assert quality(1) >= quality(95) > quality(60)
    assert quality(1, min_confidences={}) < 0.5


@pytest.mark.parametrize(("percent", "agreement"), [(60, 1), (95, 0)])
def test_runs_agree_on_absence_unless_one_is_sure_of_the_structure(percent, agreement):
    result = predictor_with(gains=(1, 0)).predict(heart(percent))
    assert summary_of(result).rows[1]["dice_between_runs"] == agreement


def test_a_mark_in_the_wrong_place_is_no_hit():
    scores = pd.DataFrame({"structure": [*"aaaaab"], "dice": [0.8, 0.05, 0, None, None, 0.9]})
    is_absent = pd.Series([False, False, True, True, True, False])
    outcomes = presence_outcomes(scores, is_absent=is_absent, has_marked=scores["dice"].notna())
    assert outcomes[SENSITIVITY].dropna().tolist() == [1, 0]
    assert outcomes[SPECIFICITY].dropna().tolist() == [0, 1, 1]


@pytest.mark.parametrize(
    ("sizes", "scale", "side_px", "seen_px"),
    [
        (SIZES, "auto", 40, 16),
        (SIZES, "auto", 640, 16),
        (SIZES, "auto", 8, 16),
        (SIZES, "auto", 14, 14),
        (SIZES, "keep", 40, 40),
        (None, "auto", 40, 40),
        (None, "resize", 40, 16),
    ],
)
def test_a_model_of_whole_images_sees_new_ones_whole(sizes, scale, side_px, seen_px):
    predictor = predictor_with(whole_image_sizes=sizes).with_options(scale=scale, keep_all=True)
    image = heart(100, side_px)
    result = predictor.predict(image)
    assert result._segmented.image.prepared_grid.shape == (1, seen_px, seen_px)
    assert (result.mask("infarct") == (image > 0)).mean() > 0.98
    assert ("keep their scale" in predictor.models[0].describe_scale()) == (seen_px == 40)


@pytest.mark.parametrize(
    ("changes", "scale"),
    [
        ({"whole_image_sizes": SIZES}, "auto"),
        ({"legend": replace(MODEL.legend, common_size_px=(16, 16))}, "auto"),
        ({}, "resize"),
    ],
)
def test_resizing_keeps_the_warning_of_an_unusual_size(changes, scale):
    predictor = predictor_with(**changes).with_options(scale=scale)
    (warning,) = predictor.predict(np.tile(heart(100), (1, 10))).warnings[1:]
    assert re.search("160 pixels horizontally.* 16; it was resized", warning)
    assert not predictor.predict(heart(100, 20)).warnings[1:]


def test_images_with_a_spacing_are_not_resized():
    with pytest.raises(InputError, match="remove --scale"):
        predictor_with(legend=Legend(has_spacing=True)).with_options(scale="resize")


def test_only_a_crop_that_covers_the_usual_images_shows_them_whole():
    sizes_px = np.array([[14, 14]] * 5 + [[16, 16]] * 14 + [[90, 90]])
    assert WholeImageSizes.of(sizes_px, np.array([16, 16])) == SIZES
    assert WholeImageSizes.of(sizes_px, np.array([16, 8])) is None
