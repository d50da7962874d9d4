"""What is said about lungs that are implausible, or not shown whole."""

import re

import numpy as np
import pytest
from chest_factory import crop_volume, fill_with_tissue, write_chest

from quorum.chest.series.opening import open_series
from quorum_ct_reader.lungs.extent import limitations_of, lungs_of


@pytest.fixture
def path(tmp_path):
    return tmp_path / "chest.nii"


def read(path):
    """Return a scan's lungs, and its limitations except the thick slices that all of these have."""
    scan = open_series(path)
    lungs = lungs_of(scan)
    limitations = limitations_of(scan, lungs)
    return lungs, [text for text in limitations if not text.startswith("Thick slices")]


def read_with_little_air(path):
    """Return `read` of a chest without most of the air around its body, which only takes time."""
    return read(crop_volume(path, x=slice(4, 67), y=slice(8, 53)))


def stated_volume_ml(warning):
    return int(re.search(r"(\d+) ml", warning)[1])


def test_whole_lungs_get_no_warning_and_bound_the_masks(path):
    lungs, warnings = read(write_chest(path))
    assert warnings == []
    # `reach` is where masks may lie: in all of the lungs, but in little of the whole scan.
    assert lungs.reach[lungs.mask].all()
    assert lungs.reach.mean() < 0.25


@pytest.mark.parametrize(
    ("scale", "phrase"),
    [(0.6, "ml of lung were found. This may be a child"), (1.6, "Implausible lungs")],
)
def test_lungs_of_an_implausible_volume_get_a_warning_with_that_volume(path, scale, phrase):
    lungs, (warning,) = read_with_little_air(write_chest(path, scale=scale))
    assert phrase in warning
    # Two ellipsoids with semi-axes of 50, 75 and 90 mm hold 2827 ml.
    assert stated_volume_ml(warning) == pytest.approx(2827 * scale**3, rel=0.1)
    assert lungs.reach.all(), "doubtful lungs must not cut masks"


@pytest.mark.parametrize(("present", "missing"), [("left", "right"), ("right", "left")])
def test_a_side_without_lung_is_named(path, present, missing):
    lungs, (warning,) = read_with_little_air(write_chest(path, lungs=[present]))
    assert warning.startswith(f"Little or no aerated lung was found on the {missing}:")
    assert lungs.reach.all(), "doubtful lungs must not cut masks"


@pytest.mark.parametrize(
    "airless",
    [np.s_[:, 28:, 36:], np.s_[:22, :, 36:]],
    ids=["fluid at the back", "a collapsed lower lobe"],
)
def test_a_lung_that_is_partly_airless_is_named(path, airless):
    lungs, (warning,) = read_with_little_air(fill_with_tissue(write_chest(path), airless))
    assert "of the aerated lung is on the left: a lobe may be removed or collapsed" in warning
    assert lungs.reach.all(), "a click in the airless part must work"


def test_a_field_of_view_that_cuts_a_lung_is_reported(path):
    _, warnings = read(crop_volume(write_chest(path), x=slice(57)))
    assert warnings == ["The field of view cuts the lungs: a part of them isn’t shown."]


@pytest.mark.parametrize(
    ("slices", "ends"),
    [(slice(10, None), "lower"), (slice(31), "upper"), (slice(10, 31), "lower and upper")],
)
def test_lungs_that_continue_beyond_the_scan_are_reported(path, slices, ends):
    _, warnings = read_with_little_air(crop_volume(write_chest(path), z=slices))
    assert warnings == [f"Partial scan: the lungs continue beyond its {ends} end."]
