"""Misplaced masks fail the checks in quorum.data.samples.alignment, on phantoms and real cubes."""

import numpy as np
import pytest
from phantom_inputs import write_inputs
from plain_dice import dice
from sample_steps import make_cubes
from scipy import ndimage

from quorum.data.samples.alignment import (
    MIN_NODULES,
    alignment_score,
    judge_alignment,
    peak_offset,
    shifted,
)
from quorum.images.settings import ImageChecksConfig
from scripts.download.check_images import check_images
from scripts.download.simulate_images import simulate_images

pytestmark = pytest.mark.integration

AXES = "zyx"
# Three nodules each, in both lungs, free or attached as the scanner decides.
POSITIONS = ((280, 120), (230, 160), (270, 385))


def scan_of(number: int) -> dict[str, object]:
    """Return the `ScanSpec` of phantom `number`, with three nodules.

    Spacings, places, sizes and textures vary with the number, so that no two cubes are alike. The
    patient of scan 0 is one whose x and y axes are reversed.
    """
    patient_id = "LIDC-IDRI-0291" if number == 0 else f"LIDC-IDRI-{number:04d}"
    spacing_mm = (1.25, 2.0, 2.5, 3.0)[number % 4]
    nodules = [
        {
            "row": row + 5 * number,
            "column": column,
            "z_mm": -200.0 + 4 * (number % 3),
            "radius_mm": 5.0 + (number * 3 + position) % 6,
            "texture": (5.0, 4.0, 2.0)[(number + position) % 3],
        }
        for position, (row, column) in enumerate(POSITIONS)
    ]
    return {
        "patient_id": patient_id,
        "z_mm": np.arange(-350.0, -50.0, spacing_mm),
        "pixel_mm": 0.6 + 0.05 * number,
        "thickness_mm": spacing_mm,
        "nodules": nodules,
    }


@pytest.fixture(scope="module")
def cubes(tmp_path_factory):
    """Return the cubes of twelve phantom nodules, made by the pipeline's steps."""
    folder = tmp_path_factory.mktemp("controls")
    inputs = write_inputs(folder, [scan_of(number) for number in range(4)])
    files = folder / "files.csv"
    issues = folder / "issues.csv"
    slices = folder / "series_slices.parquet"
    simulate_images(**inputs, out_folder=folder / "dicom", out_files=files)
    check_images(
        **inputs, files=files, out_issues=issues, out_slices=slices, config=ImageChecksConfig()
    )
    return make_cubes(folder, inputs["assignment"], kind="phantom", slices=slices, issues=issues)


@pytest.fixture(scope="module")
def arrays(cubes):
    """Return the images, the readers' consensus, the true surfaces and the coverages."""
    indices = range(len(cubes))
    return {
        "images": [cubes.image(index)[0] for index in indices],
        "consensus": [cubes.consensus(index, "majority")[0] for index in indices],
        "latent": [cubes.array("latent", index) > 0 for index in indices],
        "coverages": [cubes.coverage(index) for index in indices],
    }


def failed(arrays, masks) -> set[str]:
    """Return the names of the alignment checks that fail if the cubes had these masks."""
    checks = judge_alignment(arrays["images"], masks, arrays["coverages"])
    assert all(np.isfinite(check.value) for check in checks)
    return {check.check.removeprefix("alignment, ") for check in checks if not check.is_passed}


def test_every_nodule_became_a_cube(cubes):
    assert len(cubes) == 4 * len(POSITIONS), "four scans"
    assert cubes.data_kind == "phantom"


@pytest.mark.parametrize("subject", ["consensus", "latent"])
def test_masks_in_place_pass(arrays, subject):
    assert failed(arrays, arrays[subject]) == set()


@pytest.mark.parametrize("subject", ["consensus", "latent"])
@pytest.mark.parametrize("axis", range(3))
@pytest.mark.parametrize("vox", [-1, 1])
def test_masks_shifted_by_one_voxel_fail(arrays, subject, axis, vox):
    masks = [shifted(mask, axis, vox) for mask in arrays[subject]]
    assert f"shift_{AXES[axis]}" in failed(arrays, masks)


@pytest.mark.parametrize("subject", ["consensus", "latent"])
@pytest.mark.parametrize("axis", range(3))
def test_a_flipped_axis_fails(arrays, subject, axis):
    masks = [np.flip(mask, axis) for mask in arrays[subject]]
    assert f"flip_{AXES[axis]}" in failed(arrays, masks)


@pytest.mark.parametrize("subject", ["consensus", "latent"])
def test_masks_of_other_nodules_fail(arrays, subject):
    assert "exchange" in failed(arrays, arrays[subject][1:] + arrays[subject][:1])


@pytest.mark.parametrize("subject", ["consensus", "latent"])
@pytest.mark.parametrize("sign", [-1, 1])
def test_half_a_slice_of_offset_fails(cubes, arrays, subject, sign):
    # Half of each series' slice spacing, in the cube's voxels.
    halves = sign * cubes.columns["native_spacing_mm"][:, 0] / 2 / cubes.spacing_mm
    masks = [
        ndimage.shift(mask.astype(np.float32), (half, 0, 0), order=1) >= 0.5
        for mask, half in zip(arrays[subject], halves, strict=True)
    ]
    assert "shift_z" in failed(arrays, masks)


def test_agreement_with_the_true_surface_falls_with_every_control(arrays):
    """The controls: masks shifted by one voxel, flipped, or given to another nodule."""

    def agreement(masks):
        return np.mean([dice(*pair) for pair in zip(masks, arrays["latent"], strict=True)])

    masks = arrays["consensus"]
    aligned = agreement(masks)
    assert aligned > 0.8
    for axis in range(3):
        assert agreement([shifted(mask, axis, shift_vox=1) for mask in masks]) < aligned - 0.02
        assert agreement([np.flip(mask, axis) for mask in masks]) < aligned - 0.02
    assert agreement(masks[1:] + masks[:1]) < aligned - 0.2


def test_masks_of_a_series_with_reversed_axes_fit_better_than_their_mirror_images(cubes, arrays):
    # Patient 0291's rows and columns are reversed: without flipping, its masks would be mirrored.
    rotated = np.flatnonzero(cubes.patient_id == "LIDC-IDRI-0291")
    assert len(rotated) == len(POSITIONS)
    for index in rotated:
        image = arrays["images"][index]
        mask = arrays["consensus"][index]
        aligned = alignment_score(image, mask)
        assert aligned > alignment_score(image, np.flip(mask, (1, 2))) > 0


def test_too_few_nodules_are_not_judged(arrays):
    few = MIN_NODULES - 1
    checks = judge_alignment(arrays["images"][:few], arrays["consensus"][:few], [None] * few)
    assert all(check.is_passed and np.isnan(check.value) for check in checks)


def test_the_alignment_score_is_the_masks_contrast_and_nan_without_voxels():
    image = np.full((9, 9, 9), -800, np.int16)
    mask = np.zeros(image.shape, bool)
    mask[3:6, 3:6, 3:6] = True
    image[mask] = 0
    assert alignment_score(image, mask) == 800.0
    assert alignment_score(image, shifted(mask, axis=2, shift_vox=1)) < 800.0
    assert np.isnan(alignment_score(image, np.zeros_like(mask)))
    assert np.isnan(alignment_score(image, mask, coverage=np.zeros_like(mask)))


def test_the_peak_of_a_parabola_is_found():
    """The values are at the shifts -2 to 2. If they only fall, the peak is at the first."""
    for position in (-0.4, 0.0, 0.25):
        values = [-((shift - position) ** 2) for shift in (-2, -1, 0, 1, 2)]
        np.testing.assert_allclose(peak_offset(values), position, atol=1e-12)
    assert peak_offset([5, 4, 3, 2, 1]) == -2.0
