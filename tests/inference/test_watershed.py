"""A model of instances or boxes predicts separate objects, and shows no borders or cores."""

import numpy as np
import pytest

from quorum.images.cores import paint_instances
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance, pairwise_iou
from quorum.images.legend import EIGHT_BIT, Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.description import CoreRule, SegmenterDescription
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.inference.segmenting import Segmenter

CLASSES = (Structure("red", is_lesion=True), Structure("white", is_lesion=True))
SHAPE = (1, 64, 96)
# By an image's value: the background, the borders and cores of both classes, and a faint border.
PROBABILITIES = np.float32([[0, 0, 0, 0], *(0.9 * np.eye(4) + 0.02), [0.55, 0.05, 0, 0]])
FAINT = 5


class ReadsLabels(Networks):
    def __init__(self, num_runs):
        self.num_runs = num_runs

    def predict(self, crops):
        for _ in range(self.num_runs):
            yield np.moveaxis(PROBABILITIES[np.rint(crops[:, 0]).astype(int)], -1, 1).copy()

    def heat_map(self, crop, output):
        return None


def predictor_of(kind, num_runs=1, **changes):
    legend = Legend((Channel("grey", EIGHT_BIT),), CLASSES, has_spacing=False, object_kind=kind)
    model = SegmenterDescription(
        name="cells",
        num_runs=num_runs,
        legend=legend,
        num_channels=1,
        image_unit="",
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=(1, 32, 32),
        clinical={},
        structures=["red", "white"],
        thresholds=None,
        largest_component=(),
        min_confidences={"red": 0.3, "white": 0.3},
        core_rule=CoreRule(min_probability=0.5, min_size_vox=4),
    )
    return Predictor(Segmenter(model.replace(**changes), ReadsLabels(num_runs)), None, ())


def disc(row, column, radius, structure):
    _, y, x = np.indices(SHAPE)
    return Instance(Mask.of(np.hypot(y - row, x - column) <= radius), structure)


# They touch in a row, across the borders of tiles.
CELLS = [disc(30, 20, 12, "red"), disc(30, 42, 11, "red"), disc(32, 62, 10, "white")]


def image_of(cells=CELLS):
    legend = Legend(structures=CLASSES, object_kind="instances")
    labels = paint_instances(cells, legend, Geometry.regular(SHAPE, (1, 1, 1))).values[0]
    labels[2:5, 80:84] = FAINT
    return labels


@pytest.mark.parametrize("num_runs", [1, 3])
def test_touching_objects_stay_apart_and_whole_across_tiles(num_runs):
    result = predictor_of("instances", num_runs).predict(image_of())
    assert result.objects["structure"].tolist() == ["red", "red", "white", "red"]
    assert result.objects["is_dropped"].tolist() == [False, False, False, True]
    for number, ious in enumerate(pairwise_iou(CELLS, result._segmented.objects)):
        assert ious[number] > 0.9
    assert result.names == ("red", "white")
    assert np.array_equal(result.instances > 0, result.labels > 0)
    assert np.array_equal(result.probabilities.sum(axis=0) > 0.5, result.labels > 0)
