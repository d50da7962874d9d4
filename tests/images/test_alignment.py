"""Registration recovers known displacements, and refuses what it can't align."""

import numpy as np
import pytest
import SimpleITK as sitk
from heads import FLAT_GRID, GRID, bend, error_mm, head, motion, tissues
from plain_dice import dice
from scipy import ndimage
from scipy.spatial.transform import Rotation

from quorum.core.errors import InputError
from quorum.images.alignment.deformable import Deformation, Guide, deform
from quorum.images.alignment.interpolation import DisplacedVoxels
from quorum.images.alignment.matrices import as_transform
from quorum.images.alignment.planes import moved
from quorum.images.alignment.registration import register
from quorum.images.alignment.template_matching import best_match
from quorum.images.alignment.volumes import Volume
from quorum.images.geometry import Geometry
from quorum.images.image_files import as_itk

GRIDS = pytest.mark.parametrize("grid", [GRID, FLAT_GRID], ids=["3D", "2D"])
FAR = np.array([[1, 0, 0, 900], [0, 1, 0, -400], [0, 0, 1, 250], [0, 0, 0, 1.0]])


@GRIDS
def test_a_rigid_motion_is_found_across_modalities(grid):
    true = motion(grid)
    result = register(head("T2", grid, true), head("T1", grid), "rigid").after
    assert error_mm(result.transform, true, grid) < 0.6
    assert result.matrix[:3, :3] @ result.matrix[:3, :3].T == pytest.approx(np.eye(3), abs=1e-9)


@GRIDS
def test_a_deformation_is_found_across_modalities(grid):
    true = sitk.CompositeTransform([motion(grid), bend(grid)])
    result = register(head("T2", grid, true), head("T1", grid)).after
    assert error_mm(motion(grid), true, grid) > 2, "the error without the deformation"
    assert result.name == "deformable"
    assert error_mm(result.transform, true, grid) < min(grid.spacing_mm) / 2
    assert result.folded_share < 0.005


def test_a_2d_image_may_lie_at_any_angle():
    true = motion(FLAT_GRID, angle=2.4)
    result = register(head("T2", FLAT_GRID, true), head("T1", FLAT_GRID), "rigid").after
    assert error_mm(result.transform, true, FLAT_GRID) < 0.6


def test_a_2d_image_may_have_a_finer_resolution():
    fixed = head("T1", FLAT_GRID)
    values = ndimage.zoom(fixed.values, (1, 3, 3), order=1, mode="nearest", grid_mode=True)
    moving = Volume(values, Geometry.regular(values.shape, (1, 1, 1)))
    matrix = register(fixed, moving, "affine").after.matrix
    assert matrix @ [40, 20, 0, 1] == pytest.approx([121, 61, 0, 1], abs=1)


@GRIDS
def test_the_headers_count_however_the_voxels_are_stored(grid):
    """Both images are oblique, and the moving one is stored with its rows and columns exchanged."""
    tilt = np.eye(4)
    tilt[:3, :3] = Rotation.from_rotvec([0.9, -0.5, 0.3]).as_matrix()
    true = sitk.CompositeTransform([motion(grid), bend(grid)])
    oblique = moved(grid, tilt)
    fixed = Volume(head("T2", grid, true).values, oblique)
    moving = Volume(head("T1", grid).values.transpose(0, 2, 1), oblique.transposed((0, 2, 1)))
    found = register(fixed, moving).after.transform
    upright = sitk.CompositeTransform([as_transform(tilt).GetInverse(), found, as_transform(tilt)])
    assert error_mm(upright, true, grid) < 1


def test_a_part_of_the_head_is_found_in_the_whole_far_away():
    part = Volume(head("T2").values[9:17], GRID.part([(9, 17), (0, 44), (0, 40)]))
    whole = Volume(head("T1").values, moved(GRID, FAR))
    with pytest.raises(InputError, match=r"don't overlap.*--ignore-positions"):
        register(part, whole, "rigid")
    result = register(part, whole, "rigid", trusts_positions=False).after
    back = sitk.CompositeTransform([as_transform(FAR).GetInverse(), result.transform])
    assert error_mm(back, sitk.Transform()) < 1


@GRIDS
def test_identical_images_stay_where_they_are(grid):
    result = register(head("T1", grid), head("T1", grid)).after
    assert error_mm(result.transform, sitk.Transform(), grid) < 0.05


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (np.random.default_rng(0).random(GRID.shape), "don't seem to show the same thing"),
        (np.full(GRID.shape, 7), "moving image is blank"),
        (np.full(GRID.shape, np.nan), "moving image is blank"),
        (np.ones((1, 40, 40)), "one of the images is a volume"),
        (np.ones((20, 40, 3)), "only 3 x 40 pixels"),
    ],
)
def test_images_that_cannot_be_aligned_are_refused(values, message):
    moving = Volume(values, Geometry.regular(values.shape, GRID.spacing_mm, GRID.origin_lps_mm))
    with pytest.raises(InputError, match=message):
        register(head("T1"), moving)


def test_masks_guide_the_deformation_where_the_images_show_nothing():
    blank = Volume(np.zeros(GRID.shape, np.float32), GRID)
    guide = Guide(tissues(GRID, bend()), tissues())
    transform = deform(blank, blank, sitk.Transform(), GRID, guide).followed_by(sitk.Transform())
    assert dice(guide.moving.values == 2, guide.fixed.values == 2) < 0.75
    assert dice(guide.moving.labels_on_grid(GRID, transform) == 2, guide.fixed.values == 2) > 0.9


def test_the_jacobian_determinants_are_itks():
    grid = Geometry.regular((6, 7, 8), (3, 2, 1))
    shifts_mm = np.random.default_rng(0).normal(0, 2, (3, *grid.shape))
    field = as_itk(np.moveaxis(shifts_mm[::-1], 0, -1), grid)
    expected = sitk.GetArrayFromImage(sitk.DisplacementFieldJacobianDeterminant(field))
    inner = np.s_[1:-1, 1:-1, 1:-1]
    assert (expected[inner] < 0).any()
    assert Deformation(shifts_mm, grid).jacobian_determinants()[inner] == pytest.approx(
        expected[inner]
    )


def test_interpolation_and_its_slopes_are_scipys():
    rng = np.random.default_rng(0)
    image = rng.random((4, 5, 6))
    shifts_vox = rng.uniform(-2, 2, (3, *image.shape))

    def expected(step):
        positions = np.indices(image.shape) + shifts_vox + np.reshape(step, (3, 1, 1, 1))
        return ndimage.map_coordinates(image, positions, order=1, mode="nearest")

    points = DisplacedVoxels(shifts_vox, [0, 1, 2])
    values, slopes = points.interpolate(points.corners(image))
    assert values == pytest.approx(expected([0, 0, 0]))
    for slope, step in zip(slopes, 1e-7 * np.eye(3), strict=True):
        assert slope == pytest.approx((expected(step) - expected(-step)) / 2e-7, abs=1e-5)


def test_a_template_is_found_although_it_reaches_beyond_the_image():
    noise = np.random.default_rng(0).normal(0, 1000, (30, 20, 20))
    whole = ndimage.gaussian_filter(noise, 1)
    template = whole[4:20, 3:15, 2:14].copy()
    template[:, :4] = np.nan  # a part without data
    # The template starts at (4, 3, 2) of the whole, and the image at slice 10: 4 - 10 = -6.
    match = best_match(
        template, whole[10:], [range(-15, 20), range(10), range(10)], min_deviation=5
    )
    assert match.offset_vox == pytest.approx([-6, 3, 2], abs=0.1)
    assert match.correlation == pytest.approx(1)
