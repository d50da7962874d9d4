"""A nodule's size."""

import numpy as np
import pytest
import SimpleITK as sitk
from scipy.ndimage import map_coordinates
from scipy.spatial.distance import pdist
from skimage.measure import find_contours, label

from quorum.images.geometry import Geometry
from quorum_ct_reader.measurements.calipers import place_calipers
from quorum_ct_reader.measurements.size import measure_nodule


def measure(mask, image_hu=0, slice_spacing_mm=1):
    """Return the measurements of a mask in an image, both (z, y, x) with voxels of 1 mm."""
    geometry = Geometry.regular(mask.shape, (1.0, 1.0, 1.0))
    image_hu = np.broadcast_to(image_hu, mask.shape)
    return measure_nodule(mask, mask, image_hu, geometry, slice_spacing_mm)


def test_an_ellipsoid_has_its_axes_volume_and_solid_part():
    """The ellipsoid is 16 x 16 x 20 mm. Its solid core is half that: 9 mm on average in a slice."""
    z, y, x = np.indices((26, 26, 26)) - 12.5
    distance = np.sqrt(z**2 + y**2 + (x / 1.25) ** 2)
    measured = measure(distance < 8, np.where(distance < 4, 0, -600))
    assert measured.long_axis_mm == pytest.approx(20, rel=0.03)
    assert measured.short_axis_mm == pytest.approx(16, rel=0.03)
    assert measured.solid_diameter_mm == pytest.approx(9, rel=0.05)
    assert measured.volume_mm3 == pytest.approx(np.pi / 6 * 16 * 16 * 20, rel=0.03)
    assert measured.center_lps_mm == (12.5, 12.5, 12.5), "the middle of 26 voxels"


def test_two_separate_solid_specks_are_not_measured_as_one_solid_part():
    """Each has 3 mm; from one's far end to the other's it is 18 mm."""
    image_hu = np.full((9, 30, 30), -600, np.int16)
    image_hu[3:6, 14:17, 5:8] = 0
    image_hu[3:6, 14:17, 20:23] = 0
    mask = np.zeros(image_hu.shape, bool)
    mask[1:8, 5:26, 3:25] = True
    measured = measure(mask, image_hu)
    assert measured.solid_diameter_mm == pytest.approx(3, abs=0.5)


def test_balls_are_measured_without_bias():
    random = np.random.default_rng(1)
    errors_mm = []
    for diameter_mm in np.linspace(4, 16, 20):
        offsets_mm = np.indices((20, 20, 20)).T - random.uniform(9, 10, size=3)
        ball = np.linalg.norm(offsets_mm, axis=-1) < diameter_mm / 2
        errors_mm.append(measure(ball).diameter_mm - diameter_mm)
    assert abs(np.mean(errors_mm)) < 0.15
    assert np.abs(errors_mm).max() < 0.6


def test_a_cavity_is_as_large_as_its_outer_wall():
    radii_mm = np.linalg.norm(np.indices((14, 14, 14)) - 6.5, axis=0)
    wall = (radii_mm > 3.8) & (radii_mm < 5)
    assert measure(wall).diameter_mm == pytest.approx(10, abs=0.5)


def test_a_nodule_is_measured_in_its_largest_plane_unless_the_slices_are_thick():
    """It has 16 x 10 x 6 mm along z, y and x."""
    z, y, x = np.indices((20, 20, 20)) - 9.5
    mask = (z / 8) ** 2 + (y / 5) ** 2 + (x / 3) ** 2 < 1
    thin = measure(mask)
    assert thin.plane == "sagittal"
    assert thin.diameter_mm == pytest.approx(13, abs=0.5)
    assert thin.solid_long_axis_mm == pytest.approx(16, abs=0.5)
    assert thin.axial_long_axis_mm == pytest.approx(10, abs=0.5)
    assert measure(mask, slice_spacing_mm=5).diameter_mm == pytest.approx(8, abs=0.5)


def contours_mm(section, pixel_mm):
    """Return scikit-image's contour (n, 2) of each connected part of a 2D mask."""
    labels = label(np.pad(section, 1))
    parts = (labels == number for number in range(1, labels.max() + 1))
    return [(np.vstack(find_contours(part, 0.5)) - 1) * pixel_mm for part in parts]


def widest_chord_mm(section, pixel_mm, long_axis):
    """Return the largest width of the part at a long axis, from the pixels of a turned image."""
    start, end = np.array(long_axis)[:, 1:] / pixel_mm
    labels = label(section)
    part = labels == labels[tuple(np.rint(start).astype(int))]
    length = np.linalg.norm(end - start)
    across = np.array([start[1] - end[1], end[0] - start[0]]) / length
    offsets = np.arange(-length, length, 0.1)
    points = np.linspace(start, end, 60)[:, None] + offsets[:, None] * across
    is_inside = map_coordinates(part.astype(float), points.T, order=1, mode="grid-constant") >= 0.5
    return max(np.ptp(offsets[chord]) for chord in is_inside.T if chord.any()) * pixel_mm


@pytest.mark.slow
def test_the_axes_of_real_masks_are_those_of_their_contours(real_data):
    errors_mm = []
    for path in sorted((real_data / "lidc-vois" / "masks").glob("*.nii.gz")):
        image = sitk.ReadImage(path)
        mask = sitk.GetArrayFromImage(image) > 0
        slice_mm, pixel_mm, _ = spacing_mm = image.GetSpacing()[::-1]
        long, short = place_calipers(mask, spacing_mm, "axial")
        contours = [contour for section in mask for contour in contours_mm(section, pixel_mm)]
        long_mm = max(pdist(contour).max() for contour in contours)
        short_mm = widest_chord_mm(mask[round(long.start_mm[0] / slice_mm)], pixel_mm, long)
        errors_mm.append([long.length_mm - long_mm, short.length_mm - short_mm])
    print(
        np.mean(errors_mm, 0),
        np.abs(errors_mm).max(0),
        (np.abs(errors_mm) > 1.5).sum(0),
        np.abs(np.mean(errors_mm, 1)).max(),
    )
    assert len(errors_mm) == 706
    assert np.abs(errors_mm).max() < 1
