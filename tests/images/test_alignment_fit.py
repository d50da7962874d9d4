"""Registration hands over only an alignment that fits, and missing tissue doesn't mislead it."""

import numpy as np
import pytest
import SimpleITK as sitk
from heads import FLAT_GRID, GRID, error_mm, head, motion, tissues
from plain_dice import dice
from scipy import ndimage
from sections import SLIDE, section

from quorum.core.errors import InputError
from quorum.images.alignment.registration import Alignment, register
from quorum.images.alignment.volumes import Volume
from quorum.images.alignment.warping import warp
from quorum.images.geometry import Geometry


def tumour_dice(fixed: tuple[Volume, Volume], moving: tuple[Volume, Volume]) -> float:
    transform = register(fixed[0], moving[0]).after.transform
    return dice(moving[1].labels_on_grid(fixed[0].geometry, transform) > 0, fixed[1].values > 0)


def largest_error_mm(found, true, grid: Geometry, is_seen: np.ndarray) -> float:
    points = [grid.index_to_lps(index) for index in np.argwhere(is_seen)[::7]]
    errors = [np.subtract(found.TransformPoint(p), true.TransformPoint(p)) for p in points]
    return float(np.linalg.norm(errors, axis=1).max())


def test_a_section_is_found_although_it_is_turned_and_enlarged():
    assert tumour_dice(section(), section(angle=130, zoom=2)) > 0.9


def test_a_detail_is_found_in_an_overview_of_as_many_pixels():
    grid = section()[0].geometry
    detail = tuple(
        Volume(each.values[:, 30:126, 50:146], grid) for each in section(angle=70, zoom=2)
    )
    assert tumour_dice(detail, section()) > 0.9


def test_a_rigid_transform_of_an_enlarged_section_is_refused_with_the_factor():
    with pytest.raises(InputError, match=r"2 times as large.*--method affine"):
        register(section()[0], section(angle=130, zoom=2)[0], "rigid")


def test_another_section_with_the_same_outline_is_refused():
    with pytest.raises(InputError, match="don't seem to show the same thing"):
        register(section()[0], section(seed=1, angle=40)[0])


@pytest.mark.parametrize(
    ("shared_sigma_px", "own_weight", "fits"),
    [(14, 0.3, False), (1.2, 1, True)],
    ids=["large shapes", "fine details"],
)
def test_a_weak_fit_in_2d_counts_only_if_details_match(shared_sigma_px, own_weight, fits):
    grid = Geometry.regular((1, 144, 144), (1, 1, 1))

    def texture(seed, sigma_px):
        noise = np.random.default_rng(seed).normal(size=grid.shape)
        values = ndimage.gaussian_filter(noise, (0, sigma_px, sigma_px))
        return values / values.std()

    shared = texture(0, shared_sigma_px)
    images = (Volume(shared + own_weight * texture(seed, 1.5), grid) for seed in (1, 2))
    alignment = Alignment(*images, "rigid", trusts_positions=True)
    assert 0.05 < alignment.fit < 0.16
    assert alignment.fits == fits


def test_volumes_of_very_different_shape_fit_only_with_a_deformation():
    rng = np.random.default_rng(0)
    grid = Geometry.regular((32, 32, 32), (2, 2, 2))

    def texture(sigma_vox):
        values = ndimage.gaussian_filter(rng.normal(size=grid.shape), sigma_vox)
        return values / values.std()

    moving = Volume(texture(2), grid)
    positions = np.indices(grid.shape) + 3.7 * np.array([texture(6) for _ in range(3)])
    fixed = Volume(ndimage.map_coordinates(moving.values, positions, order=1, mode="nearest"), grid)
    assert register(fixed, moving).after.name == "deformable"
    for other, method in ((moving, "affine"), (Volume(texture(2), grid), "deformable")):
        with pytest.raises(InputError, match="don't seem to show the same thing"):
            register(fixed, other, method)


@pytest.mark.parametrize(("grid", "axis"), [(FLAT_GRID, 2), (GRID, 0)], ids=["2D", "3D"])
def test_a_mirror_image_is_refused_as_such(grid, axis):
    mirrored = Volume(np.flip(head("T1", grid).values, axis), grid)
    with pytest.raises(InputError, match="mirrored"):
        register(head("T2", grid), mirrored, "affine")


def test_a_volume_that_lies_prone_against_its_header_is_refused_as_such():
    prone = Volume(np.flip(head("T1").values, (1, 2)), GRID)
    with pytest.raises(InputError, match="turned by a right angle"):
        register(head("T2"), prone, "rigid")


def test_masks_are_aligned_by_their_outlines():
    true = motion(FLAT_GRID, angle=0)
    masks = (np.uint8(tissues(FLAT_GRID, each).values == 2) for each in (true, None))
    found = register(*(Volume(mask, FLAT_GRID) for mask in masks), "rigid").after.transform
    assert error_mm(found, true, FLAT_GRID) < 0.5


def test_a_disc_with_nothing_but_noise_inside_is_aligned_by_its_outline():
    _, y, x = np.indices(FLAT_GRID.shape)
    rng = np.random.default_rng(0)
    discs = (rng.normal(100 * (np.hypot(x - center, y - 40) < 15), 5) for center in (35, 42))
    found = register(*(Volume(disc, FLAT_GRID) for disc in discs), "rigid").after.transform
    assert found.TransformPoint((35, 40, 0)) == pytest.approx((42, 40, 0), abs=1)


@pytest.mark.parametrize("is_fixed_cut", [True, False])
def test_the_edge_of_a_field_of_view_pulls_no_tissue(is_fixed_cut):
    true = motion(angle=0.05)
    _, y, x = np.indices(GRID.shape)
    in_view = np.hypot(x - 16, y - 22) < 14
    images = [head("T1", GRID, true), head("T1")]
    cut = 0 if is_fixed_cut else 1
    images[cut] = Volume(np.where(in_view, images[cut].values, 0), GRID)
    found = register(*images).after.transform
    is_seen = ndimage.binary_erosion(in_view & (tissues(GRID, true).values > 0))
    assert largest_error_mm(found, true, GRID, is_seen) < 2.5


def test_a_torn_section_is_not_stretched_over_its_gap():
    whole, _ = section()
    noise = np.random.default_rng(5).normal(SLIDE, 3, whole.values.shape)
    is_kept = np.indices(noise.shape)[2] > 30
    torn = Volume(np.where(is_kept, whole.values, noise), whole.geometry)
    found = register(whole, torn).after.transform
    is_seen = is_kept & (whole.values < SLIDE - 20)
    assert largest_error_mm(found, sitk.Transform(), whole.geometry, is_seen) < 1


def test_a_stripped_skull_shrinks_nothing():
    true = motion(angle=0.05)
    is_brain = tissues().values > 0
    depth_mm = ndimage.distance_transform_edt(~is_brain, GRID.spacing_mm)
    with_scalp = head("T2").values + 700 * ((depth_mm > 3) & (depth_mm < 9))
    brain = head("T1", GRID, true).values * (tissues(GRID, true).values > 0)
    found = register(Volume(brain, GRID), Volume(with_scalp, GRID)).after.transform
    volumes = [tissues().labels_on_grid(GRID, each) > 0 for each in (found, true)]
    assert volumes[0].sum() == pytest.approx(volumes[1].sum(), rel=0.03)


@pytest.mark.parametrize(
    ("values", "background"),
    [
        (section()[0].values[None] * np.reshape([1, 0.9, 0.8], (3, 1, 1, 1)), [245, 220, 196]),
        (255 - section()[0].values[None], [10]),
        (head("T1").values[None] - 1000, [-1000]),
    ],
    ids=["brightfield", "fluorescence", "CT"],
)
def test_where_an_image_does_not_reach_it_has_its_background(values, background):
    grid = Geometry.regular(values.shape[1:], (1, 1, 1))
    warped = warp(values, grid, grid, sitk.TranslationTransform(3, (20, 0, 0)))
    assert warped[:, 0, 0, -1].tolist() == pytest.approx(background, abs=2)
