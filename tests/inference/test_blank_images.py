"""An image without content gets no class and no mask."""

import numpy as np
import pytest
from PIL import Image, ImageDraw, ImageFont

from quorum.cases.case import FolderCase
from quorum.cases.reading import to_case_image
from quorum.core.errors import Dropped
from quorum.images.geometry import Geometry
from quorum.images.legend import COLOURS, Channel, Legend
from quorum.inference.description import ClassifierDescription, ModelDescription
from quorum.inference.domain import Intensities, TrainingDomain
from quorum.inference.preparation import check_image

SHAPE = (1, 160, 240)
GRID = Geometry.regular(SHAPE, (1, 1, 1))
TISSUE = np.random.default_rng(0).integers(0, 255, (3, *SHAPE), np.uint8)
FLAT = np.full((1, *SHAPE), 100, np.uint8)
CLASSES = {"classes": ["a"], "negative_class": "b", "is_exclusive": False, "thresholds": [[0.5]]}


def check(values, trained=TISSUE[:1], names=("image",), unit="8-bit", is_classifier=True):
    legend = Legend(tuple(Channel(name, unit) for name in names), has_spacing=False)
    domain = TrainingDomain.of([GRID], [list(map(Intensities.of, trained))], legend)
    common = {"name": "m", "num_runs": 1, "num_channels": len(names), "image_unit": ""}
    common |= {"spacing_zyx_mm": (1, 1, 1), "crop_vox": SHAPE, "clinical": {}, "legend": legend}
    kind, own = (ClassifierDescription, CLASSES) if is_classifier else (ModelDescription, {})
    case = FolderCase("a", "a", ("a.png",), legend=legend)
    return check_image(
        case, to_case_image(values, GRID, legend), (), kind(**common, **own, domain=domain)
    )


def with_text():
    screen = Image.new("L", SHAPE[:0:-1])
    ImageDraw.Draw(screen).text((10, 10), "NO PROBE FOUND", 255, ImageFont.load_default(14))
    return np.array(screen)[None, None]


def with_square(side_px):
    image = FLAT.copy()
    image[..., 50 : 50 + side_px, 50 : 50 + side_px] = 255
    return image


@pytest.mark.parametrize("is_classifier", [True, False])
@pytest.mark.parametrize(
    ("values", "options"),
    [
        (FLAT, {}),
        (np.where(TISSUE[:1] > 9, np.float32(7), np.nan), {"unit": "relative"}),
        (np.where(TISSUE[:1] > 9, np.int16(-1000), -3024), {"unit": "HU"}),
        (np.concatenate([FLAT, FLAT // 2, FLAT]), {"trained": TISSUE, "names": COLOURS}),
    ],
)
def test_an_image_of_one_value_is_excluded(values, options, is_classifier):
    with pytest.raises(Dropped, match="is blank"):
        check(values, is_classifier=is_classifier, **options)


@pytest.mark.parametrize("values", [with_text(), with_square(2), FLAT + TISSUE[:1] % 2])
def test_text_hot_pixels_and_faint_noise_get_no_class_but_may_get_an_empty_mask(values):
    with pytest.raises(Dropped, match="is blank"):
        check(values)
    assert check(values, is_classifier=False)


@pytest.mark.parametrize("values", [with_square(3), TISSUE[:1] // 16])
def test_a_small_spot_and_a_dark_image_get_a_class(values):
    assert check(values)


@pytest.mark.parametrize("names", [COLOURS, ("DAPI", "GFP", "RFP")])
def test_an_empty_channel_is_excluded_unless_it_was_empty_in_training(names):
    without_last = TISSUE * np.array([1, 1, 0], np.uint8).reshape(3, 1, 1, 1)
    with pytest.raises(Dropped, match=f"channel {names[2]} has one value"):
        check(without_last, TISSUE, names, is_classifier=False)
    assert check(without_last, without_last, names)
