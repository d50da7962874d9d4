"""Names in an image's pixels are found and covered, and anatomy is left alone."""

import numpy as np
import pydicom
import pytest
from drawn_text import after_jpeg, burn, letters
from needs import require
from scipy import ndimage

from quorum.images.burned_in_text import has_text
from quorum.images.shareable import shareable

NAME = "SMITH JOHN"


def tissue(*shape: int) -> np.ndarray:
    return np.random.default_rng(0).normal(120, 6, shape).astype(np.uint8)


@pytest.mark.parametrize("value", [0, 60, 180, 255])
@pytest.mark.parametrize("size_px", [10, 18, 60])
@pytest.mark.parametrize("num_turns", [0, 1])
def test_a_smoothed_and_compressed_name_is_covered_whole(value, size_px, num_turns):
    image, is_text = burn(tissue(400, 400), np.rot90(letters(NAME, size_px), num_turns), value)
    image = after_jpeg(image, quality=75)
    covered = shareable(image[None, None]).values[0, 0]
    assert not covered[is_text].any()
    assert np.array_equal(covered[200:, 200:], image[200:, 200:])


def test_a_grey_name_is_found_across_bright_and_dark_stripes():
    stripes = tissue(100, 200) + np.int16(100) * np.sign(np.sin(np.arange(200) / 3)).astype(int)
    assert not has_text(stripes[None])
    assert has_text(burn(stripes, letters(NAME, 18, is_smooth=False), 120)[0][None])


def test_a_name_in_one_channel_is_covered_in_all():
    image = tissue(3, 1, 100, 200)
    image[2, 0], is_text = burn(image[2, 0], letters(NAME, 14), 255)
    assert (np.ptp(shareable(image).values[:, 0, is_text], axis=1) == 0).all()


def test_a_name_that_a_small_picture_shows_is_covered():
    image, is_text = burn(tissue(1400, 1400), letters(NAME, 24), 255)
    assert np.ptp(shareable(image[None, None]).plane(0, 0, shown_px=320).values[0, 0, is_text]) == 0


@pytest.mark.parametrize("normal", [0, 1, 2])
def test_a_name_on_a_series_of_any_direction_is_covered(normal):
    named, is_text = zip(
        *(burn(one, letters(NAME, 12), 255) for one in tissue(8, 60, 100)), strict=True
    )
    volume, mask = np.moveaxis([named, is_text], 1, 1 + normal)
    assert shareable(volume[None]).values[0, mask > 0].max() < 120


def faint_row(plane: np.ndarray, shift_px: float = 0) -> np.ndarray:
    """Return a plane with a row of shapes that only just passes for letters."""
    opacity = ndimage.shift(np.pad(letters("OKAF", 14), 8), (shift_px / 2, shift_px), order=1)
    return burn(plane, opacity, 170, corner=(20, 20))[0]


@pytest.mark.parametrize(
    ("shifts_px", "is_text"),
    [({4: 0}, True), (dict.fromkeys(range(9), 0), True), ({k: k / 2 - 2 for k in range(9)}, False)],
    ids=["on one slice", "on all slices", "drifting like anatomy"],
)
def test_the_neighbouring_slices_tell_text_from_anatomy(shifts_px, is_text):
    planes = tissue(9, 80, 120)
    for index, shift_px in shifts_px.items():
        planes[index] = faint_row(planes[index], shift_px)
    assert has_text(planes[4][None])
    assert shareable(planes[None]).plane(0, 4).bars.any() == is_text
    assert shareable(planes[None]).bars.any() == is_text


@pytest.mark.parametrize("normal", [1, 2])
def test_across_the_stored_slices_only_a_clear_name_is_covered(normal):
    planes = tissue(9, 80, 120)
    planes[2] = faint_row(planes[2])
    planes[6] = burn(planes[6], letters(NAME, 14), 255)[0]
    image = shareable(np.moveaxis(planes, 0, normal)[None])
    assert [image.plane(normal, index).bars.any() for index in (2, 6)] == [False, True]


def test_a_name_on_most_slices_is_covered_where_the_search_misses_it():
    volume = np.array([burn(plane, letters(NAME, 12), 255)[0] for plane in tissue(5, 60, 100)])
    volume[2] = ndimage.gaussian_filter(volume[2], 2)
    assert not has_text(volume[2][None])
    bars = shareable(volume[None]).bars
    assert bars[2, bars[1] & bars[3] & bars[0]].all()
    assert bars[2].any()


def test_images_without_text_are_returned_themselves():
    random = np.random.default_rng(0)
    ruler = tissue(200, 200)
    ruler[20:30, ::6] = 0
    noise = [random.normal(size=(200, 200)), random.integers(0, 80, (200, 200))]
    for plane in (*noise, ruler, np.zeros((30, 30)), np.full((30, 30), np.nan), tissue(1, 50)):
        image = plane[None, None]
        assert shareable(image).values is image


def test_real_slices_have_text_only_after_it_is_drawn(real_data):
    paths = sorted((real_data / "lidc-dicom").glob("*1/**/*.dcm"))
    require(bool(paths), "QUORUM_REAL_DATA has no DICOM series")
    for path in paths[::20]:
        plane = pydicom.dcmread(path).pixel_array
        assert not has_text(plane[None])
        assert has_text(burn(plane, letters(NAME, 12), 1000)[0][None])


def test_a_name_that_fills_a_tiny_noisy_image_is_covered():
    for seed in range(10):
        random = np.random.default_rng(seed)
        ball = np.linalg.norm(np.indices((64, 64)) - random.uniform(28, 46, (2, 1, 1)), axis=0) < 9
        plain = np.uint8(100 * ball + random.integers(0, 80, ball.shape))
        image, is_text = burn(plain, letters("ZWICKY", 10), 255, corner=(4, 3))
        assert np.ptp(shareable(image[None, None]).values[0, 0, is_text]) == 0
