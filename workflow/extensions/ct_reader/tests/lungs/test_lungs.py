"""Lungs are found in synthetic bodies that are open, cut, small, or hold other air."""

import numpy as np
import pytest

from quorum.chest.lungs import Image, Mask, find_lungs

_SPACING_MM = (2.0, 2.0, 2.0)
_LUNG_HU = -850


def _body() -> Image:
    """Return HU (z, y, x) of an abdomen, two lungs, and a head whose throat ends blindly."""
    image = np.full((130, 60, 90), -1000, np.int16)
    image[:, 5:55, 5:85] = 30  # soft tissue
    image[40:90, 12:48, 12:40] = _LUNG_HU
    image[40:90, 12:48, 50:78] = _LUNG_HU
    image[80:84, 28:32, 40:50] = -1000  # the main bronchi
    image[80:125, 28:32, 43:47] = -1000  # the trachea
    return image


@pytest.fixture(scope="module")
def plain_lungs() -> Mask:
    return find_lungs(_body(), _SPACING_MM)


@pytest.mark.parametrize("opening", [86, 120], ids=["tracheostomy", "nose"])
def test_lungs_are_found_behind_an_open_airway(opening: int) -> None:
    """A channel of air joins the trachea to the outside, at the slice `opening`.

    Neither the air in front of the body nor the throat may count as lung.
    """
    image = _body()
    image[opening : opening + 3, :30, 43:47] = -1000
    lungs = find_lungs(image, _SPACING_MM)
    assert lungs[image == _LUNG_HU].all()
    assert not lungs[:, :4].any()
    assert not lungs[105:].any()


def _with_head(image: Image) -> Image:
    """Return a body whose neck and trachea go on for 100 mm more."""
    return np.concatenate([image[:120], np.repeat(image[120:121], 50, axis=0), image[120:]])


def test_a_long_throat_is_no_lung_even_if_the_scan_shows_no_opening() -> None:
    """Else the tongue has "lung" above and below it, and can be listed as a mass."""
    image = _with_head(_body())
    image[165:170, 15:32, 38:52] = -1000  # the mouth
    lungs = find_lungs(image, _SPACING_MM)
    assert lungs[image == _LUNG_HU].all()
    assert not lungs[105:].any()


def test_a_lobe_above_a_long_narrow_stretch_is_not_taken_for_the_throat() -> None:
    image = _with_head(_body())
    image[135:165, 12:48, 12:43] = _LUNG_HU
    assert find_lungs(image, _SPACING_MM)[image == _LUNG_HU].all()


def test_a_lung_that_the_field_of_view_cuts_is_found() -> None:
    image = _body()[:, :, :70]  # the second lung reaches to column 78
    lungs = find_lungs(image, _SPACING_MM)
    assert lungs[image == _LUNG_HU].all()
    assert not lungs[:, :4].any(), "the air in front of the body"


@pytest.mark.parametrize("content_hu", [-1000, -800], ids=["gas", "faeces"])
def test_bowel_is_not_lung(content_hu: int, plain_lungs: Mask) -> None:
    image = _body()
    image[2:30, 12:48, 12:78] = content_hu
    assert np.array_equal(find_lungs(image, _SPACING_MM), plain_lungs)


def test_gas_that_seems_to_touch_a_lung_is_not_lung() -> None:
    image = _body()
    # A bubble below the lung, and a thin bridge of partial volume between the two.
    image[24:38, 20:34, 56:70] = -1000
    image[38:40, 26:28, 62:64] = -600
    lungs = find_lungs(image, _SPACING_MM)
    assert lungs[image == _LUNG_HU].all()
    assert not lungs[:36].any(), "the bubble"


def test_a_hollow_under_the_chin_is_not_lung(plain_lungs: Mask) -> None:
    image = _body()
    image[100:112, :20, 15:35] = _LUNG_HU
    assert np.array_equal(find_lungs(image, _SPACING_MM), plain_lungs)


def test_a_part_of_a_lung_that_a_tumour_cuts_off_is_found() -> None:
    image = _body()
    # Tissue fills one lung below and above the slices 54 to 59.
    image[40:54, 12:48, 50:78] = 30
    image[60:66, 12:48, 50:78] = 30
    assert find_lungs(image, _SPACING_MM)[54:60, 12:48, 50:78].all()


def test_an_infants_lungs_are_found() -> None:
    image = _body()[::2, ::2, ::2]
    assert find_lungs(image, _SPACING_MM)[image == _LUNG_HU].all()
